//! Applies a row of an import to the link that has the row's name already.
//!
//! **Invariant: a row changes only links of the sender's team, and never enables a link or removes its password.** A
//! deleted link returns only if any member of the team could restore or reclaim it, even if an admin sends the row.

use stint_model::domain::alias::Alias;
use stint_model::domain::link::{Link, LinkContent};
use stint_model::domain::permit::{Permit, WriteLinks};
use stint_model::domain::social::SocialChange;
use stint_model::domain::spreadsheet::safe_url;
use stint_model::domain::target_url::TargetUrl;
use stint_model::ports::link_store::{Edit, Expected, LinkChange, Rename};

use super::{ChangeRequest, LinkError, ManageLinks, is_audited, is_own};
use crate::create::{Author, CreateError, CreateRequest};

/// How a row of a bulk request is applied. By default, it only creates a link.
#[derive(Clone, Copy, Debug, Default)]
pub struct RowMode {
    /// The fields that an existing link takes from the row.
    pub update: Option<FieldSet>,
    /// The row says that its link has a password, but doesn't contain it. So the row may only update a link that has a
    /// password.
    pub needs_password: bool,
    pub is_dry_run: bool,
}

/// A bit set of [`FieldSet::NAMES`]. It is small, because a bulk request keeps a set for each row.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FieldSet(u32);

/// What a row has done to an existing link.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Update {
    pub changed: FieldSet,
    pub was_deleted: bool,
}

impl FieldSet {
    pub const NAMES: [&str; 18] = [
        "url",
        "title",
        "notes",
        "tags",
        "valid_from",
        "expires_at",
        "max_visits",
        "password",
        "disabled",
        "forward_query",
        "forward_path",
        "rules",
        "other_names",
        "redirect_status",
        "social",
        "social.title",
        "social.description",
        "social.image",
    ];

    pub fn names(self) -> impl Iterator<Item = &'static str> {
        Self::NAMES.into_iter().enumerate().filter(move |(at, _)| self.0 >> at & 1 == 1).map(|(_, name)| name)
    }

    /// A set with `social` also has `social.title`.
    fn has(self, name: &str) -> bool {
        self.names().any(|own| own == name || name.split_once('.').is_some_and(|(parent, _)| own == parent))
    }

    /// The new value of a field, if the field is in this set and the value differs.
    fn pick<T: PartialEq + Clone>(self, name: &str, old: &T, new: &T) -> Option<T> {
        (self.has(name) && old != new).then(|| new.clone())
    }

    fn difference(self, old: &LinkContent, new: &LinkContent) -> LinkChange {
        let (old_options, new_options) = (&old.options, &new.options);
        let [old_limit, new_limit] = [old, new].map(|content| content.limit.map(|limit| limit.max));
        LinkChange {
            url: self.pick("url", &old.url, &new.url).filter(|url| !is_escaped_copy(url, &old.url)),
            title: self.pick("title", &old.title, &new.title),
            notes: self.pick("notes", &old.notes, &new.notes),
            tags: self.pick("tags", &old.tags, &new.tags),
            valid_from: self.pick("valid_from", &old_options.valid_from, &new_options.valid_from),
            expires_at: self.pick("expires_at", &old.expires_at, &new.expires_at),
            max_visits: self.pick("max_visits", &old_limit, &new_limit),
            password_hash: self
                .pick("password", &old_options.password_hash, &new_options.password_hash)
                .filter(Option::is_some),
            disabled: self.pick("disabled", &old.disabled, &new.disabled).filter(|_| old.disabled.is_none()),
            forward_query: self.pick("forward_query", &old_options.forward_query, &new_options.forward_query),
            forward_path: self.pick("forward_path", &old_options.forward_path, &new_options.forward_path),
            rules: self.pick("rules", &old_options.rules, &new_options.rules),
            redirect_status: self.pick("redirect_status", &old_options.redirect_status, &new_options.redirect_status),
            social: SocialChange {
                title: self.pick("social.title", &old_options.social.title, &new_options.social.title),
                description: self.pick(
                    "social.description",
                    &old_options.social.description,
                    &new_options.social.description,
                ),
                image: self.pick("social.image", &old_options.social.image, &new_options.social.image).filter(
                    |image| {
                        !image
                            .as_ref()
                            .zip(old_options.social.image.as_ref())
                            .is_some_and(|(new, old)| is_escaped_copy(new.url(), old.url()))
                    },
                ),
            },
            by_admin: false,
        }
    }
}

/// "Save as CSV" writes `;=` as `%3B=`, so that no spreadsheet sees a formula. Importing that isn't an edit.
fn is_escaped_copy(new: &TargetUrl, old: &TargetUrl) -> bool {
    safe_url(old.as_str()) == new.as_str()
}

/// Unknown names are left out.
impl<'a> FromIterator<&'a str> for FieldSet {
    fn from_iter<I: IntoIterator<Item = &'a str>>(names: I) -> Self {
        let places = names.into_iter().filter_map(|name| Self::NAMES.iter().position(|known| *known == name));
        Self(places.fold(0, |bits, at| bits | 1 << at))
    }
}

/// A row together with its link.
struct Match<'a> {
    link: &'a Link,
    name: &'a Alias,
    row: &'a CreateRequest,
    wanted: LinkContent,
    mode: RowMode,
    by: &'a Permit<WriteLinks>,
}

