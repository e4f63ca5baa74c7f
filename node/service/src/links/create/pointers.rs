//! Gives a link more than one name. Each further name gets a *pointer*: a row that reserves it and leads to the link.
//!
//! **Invariant: one transaction makes the further names work and lists them.** So no name is left over from a request
//! that was refused or cut off.

use std::sync::Arc;

use indexmap::IndexSet;
use stint_idgen::Key;
use stint_model::access::OwnerId;
use stint_model::links::alias::Alias;
use stint_model::links::link::{Link, max_former_codes};
use stint_model::links::ports::link_store::{CreateOutcome, Edit, EditRefusal, Editor, LinkChange, NewLink, Rename};
use stint_model::links::short_domain::DomainId;

use super::{CreateError, CreateLinks, CreateRequest, CreatedLink, NO_FREE_KEY, Restored, TRIES};

impl CreateError {
    /// Wraps an error about a name in `OtherName`, to show that it concerns an additional name and not the alias.
    fn of_other_name(self) -> Self {
        match self {
            Self::AliasTaken(_) | Self::SimilarAlias(_) | Self::BelowOtherLink(_) | Self::TooManyNames(_) => {
                Self::OtherName(Box::new(self))
            }
            other => other,
        }
    }
}

impl CreateLinks {
    /// Adds the request's `other_names`, each with a row that leads to the link, to a link that isn't stored yet.
    pub(super) async fn with_other_names(
        &self,
        mut new: NewLink,
        request: &CreateRequest,
    ) -> Result<NewLink, CreateError> {
        let by_admin = request.restored.as_ref().is_some_and(|restored| restored.by_admin);
        let own = [self.chosen_name(&new), self.code(new.key)];
        let names: IndexSet<Alias> = request.other_names.iter().filter(|name| !own.contains(name)).cloned().collect();
        if names.len() > max_former_codes(by_admin) {
            return Err(CreateError::TooManyNames(max_former_codes(by_admin)).of_other_name());
        }
        for name in &names {
            new.pointers.push(self.pointer(new.key, new.owner, request.domain, name.clone(), by_admin).await?);
        }
        new.naming.update(|naming| naming.former_codes = names.into_iter().collect());
        Ok(new)
    }

    /// Adds any of the request's `other_names` that a reused or reclaimed link doesn't have yet.
    pub(super) async fn add_missing_names(
        &self,
        existing: CreatedLink,
        request: &CreateRequest,
    ) -> Result<CreatedLink, CreateError> {
        let CreatedLink { link, created } = &existing;
        if self.unlisted(link, &request.other_names).is_empty() {
            return Ok(existing);
        }
        let by = Editor::unknown(link.owner, self.now());
        let named = self.add_names(by, link, None, &request.other_names, LinkChange::default()).await?;
        Ok(CreatedLink { link: named.ok_or(CreateError::DeletedSince)?, created: *created })
    }

    /// Renames a link or adds names, and applies `change` in the same transaction. `None` if the link was deleted.
    pub(crate) async fn name(
        &self,
        by: Editor,
        link: &Link,
        shown: Option<Alias>,
        others: &[Alias],
        change: LinkChange,
    ) -> Result<Option<Arc<Link>>, CreateError> {
        let new = [self.unlisted(link, shown.as_slice()), self.unlisted(link, others)].concat();
        if !new.is_empty() {
            let names: Vec<&Alias> = new.iter().map(|name| &name.to).collect();
            self.admit(link.domain(), link.owner, change.by_admin, &names).await?;
        }
        self.add_names(by, link, shown, others, change).await
    }

    async fn add_names(
        &self,
        by: Editor,
        link: &Link,
        shown: Option<Alias>,
        others: &[Alias],
        change: LinkChange,
    ) -> Result<Option<Arc<Link>>, CreateError> {
        let mut others = self.unlisted(link, others);
        others.retain(|other| Some(&other.to) != shown.as_ref());
        let rename = shown.map(|to| Rename { to, code: self.code(link.key) });
        let names: Vec<Alias> = rename.iter().chain(&others).map(|name| name.to.clone()).collect();
        let edit =
            |pointers| Edit::Name { pointers, rename: rename.clone(), others: others.clone(), change: change.clone() };
        let edited = self.edit_names(by, link, &names, false, edit).await.map_err(|error| match &error {
            CreateError::AliasTaken(name) | CreateError::SimilarAlias(name) | CreateError::BelowOtherLink(name)
                if others.iter().any(|other| other.to == *name) =>
            {
                error.of_other_name()
            }
            CreateError::TooManyNames(_) if !others.is_empty() => error.of_other_name(),
            _ => error,
        })?;
        for name in &names {
            // This only caches the new name, so that it redirects even if the primary fails.
            let _ = self.resolve.key_in(self.domains.names_on(link.domain()), name.as_str()).await;
        }
        Ok(edited)
    }

