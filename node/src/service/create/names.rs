//! What happens if a request names an existing link, and how a link gets more names.
//!
//! **Invariant: a name never passes to another link.** A renamed link keeps its former names, and a reclaimed link is a
//! new version of the deleted one.

use std::sync::Arc;

use super::{CreateError, CreateLinks, CreateRequest, CreatedLink, MAX_FORMER_CODES, Restored};
use crate::domain::access::OwnerId;
use crate::domain::alias::Alias;
use crate::domain::label::Tags;
use crate::domain::link::{Link, LinkContent, LinkState};
use crate::domain::sparse::Sparse;
use crate::ports::link_store::{AliasForm, Edit, NewLink, Rename};
use crate::service::resolve::Located;

impl CreateLinks {
    /// Creates a link with an alias. If the owner already has this alias, its link is returned or reclaimed if
    /// possible.
    pub(super) async fn insert_named(&self, new: NewLink, request: CreateRequest) -> Result<CreatedLink, CreateError> {
        let created = match (new.link().content, self.insert(new, request.is_bulk).await) {
            (Some(content), Err(CreateError::AliasTaken(alias))) => {
                self.use_existing(&alias, content, &request).await?.ok_or(CreateError::AliasTaken(alias))?
            }
            (_, outcome) => outcome?,
        };
        if let Some(restored) = request.restored.filter(|restored| !restored.former_codes.is_empty()) {
            // If one name is taken, the others are still reserved.
            let mut outcome = Ok(());
            for name in restored.former_codes.into_iter().chain(restored.drawn_code) {
                outcome = outcome.and(self.add_name(&created.link, name, restored.by_admin).await);
            }
            outcome?;
        }
        Ok(created)
    }

    async fn use_existing(
        &self,
        alias: &Alias,
        content: LinkContent,
        request: &CreateRequest,
    ) -> Result<Option<CreatedLink>, CreateError> {
        let found = self.resolve.find_latest(alias.as_str()).await?;
        let Some(link) = found.filter(|link| link.owner == request.owner) else { return Ok(None) };
        match &link.content {
            Some(existing)
                if request.reuse != Some(false) && self.satisfies(existing, content.clone(), request).await? =>
            {
                Ok(Some(CreatedLink { link: Arc::new(link), created: false }))
            }
            // An import of an old export must not bring deleted links back.
            None if request.restored.is_none() && link.naming.reclaim_until.is_some() => {
                let rename = Rename { to: alias.clone(), code: self.code(link.key) };
                let edit = Edit::Reclaim { content, rename, now: self.now() };
                let reclaimed = self.edits.submit((link.key, edit)).await.map_err(CreateError::Store)??;
                Ok(reclaimed.map(|link| CreatedLink { link, created: true }))
            }
            _ => Ok(None),
        }
    }

    /// Whether an existing link treats visitors exactly as wanted, and has the title and tags that the request names.
    async fn satisfies(
        &self,
        existing: &LinkContent,
        mut wanted: LinkContent,
        request: &CreateRequest,
    ) -> Result<bool, CreateError> {
        if let (Some(wanted), Some(existing)) = (&mut wanted.limit, existing.limit) {
            wanted.visits = existing.visits;
        }
        // Clients without a key share an owner, so they must not learn more than they have sent.
        if request.owner == OwnerId::ANONYMOUS {
            return Ok(wanted == *existing);
        }
        // Two hashes of the same password have different salts.
        if let (Some(password), Some(hash)) = (&request.password, &existing.options.password_hash)
            && existing.url == wanted.url
            && self.passwords.check(password.clone(), hash).await?
        {
            wanted.options.update(|options| options.password_hash = Some(hash.clone()));
        }
        wanted.title = wanted.title.or_else(|| existing.title.clone());
        if wanted.tags.is_empty() {
            wanted.tags = existing.tags.clone();
        }
        Ok(wanted == *existing)
    }

