//! Applies a row of an import to the link that has the row's name already.
//!
//! **Invariant: a row changes only links of the sender's team, and never enables a link or removes its password.** A
//! deleted link returns only if any member of the team could restore or reclaim it, even if an admin sends the row.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use stint_model::access::Scope;
use stint_model::access::permit::{Permit, WriteLinks};
use stint_model::links::alias::Alias;
use stint_model::links::campaign;
use stint_model::links::history::FieldChange;
use stint_model::links::link::field::{FieldKind, LinkField};
use stint_model::links::link::{Link, LinkContent, max_former_codes};
use stint_model::links::ports::link_store::{Edit, Expected, LinkChange, Rename};
use stint_model::links::tables::saved_cells::SavedCells;
use stint_model::values::timestamp::UnixMs;

use super::field_set::FieldSet;
use super::row_names::all_names;
use super::saved_row::{SavedRow, SinceSaved};
use super::{ChangeRequest, LinkError, ManageLinks, is_audited, is_own};
use crate::access::author::Author;
use crate::links::create::{CreateError, CreateRequest};

/// How a row of a bulk request is applied. By default, it only creates a link.
#[derive(Clone, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent choices")]
pub struct RowMode {
    /// The fields that an existing link takes from the row.
    pub update: Option<FieldSet>,
    /// The names by which the row finds its link. The first one that exists decides. By default, the row's alias.
    pub find_by: Option<Vec<Alias>>,
    /// Names that refuse the row if they belong to another link than the one that was found.
    pub same_link: Vec<Alias>,
    /// Which of the row's further names an existing link may get. By default, all.
    pub add_names: Option<Vec<Alias>>,
    /// A field that has this value now keeps it.
    pub keep_if: BTreeMap<String, Value>,
    /// The values that the row had when it was saved. A field that still has its value is skipped.
    pub saved_cells: Option<SavedCells>,
    /// With `saved_cells`: a field that was changed since then keeps its value, even if the row has another one, and a
    /// deleted link stays deleted.
    pub keeps_newer: bool,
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
    /// `None` if there is nothing to tell, or the sender may not read links.
    pub details: Option<Box<UpdateDetails>>,
}

/// The values that a row has replaced, and where they came from.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UpdateDetails {
    pub changes: Vec<FieldChange>,
    /// When the link was last changed before this row, or else created.
    pub last_changed_at: Option<UnixMs>,
    pub last_changed_by: Option<String>,
    /// The row's names that the link lacks, and isn't meant to get.
    pub ignored_names: Vec<Alias>,
    /// Why a new expiry has no effect.
    pub warning: Option<String>,
    pub since_saved: SinceSaved,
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
    saved: Option<SavedRow<'a>>,
    by: &'a Permit<WriteLinks>,
}

impl Match<'_> {
    fn change_of(&self, old: &LinkContent) -> LinkChange {
        let mut fields = self.saved.as_ref().map_or(self.mode.update.unwrap_or_default(), |saved| saved.edited);
        if !self.mode.keep_if.is_empty() {
            for FieldChange { field, old, .. } in FieldChange::between(old, &self.wanted) {
                if self.mode.keep_if.get(&field) == Some(&old) {
                    fields = fields.without(&field);
                }
            }
        }
        let mut change = fields.difference(old, &self.wanted);
        if let Some(url) = &change.url {
            let mut changed = old.clone();
            change.clone().apply(&mut changed);
            let followed = campaign::change_of_other_targets(old, &changed, url);
            // A saved table has the old campaign in all its cells. In any other, a cell says what its writer wants.
            let follows = |field| self.saved.is_some() || !fields.has(field);
            if follows(LinkField::Rules) {
                change.rules = followed.rules.or(change.rules);
            }
            if follows(LinkField::ExpiredUrl) {
                change.expired_url = followed.expired_url.or(change.expired_url);
            }
        }
        change
    }

    /// The protection and names that the link still has with the content `new`, and that the row doesn't give it.
    fn kept(&self, new: &LinkContent) -> FieldSet {
        let differences = FieldChange::between(new, &self.wanted);
        let updated = self.mode.update.unwrap_or_default();
        let is_skipped =
            |field| self.saved.as_ref().is_some_and(|saved| updated.has(field) && !saved.edited.has(field));
        let is_kept = |field: &LinkField| {
            field.kind() == FieldKind::Protection
                && !is_skipped(*field)
                && !(*field == LinkField::Password && self.mode.needs_password)
        };
        let listed = all_names(self.row);
        let keeps_names = self.link.naming.former_codes.iter().any(|name| !listed.contains(&name));
        differences
            .iter()
            .filter_map(|it| LinkField::named(&it.field))
            .filter(is_kept)
            .chain(keeps_names.then_some(LinkField::OtherNames))
            .collect()
    }
}

