//! Applies a row of an import to the link that has the row's name already.
//!
//! **Invariant: a row changes only links of the sender's team, and never enables a link or removes its password.** A
//! deleted link returns only if any member of the team could restore or reclaim it, even if an admin sends the row.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use stint_model::domain::access::Scope;
use stint_model::domain::alias::Alias;
use stint_model::domain::history::FieldChange;
use stint_model::domain::link::{Link, LinkContent, PROTECTION, max_former_codes};
use stint_model::domain::permit::{Permit, WriteLinks};
use stint_model::domain::short_domain::NameSet;
use stint_model::domain::timestamp::UnixMs;
use stint_model::ports::link_store::{Edit, Expected, LinkChange, Rename};

use super::field_set::FieldSet;
use super::{ChangeRequest, LinkError, ManageLinks, is_audited, is_own};
use crate::create::{Author, CreateError, CreateRequest};

/// How a row of a bulk request is applied. By default, it only creates a link.
#[derive(Clone, Debug, Default)]
pub struct RowMode {
    /// The fields that an existing link takes from the row.
    pub update: Option<FieldSet>,
    /// A field that has this value now keeps it.
    pub keep_if: BTreeMap<String, Value>,
    /// The row says that its link has a password, but doesn't contain it. So the row may only update a link that has a
    /// password.
    pub needs_password: bool,
    /// The row describes only a part of a link, so it may only update a live one.
    pub needs_link: bool,
    pub is_dry_run: bool,
}

/// What a row has done to an existing link.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Update {
    pub changed: FieldSet,
    pub was_deleted: bool,
    /// The protection and names that the link keeps, although the row lacks them. Empty unless the sender may read.
    pub kept: FieldSet,
    /// `None` if nothing has changed, or the sender may not read links.
    pub details: Option<Box<UpdateDetails>>,
}

/// The values that a row has replaced, and where they came from.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UpdateDetails {
    pub changes: Vec<FieldChange>,
    /// When the link was last changed before this row, or else created.
    pub last_changed_at: Option<UnixMs>,
    pub last_changed_by: Option<String>,
}

pub(crate) struct UpdatedRow {
    pub(crate) link: Link,
    pub(crate) update: Update,
    /// Why the link didn't get the row's new names. Its other fields have changed all the same.
    pub(crate) names_error: Option<LinkError>,
}

/// A row together with its link.
struct Match<'a> {
    link: &'a Link,
    name: &'a Alias,
    row: &'a CreateRequest,
    wanted: LinkContent,
    mode: &'a RowMode,
    by: &'a Permit<WriteLinks>,
}

impl Match<'_> {
    fn change_of(&self, old: &LinkContent) -> LinkChange {
        let mut fields = self.mode.update.unwrap_or_default();
        if !self.mode.keep_if.is_empty() {
            for FieldChange { field, old, .. } in FieldChange::between(old, &self.wanted) {
                if self.mode.keep_if.get(&field) == Some(&old) {
                    fields = fields.without(&field);
                }
            }
        }
        fields.difference(old, &self.wanted)
    }

    /// The protection and names that the link still has with the content `new`, and that the row doesn't give it.
    fn kept(&self, new: &LinkContent) -> FieldSet {
        let differences = FieldChange::between(new, &self.wanted);
        let is_kept = |field: &&str| PROTECTION.contains(field) && !(*field == "password" && self.mode.needs_password);
        let listed = all_names(self.row);
        let keeps_names = self.link.naming.former_codes.iter().any(|name| !listed.contains(&name));
        differences
            .iter()
            .map(|it| it.field.as_str())
            .filter(is_kept)
            .chain(keeps_names.then_some("other_names"))
            .collect()
    }
}

