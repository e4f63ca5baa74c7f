//! Creates links with names, and decides what happens if a request names an existing link.
//!
//! **Invariant: a name never passes to another link.** A renamed link keeps its former names, and a reclaimed link is a
//! new version of the deleted one.

use std::sync::Arc;

use indexmap::IndexSet;
use stint_model::access::OwnerId;
use stint_model::links::alias::Alias;
use stint_model::links::link::{Link, LinkContent, LinkState, max_former_codes};
use stint_model::links::ports::link_store::{
    AliasForm, CreateOutcome, Edit, EditRefusal, Editor, NewLink, Parent, Rename, Sharing,
};
use stint_model::links::short_domain::DomainId;

use super::{CreateError, CreateLinks, CreateRequest, CreatedLink, Restored};
use crate::links::resolve::Located;

impl CreateLinks {
    /// Creates a link with an alias. If the owner already has this alias, its link is returned or reclaimed if
    /// possible.
    pub(super) async fn insert_named(&self, new: NewLink, request: CreateRequest) -> Result<CreatedLink, CreateError> {
        if let Some(link) = Box::pin(self.insert_with_former_names(&new, &request)).await? {
            return Ok(CreatedLink { link: Arc::new(link), created: true });
        }
        let content = new.content.clone();
        let inserted = self.insert(new, &request).await;
        let mut created = match (content, inserted) {
            (Some(content), Err(CreateError::AliasTaken(alias))) => {
                let existing = self.use_existing(&alias, content, &request).await?;
                existing.ok_or(CreateError::AliasTaken(alias))?
            }
            (_, outcome) => outcome?,
        };
        // An existing link may lack some. So may a replayed one, if the first request failed here.
        if !request.other_names.is_empty() {
            created = Box::pin(self.add_missing_names(created, &request)).await?;
        }
        if let Some(Restored { former_codes: Some(former_codes), drawn_code, by_admin, .. }) = request.restored {
            let drawn_code = drawn_code.filter(|code| *code != self.code(created.link.key));
            // If one name is taken, the others are still reserved.
            let mut outcome = Ok(());
            for name in former_codes.into_iter().chain(drawn_code) {
                outcome = outcome.and(self.restore_name(&mut created.link, name, by_admin).await);
            }
            outcome?;
        }
        Ok(created)
    }

    /// Creates a restored link together with all its former names, because an edit for each name would make an import
    /// several times slower. Returns `None`, and creates nothing, if there are no former names or anything conflicts.
    async fn insert_with_former_names(
        &self,
        new: &NewLink,
        request: &CreateRequest,
    ) -> Result<Option<Link>, CreateError> {
        let Some(Restored { former_codes: Some(former_codes), drawn_code, by_admin, .. }) = &request.restored else {
            return Ok(None);
        };
        let code = self.code(new.key);
        let all = former_codes.iter().chain(drawn_code.iter().filter(|drawn| **drawn != code));
        let names: IndexSet<&Alias> = all.filter(|name| Some(*name) != request.alias.as_ref()).collect();
        let names_fit = (1..=max_former_codes(*by_admin)).contains(&names.len());
        let has_other_names = !new.pointers.is_empty();
        if !request.is_bulk || has_other_names || !names_fit {
            return Ok(None);
        }
        let mut new = new.clone();
        new.naming.update(|naming| naming.former_codes = names.iter().copied().cloned().collect());
        for name in names.into_iter().filter(|name| **name != code) {
            new.pointers.push(self.pointer(new.key, new.owner, request.domain, name.clone(), *by_admin).await?);
        }
        Ok(match self.writes.write(new, request.is_bulk).await.map_err(CreateError::Store)? {
            CreateOutcome::Created(link) => Some(link),
            _ => None,
        })
    }

