//! Who creates a link: what the author gets to see of it, and how much of the queues the author may take.

use std::sync::Arc;

use stint_model::links::link::{Link, LinkContent, LinkState};
use stint_tasks::shares::{Shares, Sizes};

use super::{CreateError, CreateLinks, CreateRequest, CreatedLink};
use crate::access::author::Author;

impl CreateLinks {
    /// The limits on how many single requests can wait for the store; further requests are refused. Bulk requests limit
    /// their own concurrency, and wait instead.
    pub fn shares() -> Shares {
        Shares::new("new links", Sizes { total: 4096, owner: 2048, strangers: 1024, stranger: 1024 })
    }

    /// Creates a link, or returns an existing one that can be used instead. The link is durable when this returns. Of
    /// an existing link, an author who may not read links sees only what the request says, and what visitors can see.
    ///
    /// # Errors
    /// [`CreateError`]. No link was created.
    pub async fn create(&self, author: Author, request: CreateRequest) -> Result<CreatedLink, CreateError> {
        let _share = (!request.is_bulk).then(|| self.shares.try_take(author.owner.into(), 1)).transpose()?;
        let sent = (!author.may_read).then(|| request.clone());
        let owner = match request.restored.as_ref().and_then(|restored| restored.team.as_ref()) {
            Some(team) if author.is_admin => Box::pin(self.teams.put(team, self.clock.monotonic())).await?,
            _ => author.owner,
        };
        let request = CreateRequest { owner, ..request };
        let is_restored_as_deleted = request.content.is_none();
        let admitted = self.admit(request.domain, owner, author.is_admin, &request.names()).await;
        let CreatedLink { link, created } = match admitted {
            Ok(()) => self.create_or_reuse(request).await?,
            Err(refused) => Box::pin(self.replay_or(&request, refused)).await?,
        };
        match sent {
            _ if link.content.is_none() && !is_restored_as_deleted => Err(CreateError::DeletedSince),
            Some(sent) if !created || link.version > 1 => Ok(CreatedLink { link: self.as_sent(&link, sent), created }),
            _ => Ok(CreatedLink { link, created }),
        }
    }

    /// Redacts an existing link for an author who may not read it: the content is echoed from the request. Only the
    /// visit count, and a target that visitors can see, come from the stored link.
    fn as_sent(&self, link: &Link, sent: CreateRequest) -> Arc<Link> {
        let CreateRequest {
            owner: _,
            domain: _,
            content,
            alias: _,
            alias_length: _,
            other_names: _,
            password,
            restored: _,
            reuse: _,
            any_title: _,
            confirms_each_name: _,
            idempotency: _,
            is_bulk: _,
        } = sent;
        let mut content = match link.state_at(self.now()) {
            LinkState::Live(url) if link.options().password_hash.is_none() => {
                content.map(|content| LinkContent { url: url.clone(), ..content })
            }
            LinkState::Deleted => None,
            _ => content,
        };
        if let Some(content) = &mut content {
            if password.is_some() {
                content.options.update(|options| options.password_hash = Some(String::new()));
            }
            if let Some(limit) = &mut content.limit {
                limit.visits = link.content_or_blank().limit.map_or(0, |limit| limit.visits);
            }
        }
        Arc::new(link.showing_only(content))
    }
}