impl ManageLinks {
    /// Updates the team's link that the row means. `None` if there is none, so that the row may create it.
    pub(crate) async fn update_row(
        &self,
        row: &CreateRequest,
        mode: &RowMode,
        by: &Permit<WriteLinks>,
    ) -> Result<Option<UpdatedRow>, LinkError> {
        let Some(alias) = &row.alias else { return Ok(None) };
        let (name, found) = self.find_link_of(row, alias, mode, by).await?;
        // A row that only adds names overwrites nothing.
        let writes = row.content.is_some() && mode.update != Some(FieldSet::from_iter([LinkField::OtherNames]));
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
        let saved = self.saved_row(&link, name, row, mode);
        if let Some(saved) = saved.as_ref().filter(|_| link.content.is_none())
            && (mode.keeps_newer || saved.edited == FieldSet::default())
        {
            let since_saved = SinceSaved { stays_deleted: true, contested: saved.edited, ..SinceSaved::default() };
            let details = Some(Box::new(UpdateDetails { since_saved, ..UpdateDetails::default() }));
            return Ok(Some(UpdatedRow { link, update: Update { details, ..Update::default() }, names_error: None }));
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
        let was_removed = old.is_some() && saved.as_ref().is_some_and(SavedRow::had_password);
        if mode.needs_password && old_hash.is_none() && !was_removed {
            return Err(LinkError::NoPassword);
        }
        let wanted = self.with_password(wanted.clone(), row, old_hash).await?;
        self.apply(&Match { link: &link, name, row, wanted, mode, saved, by }, old.as_ref()).await.map(Some)
    }

    /// `old` is `None` for an erased link.
    async fn apply(&self, matched: &Match<'_>, old: Option<&LinkContent>) -> Result<UpdatedRow, LinkError> {
        let Match { link, row, wanted, mode, by, .. } = matched;
        let change = match old {
            Some(old) => matched.change_of(old),
            None => LinkField::all().collect::<FieldSet>().difference(LinkContent::blank(), wanted),
        };
        let (names, ignored_names) = self.new_names(link, row, mode);
        let (mut changed, was_deleted) =
            (change.fields().filter_map(LinkField::named).collect::<Vec<_>>(), link.content.is_none());
        let may_read = by.caller.scopes.allow(Scope::LinksRead);
        let has_effect = was_deleted || !changed.is_empty() || !names.is_empty();
        let mut details = if may_read && has_effect { Some(Box::new(self.last_change(link).await?)) } else { None };
        let new = match old {
            Some(old) => self.change_content(matched, change, old.clone()).await?,
            None => self.reclaim(matched).await?,
        };
        let names_error = self.add_names(matched, &names).await.err();
        let added = if names_error.is_none() { &names[..] } else { &[] };
        changed.extend(added.first().map(|_| LinkField::OtherNames));
        if let Some(details) = &mut details {
            let former = &link.naming.former_codes[..];
            if changed.contains(&LinkField::ExpiresAt) {
                details.warning = new.warning_on_expiry();
            }
            details.changes = FieldChange::between(old.unwrap_or(LinkContent::blank()), &new);
            details.changes.extend(FieldChange::new("other_names", json!(former), json!([former, added].concat())));
        }
        if may_read && !ignored_names.is_empty() {
            details.get_or_insert_default().ignored_names = ignored_names;
        }
        let changed: FieldSet = changed.into_iter().collect();
        let since_saved = matched.saved.as_ref().zip(old).map(|(saved, old)| saved.compare(old, wanted, changed));
        if let Some(since_saved) = since_saved.filter(|it| may_read && *it != SinceSaved::default()) {
            details.get_or_insert_default().since_saved = since_saved;
        }
        let kept = if may_read { matched.kept(&new) } else { FieldSet::default() };
        let update = Update { changed, was_deleted, kept, details };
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
        Ok(UpdateDetails { last_changed_at, last_changed_by: by.map(|actor| actor.name), ..UpdateDetails::default() })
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
        let reclaim = Edit::Reclaim { content: wanted.clone(), rename, now: self.agreed_time(), idempotency: None };
        self.bring_back(matched, reclaim).await?;
        Ok(wanted.clone())
    }

    /// Refuses a row that lacks the link's shown name. `go/sale` counts for `sale`, because an import of short URLs in
    /// one folder gives each link both names.
    fn check_shown_name(&self, Match { link, name, row, .. }: &Match<'_>) -> Result<(), CreateError> {
        let shown = self.shown_name(link);
        if **name == shown || name.as_str().rsplit('/').next() == Some(shown.as_str()) {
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
}

const fn request(change: LinkChange, other_names: Vec<Alias>) -> ChangeRequest {
    ChangeRequest { change, alias: None, other_names, password: None, expected: Expected::Any }
}