impl ManageLinks {
    /// Updates the team's link with the row's alias. `None` if there is none, so that the row may create it.
    pub(crate) async fn update_row(
        &self,
        row: &CreateRequest,
        mode: &RowMode,
        by: &Permit<WriteLinks>,
    ) -> Result<Option<UpdatedRow>, LinkError> {
        let Some(name) = &row.alias else { return Ok(None) };
        let found = self.find_for(row, name).await?;
        // A row that only adds names overwrites nothing.
        let writes = row.content.is_some() && mode.update != Some(FieldSet::from_iter(["other_names"]));
        let own = found.as_ref().filter(|link| is_own(link, by));
        if writes && (own.is_some() || !mode.needs_link) {
            self.check_is_of_one_link(row, name, own, by).await?;
        }
        let Some(link) = found else { return Ok(None) };
        let taken = || CreateError::AliasTaken(name.clone()).into();
        if !is_own(&link, by) {
            // A dry run has no rate limit, so it must not tell everybody which names exist.
            return if by.is_operator() { Err(taken()) } else { Ok(None) };
        }
        let (old, wanted) = match (&link.content, &row.content) {
            (Some(old), Some(wanted)) => (Some(old.clone()), wanted),
            (Some(_), None) => return Err(taken()),
            (None, None) => return Ok(Some(UpdatedRow { link, update: Update::default(), names_error: None })),
            (None, Some(_)) if mode.needs_link => return Ok(None),
            (None, Some(_)) if link.naming.reclaim_until <= Some(self.agreed_time()) => return Err(taken()),
            (None, Some(wanted)) => (self.records_of(&link).await?.binned.map(|binned| binned.content), wanted),
        };
        let old_hash = old.as_ref().and_then(|old| old.options.password_hash.as_ref());
        if mode.needs_password && old_hash.is_none() {
            return Err(LinkError::NoPassword);
        }
        let wanted = self.with_password(wanted.clone(), row, old_hash).await?;
        self.apply(&Match { link: &link, name, row, wanted, mode, by }, old.as_ref()).await.map(Some)
    }

    /// The link that has this name on the row's domain.
    async fn find_for(&self, row: &CreateRequest, name: &Alias) -> Result<Option<Link>, LinkError> {
        Ok(self.resolve.find_latest_on(row.domain, name.as_str()).await?.filter(|link| link.domain() == row.domain))
    }

    /// Refuses a row that describes one of the team's links under the wrong name, as when somebody has edited the short
    /// URL in a saved table. The row would copy that link, or overwrite the link `found` with it.
    async fn check_is_of_one_link(
        &self,
        row: &CreateRequest,
        name: &Alias,
        found: Option<&Link>,
        by: &Permit<WriteLinks>,
    ) -> Result<(), LinkError> {
        let is_other = |other: &Link| is_own(other, by) && other.content.is_some();
        let refused = |other: &Link| {
            let shown = other.alias.clone().unwrap_or_else(|| self.code(other.key));
            Err(LinkError::RowOfOtherLink { name: name.clone(), other: shown })
        };
        // A generated code identifies a link on any domain.
        let is_of_found = |code: &Alias| {
            found.is_some_and(|link| self.code(link.key) == *code || link.naming.former_codes.contains(code))
        };
        if let Some(key) =
            drawn_code(row).filter(|code| !is_of_found(code)).and_then(|code| self.codec.key(code.as_str()))
            && let Some(other) = self.store.find(key).await?.filter(is_other)
        {
            return refused(&other);
        }
        // For a link that exists, a taken name is only left out.
        for further in all_names(row).into_iter().filter(|further| found.is_none() && *further != name) {
            if let Some(other) = self.find_for(row, further).await?.filter(is_other) {
                return refused(&other);
            }
        }
        Ok(())
    }

    /// `old` is `None` for an erased link.
    async fn apply(&self, matched: &Match<'_>, old: Option<&LinkContent>) -> Result<UpdatedRow, LinkError> {
        let Match { link, row, wanted, mode, by, .. } = matched;
        let change = match old {
            Some(old) => matched.change_of(old),
            None => FieldSet::from_iter(FieldSet::NAMES).difference(LinkContent::blank(), wanted),
        };
        let takes_names = mode.update.unwrap_or_default().has("other_names");
        let names: Vec<Alias> = all_names(row)
            .into_iter()
            .filter(|name| takes_names && self.lacks(link, name) && !self.is_float_copy(matched, name))
            .cloned()
            .collect();
        let (mut changed, was_deleted) = (change.fields().collect::<Vec<_>>(), link.content.is_none());
        let may_read = by.caller.scopes.allow(Scope::LinksRead);
        let has_effect = was_deleted || !changed.is_empty() || !names.is_empty();
        let mut details = if may_read && has_effect { Some(Box::new(self.last_change(link).await?)) } else { None };
        let new = match old {
            Some(old) => self.change_content(matched, change, old.clone()).await?,
            None => self.reclaim(matched).await?,
        };
        let names_error = self.add_names(matched, &names).await.err();
        let added = if names_error.is_none() { &names[..] } else { &[] };
        changed.extend(added.first().map(|_| "other_names"));
        if let Some(details) = &mut details {
            let former = &link.naming.former_codes[..];
            details.changes = FieldChange::between(old.unwrap_or(LinkContent::blank()), &new);
            details.changes.extend(FieldChange::new("other_names", json!(former), json!([former, added].concat())));
        }
        let kept = if may_read { matched.kept(&new) } else { FieldSet::default() };
        let update = Update { changed: changed.into_iter().collect(), was_deleted, kept, details };
        Ok(UpdatedRow { link: (*link).clone(), update, names_error })
    }