    /// The `names` that the link doesn't have yet, without duplicates.
    fn unlisted(&self, link: &Link, names: &[Alias]) -> Vec<Rename> {
        let (names, code) = (names.iter().collect::<IndexSet<_>>(), self.code(link.key));
        let names = names.into_iter().map(|name| Rename { to: name.clone(), code: code.clone() });
        names.filter(|name| !name.is_listed(link)).collect()
    }

    /// Gives a restored link a former name, unless an earlier run of the import has done that.
    pub(super) async fn restore_name(
        &self,
        link: &mut Arc<Link>,
        name: Alias,
        by_admin: bool,
    ) -> Result<(), CreateError> {
        let rename = Rename { to: name.clone(), code: self.code(link.key) };
        if rename.is_listed(link)
            && self.resolve.find_latest_on(link.domain(), name.as_str()).await?.is_some_and(|it| it.key == link.key)
        {
            return Ok(());
        }
        let edit = |mut pointers: Vec<NewLink>| Edit::RestoreName {
            pointer: Box::new(pointers.remove(0)),
            rename: rename.clone(),
            by_admin,
        };
        let by = Editor::unknown(link.owner, self.now());
        if let Some(edited) = self.edit_names(by, link, &[name], by_admin, edit).await? {
            *link = edited;
        }
        Ok(())
    }

    /// Prepares a pointer (a row that leads to `link`) for each name, and applies the edit that `edit` builds from
    /// them. `None` if the edit doesn't apply to the link.
    async fn edit_names(
        &self,
        by: Editor,
        link: &Link,
        names: &[Alias],
        by_admin: bool,
        edit: impl Fn(Vec<NewLink>) -> Edit,
    ) -> Result<Option<Arc<Link>>, CreateError> {
        let mut pointers = Vec::with_capacity(names.len());
        for name in names {
            pointers.push(self.pointer(link.key, link.owner, link.domain(), name.clone(), by_admin).await?);
        }
        for tried in 0..TRIES {
            match self.edits.make(by.clone(), link, edit(pointers.clone())).await.map_err(CreateError::Store)? {
                Ok(link) => return Ok(Some(link)),
                Err(EditRefusal::NotApplicable | EditRefusal::InBin) => return Ok(None),
                Err(EditRefusal::Stale) => return Err(CreateError::Stale),
                Err(EditRefusal::OtherOwner) => return Err(CreateError::HandedOver),
                Err(EditRefusal::TooManyNames(limit)) => return Err(CreateError::TooManyNames(limit)),
                Err(EditRefusal::Pointer(index, refused)) => {
                    self.replace_key(&mut pointers[index], &refused, tried, true).await?;
                }
            }
        }
        Err(NO_FREE_KEY.into())
    }

    /// Builds the row that makes `name` an additional name of the link `to`.
    pub(super) async fn pointer(
        &self,
        to: Key,
        owner: OwnerId,
        domain: Option<DomainId>,
        name: Alias,
        by_admin: bool,
    ) -> Result<NewLink, CreateError> {
        let request = CreateRequest::for_name(owner, domain, name, Restored { by_admin, ..Restored::default() });
        let mut pointer = self.complete(&request, false).await?;
        pointer.naming.update(|naming| naming.points_to = Some(to));
        Ok(pointer)
    }

    /// Prepares a retry with another key if the store refused the link because its key was taken. Any other refusal is
    /// returned as an error.
    pub(super) async fn replace_key(
        &self,
        new: &mut NewLink,
        refused: &CreateOutcome,
        tried: u32,
        takes_spare_key: bool,
    ) -> Result<(), CreateError> {
        match refused {
            // Somebody chose this link key's generated code as their alias, so try another link key.
            CreateOutcome::KeyTaken if new.alias.is_some() || new.nonce.is_none() => {
                for _ in 0..1_u32 << tried {
                    new.key = if takes_spare_key { self.spare_keys.next() } else { self.draw().await? };
                }
                if let Some(codes) = &mut new.codes {
                    codes.own = self.code(new.key);
                }
                for pointer in &mut new.pointers {
                    pointer.naming.update(|naming| naming.points_to = Some(new.key));
                }
                Ok(())
            }
            CreateOutcome::Pointer(index, refused) => {
                let replaced = Box::pin(self.replace_key(&mut new.pointers[*index], refused, tried, true)).await;
                replaced.map_err(CreateError::of_other_name)
            }
            CreateOutcome::IdempotencyMismatch => Err(CreateError::IdempotencyMismatch),
            CreateOutcome::SimilarAliasTaken => Err(CreateError::SimilarAlias(self.chosen_name(new))),
            CreateOutcome::BelowOtherLink => Err(CreateError::BelowOtherLink(self.chosen_name(new))),
            _ => Err(CreateError::AliasTaken(self.chosen_name(new))),
        }
    }

    /// The requested alias. An alias that is a valid code is stored only as the key, so it is computed from the key.
    fn chosen_name(&self, new: &NewLink) -> Alias {
        new.alias.clone().unwrap_or_else(|| self.code(new.key))
    }
}
