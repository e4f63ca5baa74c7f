//! What the server answers to a row's requests.

use serde::Deserialize;
use stint_model::links::history::FieldChange;
use stint_model::values::rejection::Rejection;

use crate::record::Record;

/// The server's answer to one request, as in the response to a bulk request.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct Answer {
    /// 201 for a new link, 200 for one that existed, or an error.
    pub status: u16,
    /// Empty if there is no link, and for a new link in a dry run.
    #[serde(default)]
    pub code: String,
    #[serde(default)]
    pub short_url: String,
    #[serde(flatten)]
    pub change: Change,
    pub problem: Option<Rejection>,
}

/// What an update has done to a link that existed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct Change {
    /// The fields that have new values.
    pub changed: Vec<String>,
    pub was_deleted: bool,
    /// The old and new values. The server doesn't send them to a key that may not read links.
    pub differences: Vec<FieldChange>,
    /// The protection and names that the link keeps, although the row lacks them.
    pub kept: Vec<String>,
    /// The row's names that the link lacks, and doesn't get.
    pub ignored_names: Vec<String>,
    pub last_changed_at: Option<String>,
    pub last_changed_by: Option<String>,
    /// Why a new expiry has no effect.
    pub warning: Option<String>,
    /// The fields that were changed since the table was saved, and keep that value, because their cells weren't edited.
    pub unedited: Vec<String>,
    /// The fields that were changed since the table was saved, and get the value of an edited cell.
    pub overwritten: Vec<String>,
    /// The fields that were changed since the table was saved, and keep that value, although their cells were edited.
    pub contested: Vec<String>,
    /// The link was deleted, and the row doesn't bring it back.
    pub stays_deleted: bool,
}

impl Answer {
    /// In a dry run: whether the request creates a link, or adds names to one.
    pub(super) fn gives_names(&self) -> bool {
        self.problem.is_none() && (self.code.is_empty() || self.change.changed.iter().any(|it| it == "other_names"))
    }

    /// In a dry run: the request's alias, and those of its further names that the link has or gets.
    pub(super) fn names<'a>(&self, request: &'a Record) -> Vec<&'a str> {
        if self.code.is_empty() {
            return request.link_names().collect();
        }
        let mut names = request.names_in_update();
        let is_used = |name: &&str| self.change.ignored_names.iter().all(|ignored| ignored != name);
        names.next().into_iter().chain(names.filter(is_used)).collect()
    }

    /// Whether an earlier request with the same idempotency key has created this link, which was deleted since.
    pub fn was_deleted_since(&self) -> bool {
        self.problem.as_ref().is_some_and(|problem| problem.kind.ends_with("/link-deleted"))
    }

    /// Whether an earlier request with the same idempotency key has created this link, with other values.
    pub fn is_key_reused(&self) -> bool {
        self.problem.as_ref().is_some_and(|problem| problem.kind.ends_with("/idempotency-key-reused"))
    }
}
