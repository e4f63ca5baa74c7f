//! Who makes an edit, what they expect of the link, and what the edit leaves in its history and in the bin.
//!
//! **Invariant: an edit applies only to the owner for which it was allowed, and to a version that its sender expects.**
//! A store calls [`Editor::make`] while it has locked the link, and writes all results in one transaction.

use super::{Edit, EditRefusal};
use crate::access::OwnerId;
use crate::links::alias::Alias;
use crate::links::bin::Binned;
use crate::links::history::{Action, Actor, Entry, FieldChange, History};
use crate::links::link::Link;
use crate::values::timestamp::UnixMs;

/// Who makes an edit, and on which conditions.
#[derive(Clone, Debug)]
pub struct Editor {
    /// Who makes the edit. `None` if the edit results from a request to create a link.
    pub actor: Option<Actor>,
    pub now: UnixMs,
    /// The owner that the link had when the rights were checked.
    pub owner: OwnerId,
    /// The versions that the link may have.
    pub expected: Expected,
}

/// The versions of a link on which a request is based.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Expected {
    #[default]
    Any,
    /// The link must have one of these versions.
    OneOf(Vec<i64>),
}

/// What a store keeps about a link besides the link itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Records {
    pub history: History,
    /// The link's content, if the link is in the bin.
    pub binned: Option<Binned>,
}

impl Expected {
    /// Exactly this version.
    pub fn version(version: i64) -> Self {
        Self::OneOf(vec![version])
    }

    /// Whether a link with this version is as expected.
    pub fn allows(&self, version: i64) -> bool {
        match self {
            Self::Any => true,
            Self::OneOf(versions) => versions.contains(&version),
        }
    }
}

impl Editor {
    /// An editor without an actor or a version check, for a link of `owner`.
    pub const fn unknown(owner: OwnerId, now: UnixMs) -> Self {
        Self { actor: None, now, owner, expected: Expected::Any }
    }

    /// Applies `edit`, and returns the link's next version and its records (history and bin entry). A permanently
    /// deleted link has no records.
    pub fn make(&self, edit: &Edit, before: &Link, records: Records) -> Result<(Link, Option<Records>), EditRefusal> {
        if before.owner != self.owner {
            return Err(EditRefusal::OtherOwner);
        }
        let Records { mut history, binned } = records;
        let binned = binned.filter(|binned| self.now < binned.kept_until());
        let after = edit.clone().apply(before, binned.as_ref().map(|binned| &binned.content))?;
        if !self.expected.allows(before.version) {
            return Err(EditRefusal::Stale);
        }
        let edited = || FieldChange::between(before.content_or_blank(), after.content_or_blank());
        let (action, changes) = match edit {
            Edit::Delete { .. } => return Ok((after, None)),
            Edit::Change(_) | Edit::RestoreName { .. } => (Action::Changed, edited()),
            Edit::Name { rename, others, .. } => {
                let name = rename.as_ref().and_then(|rename| {
                    let former = before.alias.as_ref().unwrap_or(&rename.code);
                    FieldChange::new("alias", former.as_str().into(), rename.to.as_str().into())
                });
                let listed = |link: &Link| link.naming.former_codes.iter().map(Alias::as_str).collect();
                let has_more = others.iter().any(|other| !other.is_listed(before));
                let names = FieldChange::new("other_names", listed(before), listed(&after)).filter(|_| has_more);
                (Action::Changed, name.into_iter().chain(names).chain(edited()).collect())
            }
            Edit::Reclaim { .. } if binned.is_some() => return Err(EditRefusal::InBin),
            Edit::Reclaim { .. } => {
                history = History::after(before.version);
                (Action::Reclaimed, Vec::new())
            }
            Edit::Bin { .. } => (Action::Binned, Vec::new()),
            Edit::Restore { .. } => (Action::Restored, Vec::new()),
            Edit::HandOver { names: [old, new], .. } => {
                let owner = FieldChange::new("owner", old.as_str().into(), new.as_str().into());
                (Action::HandedOver, owner.into_iter().collect())
            }
        };
        history.record(Entry { version: after.version, at: Some(self.now), by: self.actor.clone(), action, changes });
        let binned = match (&before.content, &after.content) {
            (_, Some(_)) => None,
            (Some(content), None) => {
                let deleted_by = self.actor.as_ref().map(|actor| actor.name.clone());
                Some(Binned { content: content.clone(), deleted_at: self.now, deleted_by })
            }
            (None, None) => binned,
        };
        let records = (after.content.is_some() || binned.is_some()).then_some(Records { history, binned });
        Ok((after, records))
    }
}