    async fn use_existing(
        &self,
        alias: &Alias,
        content: LinkContent,
        request: &CreateRequest,
    ) -> Result<Option<CreatedLink>, CreateError> {
        let found = self.resolve.find_latest_on(request.domain, alias.as_str()).await?;
        let Some(link) = found.filter(|link| link.owner == request.owner && link.domain() == request.domain) else {
            return Ok(None);
        };
        match &link.content {
            Some(existing)
                if request.reuse != Some(false) && self.satisfies(existing, content.clone(), request).await? =>
            {
                // Otherwise, a retry would reclaim the link if it is deleted in the meantime.
                if let Some(idempotency) = &request.idempotency {
                    let answered = NewLink::existing(&link, idempotency.clone(), self.retention.stamp());
                    match self.writes.write(answered, request.is_bulk).await.map_err(CreateError::Store)? {
                        CreateOutcome::IdempotencyMismatch => return Err(CreateError::IdempotencyMismatch),
                        CreateOutcome::AliasTaken => return Ok(None),
                        _ => {}
                    }
                }
                Ok(Some(CreatedLink { link: Arc::new(link), created: false }))
            }
            // An import of an old export must not bring deleted links back.
            None if request.restored.is_none() && link.naming.reclaim_until > Some(self.now()) => {
                self.check_names_are_listed(&link, alias, request)?;
                let rename = Rename { to: alias.clone(), code: self.code(link.key) };
                let edit = Edit::Reclaim { content, rename, now: self.now(), idempotency: request.idempotency.clone() };
                let editor = Editor::unknown(link.owner, self.now());
                match self.edits.make(editor, &link, edit).await.map_err(CreateError::Store)? {
                    Err(EditRefusal::TooManyNames(limit)) => Err(CreateError::TooManyNames(limit)),
                    Err(EditRefusal::InBin) => Err(CreateError::InBin(alias.clone())),
                    reclaimed => Ok(reclaimed.ok().map(|link| CreatedLink { link, created: true })),
                }
            }
            _ => Ok(None),
        }
    }

    /// For a dry run: what [`Self::use_existing`] would do if the team has used the request's alias. Returns the link
    /// that the request would get, or `None` if it would get a new one. Other teams' names stay hidden.
    pub(crate) async fn foresee_own_name(&self, request: &CreateRequest) -> Result<Option<Link>, CreateError> {
        let Some(alias) = request.alias.as_ref().filter(|_| request.owner != OwnerId::ANONYMOUS) else {
            return Ok(None);
        };
        let found = self.resolve.find_latest_on(request.domain, alias.as_str()).await?;
        let Some(link) = found.filter(|link| link.owner == request.owner && link.domain() == request.domain) else {
            return Ok(None);
        };
        let is_same = match (&link.content, &request.content) {
            // A dry run has no rate limit, so it must not tell whether a password is right.
            (Some(existing), _) if request.password.is_some() && existing.options.password_hash.is_some() => {
                return Ok(None);
            }
            (Some(existing), Some(wanted)) => {
                request.reuse != Some(false) && self.satisfies(existing, wanted.clone(), request).await?
            }
            (None, Some(_)) if request.restored.is_none() && link.naming.reclaim_until > Some(self.now()) => {
                return Ok(None);
            }
            _ => false,
        };
        if is_same { Ok(Some(link)) } else { Err(CreateError::AliasTaken(alias.clone())) }
    }

    /// Checks that a request that found `link` by an additional `name` also lists its shown name, or all names with
    /// `confirms_each_name`. All names share one target, so the request would change them all.
    pub(crate) fn check_names_are_listed(
        &self,
        link: &Link,
        name: &Alias,
        request: &CreateRequest,
    ) -> Result<(), CreateError> {
        let shown = link.alias.clone().unwrap_or_else(|| self.code(link.key));
        let listed = request.names();
        let drawn = request.restored.as_ref().and_then(|restored| restored.drawn_code.as_ref());
        let mut needed = vec![&shown];
        if request.confirms_each_name {
            needed.extend(link.naming.former_codes.iter());
        }
        let unlisted: Vec<_> = needed
            .into_iter()
            .filter(|name| !listed.contains(name) && drawn != Some(name))
            .map(|name| format!("`{name}`"))
            .collect();
        if unlisted.is_empty() {
            return Ok(());
        }
        Err(CreateError::UnlistedNames { name: name.clone(), unlisted: unlisted.join(", ") })
    }

    /// Whether an existing link treats visitors exactly as wanted, and has the labels that the request names.
    async fn satisfies(
        &self,
        existing: &LinkContent,
        mut wanted: LinkContent,
        request: &CreateRequest,
    ) -> Result<bool, CreateError> {
        if let (Some(wanted), Some(existing)) = (&mut wanted.limit, existing.limit) {
            wanted.visits = existing.visits;
        }
        if existing.tags.trimmed() == wanted.tags {
            wanted.tags = existing.tags.clone();
        }
        // Clients without a key share an owner, so they must not learn more than they have sent.
        if request.owner == OwnerId::ANONYMOUS {
            return Ok(wanted == *existing);
        }
        // Two hashes of the same password have different salts.
        if let (Some(password), Some(hash)) = (&request.password, &existing.options.password_hash)
            && existing.url == wanted.url
            && self.passwords.check(request.owner.into(), password.clone(), hash).await?
        {
            wanted.options.update(|options| options.password_hash = Some(hash.clone()));
        }
        wanted.fill_labels(existing);
        Ok(wanted == *existing)
    }

