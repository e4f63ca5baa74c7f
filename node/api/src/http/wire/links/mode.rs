//! The part of a bulk request's row that makes it an update or a dry run.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;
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
    /// A field that has this value now keeps it, even if `update` lists the field. For example, `{"tags": ["a|b"]}`.
    #[schema(value_type = Option<Object>)]
    keep_if: Option<BTreeMap<String, Value>>,
    /// Refuses the row unless it updates a link that isn't deleted. `url` can then be empty, unless `update` has it.
    needs_link: Option<bool>,
    /// Refuses the row unless it updates a link that has a password.
    needs_password: Option<bool>,
    /// Checks the row, and changes nothing. A row that would be created gets 201 without a `code`, although its name
    /// may be taken.
    dry_run: Option<bool>,
}

impl ModeRequest {
    pub(crate) fn validate(self) -> Result<RowMode, Problem> {
        let keep_if = self.keep_if.unwrap_or_default();
        check_names("mode.update", self.update.iter().flatten())?;
        check_names("mode.keep_if", keep_if.keys())?;
        Ok(RowMode {
            update: self.update.map(|names| names.iter().map(String::as_str).collect()),
            keep_if,
            needs_link: self.needs_link == Some(true),
            needs_password: self.needs_password == Some(true),
            is_dry_run: self.dry_run == Some(true),
        })
    }
}

fn check_names<'a>(field: &str, mut names: impl Iterator<Item = &'a String>) -> Result<(), Problem> {
    if names.all(|name| FieldSet::NAMES.contains(&name.as_str())) {
        return Ok(());
    }
    Err(Problem::field(ProblemKind::InvalidField, field, format!("use any of {}", FieldSet::NAMES.join(", "))))
}