    async fn last_change(&self, link: &Link) -> Result<UpdateDetails, LinkError> {
        let mut last = None;
        if link.version > 1 {
            let mut history = self.records_of(link).await?.history;
            history.catch_up(link.version);
            last = history.entries.pop();
        }
        let (last_changed_at, by) = last.map_or((Some(link.created_at), None), |entry| (entry.at, entry.by));
        Ok(UpdateDetails { changes: Vec::new(), last_changed_at, last_changed_by: by.map(|actor| actor.name) })
    }

    /// The content with a hash of the row's password. That is the old hash if the password is the same.
    async fn with_password(
        &self,
        mut content: LinkContent,
        row: &CreateRequest,
        old_hash: Option<&String>,
    ) -> Result<LinkContent, CreateError> {
        let Some(password) = &row.password else { return Ok(content) };
        let hash = match old_hash {
            Some(hash) if self.passwords.check(row.owner.into(), password.clone(), hash).await? => hash.clone(),
            _ => self.passwords.hash(row.owner.into(), password.clone()).await?,
        };
        content.options.update(|options| options.password_hash = Some(hash));
        Ok(content)
    }

    /// Changes a live link, or takes one out of the bin and changes it. Returns its new content.
    async fn change_content(
        &self,
        matched: &Match<'_>,
        change: LinkChange,
        old: LinkContent,
    ) -> Result<LinkContent, LinkError> {
        let Match { link, mode, by, .. } = matched;
        let is_in_bin = link.content.is_none();
        if is_in_bin || change.url.is_some() {
            self.check_shown_name(matched)?;
        }
        let new = self.check_change(&change, old)?;
        if is_in_bin {
            self.check_restorable(link, new.clone()).await?;
            self.bring_back(matched, Edit::Restore { by_admin: false }).await?;
        }
        if !mode.is_dry_run && change.fields().count() > 0 {
            self.change(self.code(link.key).as_str(), request(change, Vec::new()), by).await?;
        }
        Ok(new)
    }

    /// Gives an erased link the row's content.
    async fn reclaim(&self, matched: &Match<'_>) -> Result<LinkContent, LinkError> {
        let Match { link, name, row, wanted, by, .. } = matched;
        self.check_shown_name(matched)?;
        self.create.dry_run(Author::writing(by), row).await?;
        let rename = Rename { to: (*name).clone(), code: self.code(link.key) };
        self.bring_back(matched, Edit::Reclaim { content: wanted.clone(), rename, now: self.agreed_time() }).await?;
        Ok(wanted.clone())
    }

    /// Refuses a row that lacks the link's shown name. `go/sale` counts for `sale`, because an import of short URLs in
    /// one folder gives each link both names.
    fn check_shown_name(&self, Match { link, name, row, .. }: &Match<'_>) -> Result<(), CreateError> {
        let shown = link.alias.clone().unwrap_or_else(|| self.code(link.key));
        if name.as_str().rsplit('/').next() == Some(shown.as_str()) {
            return Ok(());
        }
        self.create.check_names_are_listed(link, name, row)
    }

