//! The part of a bulk request's row that makes it an update or a dry run.

use serde::{Deserialize, Serialize};
use stint_service::links::{FieldSet, RowMode};
use utoipa::ToSchema;

use crate::http::error::{Problem, ProblemKind};

/// How a row of a bulk request is applied.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ModeRequest {
    /// If your team's link has the row's `alias`, it gets these fields from the row, even if it was deleted within 30
    /// days. A listed field that the row lacks is removed, except `password`, `disabled` and `other_names`. This needs
    /// the scope `links:write`.
    update: Option<Vec<String>>,
    /// Refuses the row unless it updates a link that has a password.
    needs_password: Option<bool>,
    /// Checks the row, and changes nothing. A row that would be created gets 201 without a `code`, although its name
    /// may be taken.
    dry_run: Option<bool>,
}

impl ModeRequest {
    pub(crate) fn validate(self) -> Result<RowMode, Problem> {
        if self.update.iter().flatten().any(|name| !FieldSet::NAMES.contains(&name.as_str())) {
            let detail = format!("use any of {}", FieldSet::NAMES.join(", "));
            return Err(Problem::field(ProblemKind::InvalidField, "mode.update", detail));
        }
        Ok(RowMode {
            update: self.update.map(|names| names.iter().map(String::as_str).collect()),
            needs_password: self.needs_password == Some(true),
            is_dry_run: self.dry_run == Some(true),
        })
    }
}
