//! The part of a bulk request's row that makes it an update or a dry run.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use stint_model::links::alias::{Alias, compose};
use stint_model::links::link::field::LinkField;
use stint_model::links::link::max_former_codes;
use stint_service::links::manage::{FieldSet, RowMode};
use utoipa::ToSchema;

use crate::http::error::{Problem, ProblemKind};
use crate::http::extract::parse_optional;

/// How a row of a bulk request is applied.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ModeRequest {
    /// If your team's link has the row's `alias`, it gets these fields from the row, even if it was deleted within 30
    /// days. A listed field that the row lacks is removed, except `password`, `disabled` and `other_names`. This needs
    /// the scope `links:write`.
    update: Option<Vec<String>>,
    /// The names by which an update finds its link, in place of `alias`. The first one that exists decides. With an
    /// empty list, the row can only create a link.
    #[schema(max_items = 100)]
    find_by: Option<Vec<String>>,
    /// Refuses the row if one of these names belongs to another link than the one that the row updates.
    #[schema(max_items = 100)]
    same_link: Option<Vec<String>>,
    /// Which of the row's further names an existing link may get. By default all, but never `restore.drawn_code`. A new
    /// link gets all names.
    #[schema(max_items = 100)]
    add_names: Option<Vec<String>>,
    /// A field that has this value now keeps it, even if `update` lists the field. For example, `{"tags": ["a|b"]}`.
    #[schema(value_type = Option<Object>)]
    keep_if: Option<BTreeMap<String, Value>>,
    /// The row's cell `saved_cells` from "Save as CSV". A field that has the value that was saved then isn't updated,
    /// and a row without any other brings back no deleted link.
    #[schema(pattern = "^s(_([0-9a-f]{8})?){18,}$")]
    saved_cells: Option<String>,
    /// With `saved_cells`: a field that was changed since then keeps its value, even if its cell was edited too, and a
    /// deleted link stays deleted. By default, the row wins.
    keep_newer: Option<bool>,
    /// Refuses the row unless it updates a link that isn't deleted. `url` can then be empty, unless `update` has it.
    needs_link: Option<bool>,
    /// Refuses the row unless it updates a link that has a password.
    needs_password: Option<bool>,
    /// Checks the row, and changes nothing. A row that would be created gets 201 without a `code`, although
    /// another team may have its name.
    dry_run: Option<bool>,
}

impl ModeRequest {
    pub(crate) fn validate(self) -> Result<RowMode, Problem> {
        let keep_if = self.keep_if.unwrap_or_default();
        let update = self.update.map(|names| fields("mode.update", names.iter())).transpose()?;
        fields("mode.keep_if", keep_if.keys())?;
        Ok(RowMode {
            update,
            find_by: self.find_by.map(|names| aliases("mode.find_by", &names)).transpose()?,
            add_names: self.add_names.map(|names| aliases("mode.add_names", &names)).transpose()?,
            same_link: aliases("mode.same_link", &self.same_link.unwrap_or_default())?,
            keep_if,
            saved_cells: parse_optional("mode.saved_cells", self.saved_cells)?,
            keeps_newer: self.keep_newer == Some(true),
            needs_link: self.needs_link == Some(true),
            needs_password: self.needs_password == Some(true),
            is_dry_run: self.dry_run == Some(true),
        })
    }
}

fn fields<'a>(field: &str, names: impl Iterator<Item = &'a String>) -> Result<FieldSet, Problem> {
    names.map(|name| LinkField::named(name)).collect::<Option<_>>().ok_or_else(|| {
        let known: Vec<_> = LinkField::all().map(LinkField::name).collect();
        Problem::field(ProblemKind::InvalidField, field, format!("use any of {}", known.join(", ")))
    })
}

/// These names are only compared and looked up, so an impossible one simply matches nothing.
fn aliases(field: &str, names: &[String]) -> Result<Vec<Alias>, Problem> {
    let most = max_former_codes(true);
    if names.len() > most {
        return Err(Problem::field(ProblemKind::InvalidField, field, format!("use at most {most} names")));
    }
    Ok(names.iter().map(|name| Alias::from_stored(compose(name).into_owned())).collect())
}