    async fn bring_back(&self, Match { link, name, mode, by, .. }: &Match<'_>, edit: Edit) -> Result<(), LinkError> {
        if mode.is_dry_run {
            return Ok(());
        }
        let editing = Box::pin(self.edit(link, edit, Expected::version(link.version), by));
        if is_audited(link, by) {
            self.audit.record(by, "link.restore", name.to_string(), editing).await?;
        } else {
            editing.await?;
        }
        Ok(())
    }

    fn lacks(&self, link: &Link, name: &Alias) -> bool {
        let code = self.code(link.key);
        *name != code && !Rename { to: name.clone(), code }.is_listed(link)
    }

    /// Whether a restored name is one that the link has, written as a float: pandas turns `4711` into `4711.0`. Short
    /// numbers don't count, because `2.0` can be a version.
    fn is_float_copy(&self, Match { link, row, .. }: &Match<'_>, name: &Alias) -> bool {
        let number = name.as_str().strip_suffix(".0").filter(|text| text.len() > 2 && text.parse::<u64>().is_ok());
        !row.other_names.contains(name)
            && number.is_some_and(|text| !self.lacks(link, &Alias::from_stored(text.to_owned())))
    }

    /// Adds all of these names, or none. This is a separate edit, so that a taken name doesn't keep the target from
    /// being corrected.
    async fn add_names(&self, Match { link, row, mode, by, .. }: &Match<'_>, names: &[Alias]) -> Result<(), LinkError> {
        if names.is_empty() {
            return Ok(());
        }
        if !mode.is_dry_run {
            let adding = request(LinkChange::default(), names.to_vec());
            return self.change(self.code(link.key).as_str(), adding, by).await.map(drop);
        }
        let refused = |cause| Err(CreateError::OtherName(Box::new(cause)).into());
        if link.naming.former_codes.len() + names.len() > max_former_codes(false) {
            return refused(CreateError::TooManyNames(max_former_codes(false)));
        }
        for name in names {
            if self.visible_link(row, name, by).await?.is_some_and(|other| other.key != link.key) {
                return refused(CreateError::AliasTaken(name.clone()));
            }
        }
        Ok(())
    }

    /// For a dry run of a row that finds no link: refuses it as its creation would, if one of its names is taken.
    pub(crate) async fn foresee_taken_names(
        &self,
        row: &CreateRequest,
        by: &Permit<WriteLinks>,
    ) -> Result<(), LinkError> {
        // On the first domain, `update_row` has looked for the alias already.
        for name in all_names(row).into_iter().filter(|name| row.domain.is_some() || Some(*name) != row.alias.as_ref())
        {
            let Some(other) = self.visible_link(row, name, by).await? else { continue };
            let taken = CreateError::AliasTaken(name.clone());
            return Err(if row.other_names.contains(name) {
                CreateError::OtherName(Box::new(taken)).into()
            } else if Some(name) == row.alias.as_ref() && other.domain() != row.domain {
                LinkError::InheritedName(name.clone())
            } else {
                taken.into()
            });
        }
        Ok(())
    }

    /// The link that answers to this name on a host of the row's domain, even by inheritance. Only operators see other
    /// teams' links.
    async fn visible_link(
        &self,
        row: &CreateRequest,
        name: &Alias,
        by: &Permit<WriteLinks>,
    ) -> Result<Option<Link>, LinkError> {
        let mut found = self.find_for(row, name).await?;
        if let Some(domain) = row.domain.and_then(|id| self.create.domains.by_id(id)).filter(|_| found.is_none())
            && let Some(host) = domain.newest_heir()
            && let Some(key) =
                self.resolve.key_in(NameSet { domain: Some(host), older_than: Some(host) }, name.as_str()).await?
        {
            found = self.store.find(key).await?;
        }
        Ok(found.filter(|link| by.is_operator() || is_own(link, by)))
    }
}

/// The generated code that the row's link must keep.
fn drawn_code(row: &CreateRequest) -> Option<&Alias> {
    row.restored.as_ref().filter(|restored| restored.former_codes.is_some())?.drawn_code.as_ref()
}

fn all_names(row: &CreateRequest) -> Vec<&Alias> {
    row.names().into_iter().chain(drawn_code(row)).collect()
}

const fn request(change: LinkChange, other_names: Vec<Alias>) -> ChangeRequest {
    ChangeRequest { change, alias: None, other_names, password: None, expected: Expected::Any }
}
