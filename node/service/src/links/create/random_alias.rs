//! Creates links with a random alias.
//!
//! **Invariant: a random alias is new.** Unlike a chosen alias, it never returns or reclaims the owner's existing link.

use stint_model::links::alias::length::AliasLength;
use stint_model::links::ports::link_store::Sharing;
use stint_model::ports::entropy::random_128;

use super::{CreateError, CreateLinks, CreateRequest, CreatedLink};

/// With half of all names taken, one request in three billion runs out of attempts. With 90 %, one in 30 does.
const ATTEMPTS: usize = 32;

impl CreateLinks {
    pub(super) async fn create_with_random_alias(
        &self,
        length: AliasLength,
        mut request: CreateRequest,
    ) -> Result<CreatedLink, CreateError> {
        if let Err(refused) = self.check_request(&request) {
            return self.replay_or(&request, refused).await;
        }
        // Hashing is slow, so all attempts share one hash.
        request.content = self.content_with_password(&request).await?;
        request.password = None;
        for _ in 0..ATTEMPTS {
            let Some(alias) = length.spell(u128::from_be_bytes(random_128(&*self.entropy))) else { continue };
            request.alias = Some(alias);
            match self.insert_with_unused_alias(&request).await {
                Err(CreateError::AliasTaken(_) | CreateError::SimilarAlias(_)) => {}
                Err(refused) if !matches!(refused, CreateError::Store(_)) => {
                    return self.replay_or(&request, refused).await;
                }
                outcome => return outcome,
            }
        }
        Err(CreateError::AliasLengthUsedUp(length))
    }

    async fn insert_with_unused_alias(&self, request: &CreateRequest) -> Result<CreatedLink, CreateError> {
        if let (Some(domain), Some(alias)) = (request.domain, &request.alias) {
            self.refuse_inherited(domain, &[alias]).await?;
        }
        let mut new = self.complete(request, false).await?;
        // Read aloud, `k7mq` and `K7MQ` are the same name, even if one team has both.
        for form in &mut new.forms {
            form.sharing = Sharing::Nobody;
        }
        self.insert(self.with_other_names(new, request).await?, request).await
    }
}