impl ManageLinks {
    /// Updates the team's link with the row's alias. `None` if there is none, so that the row may create it.
    pub(crate) async fn update_row(
        &self,
        row: &CreateRequest,
        mode: RowMode,
        by: &Permit<WriteLinks>,
    ) -> Result<Option<(Link, Update)>, LinkError> {
        let Some(name) = &row.alias else { return Ok(None) };
        let found = self.resolve.find_latest_on(row.domain, name.as_str()).await?;
        let Some(link) = found.filter(|link| link.domain() == row.domain) else { return Ok(None) };
        if !is_own(&link, by) {
            // A dry run has no rate limit, so it must not tell everybody which names exist.
            return if by.is_operator() { Err(CreateError::AliasTaken(name.clone()).into()) } else { Ok(None) };
        }
        let was_deleted = link.content.is_none();
        let Some(wanted) = &row.content else {
            return if was_deleted {
                Ok(Some((link, Update::default())))
            } else {
                Err(CreateError::AliasTaken(name.clone()).into())
            };
        };
        if was_deleted && link.naming.reclaim_until <= Some(self.agreed_time()) {
            return Err(CreateError::AliasTaken(name.clone()).into());
        }
        let old = match &link.content {
            Some(content) => Some(content.clone()),
            None => self.records_of(&link).await?.binned.map(|binned| binned.content),
        };
        let old_hash = old.as_ref().and_then(|old| old.options.password_hash.as_ref());
        if mode.needs_password && old_hash.is_none() {
            return Err(LinkError::NoPassword);
        }
        let wanted = self.with_password(wanted.clone(), row, old_hash).await?;
        let matched = Match { link: &link, name, row, wanted, mode, by };
        let changed = match old {
            Some(old) => self.change_content(&matched, old).await?,
            None => self.reclaim(&matched).await?,
        };
        let gets_names = self.add_names(&matched).await?;
        let changed = changed.names().chain(gets_names.then_some("other_names")).collect();
        Ok(Some((link, Update { changed, was_deleted })))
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

    /// Changes a live link, or takes one out of the bin and changes it.
    async fn change_content(&self, matched: &Match<'_>, old: LinkContent) -> Result<FieldSet, LinkError> {
        let Match { link, name, row, wanted, mode, by } = matched;
        let change = mode.update.unwrap_or_default().difference(&old, wanted);
        let (changed, is_in_bin): (FieldSet, _) = (change.fields().collect(), link.content.is_none());
        if is_in_bin || change.url.is_some() {
            self.create.check_names_are_listed(link, name, row)?;
        }
        let new = self.check_change(&change, old)?;
        if is_in_bin {
            self.check_restorable(link, new).await?;
            self.bring_back(matched, Edit::Restore { by_admin: false }).await?;
        }
        if !mode.is_dry_run && changed != FieldSet::default() {
            self.change(self.code(link.key).as_str(), request(change, Vec::new()), by).await?;
        }
        Ok(changed)
    }

    /// Gives an erased link the row's content.
    async fn reclaim(&self, matched: &Match<'_>) -> Result<FieldSet, LinkError> {
        let Match { link, name, row, wanted, by, .. } = matched;
        self.create.check_names_are_listed(link, name, row)?;
        self.create.dry_run(Author::writing(by), row).await?;
        let rename = Rename { to: (*name).clone(), code: self.code(link.key) };
        self.bring_back(matched, Edit::Reclaim { content: wanted.clone(), rename, now: self.agreed_time() }).await?;
        Ok(FieldSet::from_iter(FieldSet::NAMES).difference(LinkContent::blank(), wanted).fields().collect())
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

    /// Adds the row's names that the link lacks, and returns whether there were any. This is a separate edit, so that a
    /// taken name doesn't keep the target from being corrected.
    async fn add_names(&self, Match { link, row, mode, by, .. }: &Match<'_>) -> Result<bool, LinkError> {
        let code = self.code(link.key);
        let is_new =
            |name: &&Alias| **name != code && !Rename { to: (*name).clone(), code: code.clone() }.is_listed(link);
        let drawn = row
            .restored
            .as_ref()
            .filter(|restored| restored.former_codes.is_some())
            .and_then(|restored| restored.drawn_code.as_ref());
        let names: Vec<Alias> = row.names().into_iter().chain(drawn).filter(is_new).cloned().collect();
        if names.is_empty() || !mode.update.unwrap_or_default().has("other_names") {
            return Ok(false);
        }
        if !mode.is_dry_run {
            self.change(code.as_str(), request(LinkChange::default(), names), by).await?;
            return Ok(true);
        }
        for name in names {
            let found = self.resolve.find_latest_on(row.domain, name.as_str()).await?;
            if found.is_some_and(|other| {
                other.key != link.key && other.domain() == row.domain && (by.is_operator() || is_own(&other, by))
            }) {
                return Err(CreateError::AliasTaken(name).into());
            }
        }
        Ok(true)
    }
}

const fn request(change: LinkChange, other_names: Vec<Alias>) -> ChangeRequest {
    ChangeRequest { change, alias: None, other_names, password: None, expected: Expected::Any }
}