    /// The link whose short URL a request wants to shorten. Of another owner's link, this reveals only its target, and
    /// only if visitors can see that too.
    pub(super) async fn find_shortened(&self, request: &CreateRequest) -> Result<Option<CreatedLink>, CreateError> {
        let Some(name) = request.url.as_ref().and_then(|url| self.targets.own_host.name_in(url)) else {
            return Ok(None);
        };
        let Some(Located { link, rest_at: None, .. }) = self.resolve.locate(&name).await? else { return Ok(None) };
        let Some(content) = link.content.clone().filter(|_| !self.targets.blocks(&link)) else { return Ok(None) };
        if link.owner == request.owner && link.owner != OwnerId::ANONYMOUS {
            return Ok(Some(CreatedLink { link, created: false }));
        }
        let is_public = matches!(link.state_at(self.now()), LinkState::Live(_)) && content.options.is_empty();
        // All fields are named, so that a new one isn't revealed by accident.
        let LinkContent { url, expires_at, limit, disabled, options, .. } = content;
        let content =
            Some(LinkContent { url, expires_at, limit, disabled, options, title: None, tags: Tags::default() });
        let link = Arc::new(Link { content, naming: Sparse::default(), ..Link::clone(&link) });
        Ok(is_public.then_some(CreatedLink { link, created: false }))
    }

    /// Makes `to` lead to the link, and returns the change that makes it the link's name.
    pub(in crate::service) async fn prepare_rename(&self, link: &Link, to: Alias) -> Result<Rename, CreateError> {
        let (code, former) = (self.code(link.key), &link.naming.former_codes);
        if former.len() >= MAX_FORMER_CODES && !former.contains(&to) && *link.alias.as_ref().unwrap_or(&code) != to {
            return Err(CreateError::TooManyNames);
        }
        self.add_name(link, to.clone(), false).await?;
        Ok(Rename { to, code })
    }

    /// Creates a pointer to the link, unless the name already leads to it.
    async fn add_name(&self, link: &Link, name: Alias, by_admin: bool) -> Result<(), CreateError> {
        let restored = Some(Restored { by_admin, ..Restored::default() });
        let request = CreateRequest { alias: Some(name), restored, ..CreateRequest::new(link.owner, None) };
        let mut pointer = self.complete(&request, false).await?;
        pointer.naming.update(|naming| naming.points_to = Some(link.key));
        match self.insert(pointer, false).await {
            Err(CreateError::AliasTaken(name)) => {
                let holder = self.resolve.find_latest(name.as_str()).await?;
                holder.filter(|holder| holder.key == link.key).map(drop).ok_or(CreateError::AliasTaken(name))
            }
            outcome => outcome.map(drop),
        }
    }

    /// Refuses a new alias `shop/login` if `shop` or a similar name belongs to another owner. It would take that link's
    /// visitors if the link passes on longer paths, now or later.
    pub(super) async fn check_parents(&self, alias: &Alias, owner: OwnerId) -> Result<(), CreateError> {
        let name = alias.as_str();
        let parents = name.match_indices('/').map(|(slash, _)| Alias::from_stored(name[..slash].to_owned()));
        let similar: Vec<_> =
            parents.flat_map(|parent| [parent.look_alike_form(), parent.caseless_form(), parent]).collect();
        for parent in similar {
            if let Some((parent, _)) = self.resolve.find_named(&parent).await?
                && (parent.owner != owner || (owner == OwnerId::ANONYMOUS && parent.options().forward_path))
                && self.resolve.find(name).await?.is_none()
            {
                return Err(CreateError::BelowOtherLink(alias.clone()));
            }
        }
        Ok(())
    }

    /// The caseless form is always stored, so that operators can decide later to ignore case.
    pub(super) fn forms(&self, alias: &Alias, by_admin: bool) -> Vec<AliasForm> {
        let form = |name, is_exclusive: bool| AliasForm { name, must_be_free: is_exclusive && !by_admin };
        let mut forms =
            vec![form(alias.look_alike_form(), true), form(alias.caseless_form(), self.resolve.ignore_case)];
        if self.resolve.ignore_case {
            // `PAYPA1` can then be opened as `paypa1`.
            forms.push(form(Alias::from_stored(alias.as_str().to_lowercase()).look_alike_form(), true));
        }
        forms
    }
}