    /// The link whose short URL a request wants to shorten. Of another owner's link, this reveals only its target, and
    /// only if visitors can see that too.
    pub(super) async fn find_shortened(&self, request: &CreateRequest) -> Result<Option<CreatedLink>, CreateError> {
        let Some((names, name)) = request.untagged_target().and_then(|url| self.targets.own_host.name_in(url)) else {
            return Ok(None);
        };
        let Some(Located { link, rest_at: None, .. }) = self.resolve.locate(names, &name).await? else {
            return Ok(None);
        };
        let Some(content) = link.content.clone() else { return Ok(None) };
        if self.targets.blocks(&link) {
            return Ok(None);
        }
        if link.owner == request.owner && link.owner != OwnerId::ANONYMOUS {
            return Ok(Some(CreatedLink { link, created: false }));
        }
        let is_public = matches!(link.state_at(self.now()), LinkState::Live(_)) && content.options.is_empty();
        let link = Arc::new(link.showing_only(Some(content.without_labels())));
        Ok(is_public.then_some(CreatedLink { link, created: false }))
    }

    /// What the store must check for a new link's names: their normalized forms and their path prefixes.
    pub(super) fn claims(
        &self,
        domain: Option<DomainId>,
        alias: Option<&Alias>,
        restored: &Restored,
    ) -> (Vec<AliasForm>, Vec<Parent>) {
        let Some(alias) = alias else { return (Vec::new(), Vec::new()) };
        let mut forms = self.forms(alias, true);
        if restored.by_admin {
            for form in &mut forms {
                form.sharing = Sharing::Anybody;
            }
            return (forms, Vec::new());
        }
        let mut parents = self.parents(domain, alias);
        // A sender who isn't an admin could pass any name as the imported `drawn_code`, so it is checked like an alias.
        // Its caseless form isn't stored, because that would work as a name even if the link gets another code.
        if let Some(code) = &restored.drawn_code {
            forms.extend(self.forms(code, false));
            parents.extend(self.parents(domain, code));
        }
        (forms, parents)
    }

    /// The look-alike and caseless forms of an alias, by which similar aliases are detected. The caseless form is
    /// stored even if `ignore_case` is off, so that operators can turn it on later.
    fn forms(&self, alias: &Alias, works_in_any_case: bool) -> Vec<AliasForm> {
        let look_alike =
            |alias: &Alias| AliasForm { name: alias.look_alike_form(), sharing: Sharing::Owner, is_stored: true };
        let sharing = if self.resolve.ignore_case { Sharing::Nobody } else { Sharing::Anybody };
        let mut forms =
            vec![look_alike(alias), AliasForm { name: alias.caseless_form(), sharing, is_stored: works_in_any_case }];
        if self.resolve.ignore_case {
            // With `ignore_case`, `PAYPA1` also works as `paypa1`, which looks like `paypal`. So check that spelling
            // too.
            forms.push(look_alike(&Alias::from_stored(alias.as_str().to_lowercase())));
        }
        forms
    }

    /// The path prefixes to check. For `shop/login`: `shop`, and its look-alike and caseless forms. On a further
    /// domain, a prefix that is a valid code is looked up both as an alias and as the key of an older link.
    fn parents(&self, domain: Option<DomainId>, alias: &Alias) -> Vec<Parent> {
        let name = alias.as_str();
        let above = name.match_indices('/').map(|(slash, _)| Alias::from_stored(name[..slash].to_owned()));
        let similar = above.flat_map(|parent| [parent.look_alike_form(), parent.caseless_form(), parent]);
        let mut parents = Vec::new();
        for name in similar {
            let key = self.codec.key(name.as_str());
            parents.extend(key.map(Parent::Key));
            if key.is_none() || domain.is_some() {
                parents.push(Parent::Name(name));
            }
        }
        parents
    }
}
