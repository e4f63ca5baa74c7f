//! Chooses the fields that a row changes if its link exists: those that the input has columns for.

use std::borrow::Cow;

use serde_json::{Map, Value};
use stint_model::links::link::field::{FieldKind, LinkField};
use stint_model::links::tables::spreadsheet::unquote;

use super::row::Row;
use crate::field::Field;
use crate::plan::cells::{is_any, is_formula_error, redirect_status};
use crate::plan::columns::{Column, Mapping};
use crate::record::Record;
use crate::refusal::Refusal;

/// The fields that an update only clears for `never` or `unlimited`, not for an empty cell.
const LIMITS: [Field; 3] = [Field::ValidFrom, Field::ExpiresAt, Field::MaxVisits];

/// The fields that an empty cell clears in an update.
pub(super) fn clearable() -> impl Iterator<Item = Field> {
    LinkField::of_kinds(&[FieldKind::Label, FieldKind::Forwarding, FieldKind::Presentation]).filter_map(Field::of)
}

/// The fields that a table row sets or clears in an update. `mark_as_update` adds access restrictions,
/// such as a password.
pub(super) fn fields_of_cells(mapping: &Mapping, cells: &[Cow<'_, str>]) -> Vec<Field> {
    let is_set = |(at, column): &(usize, &Column)| {
        let cell = cells.get(*at).map_or("", |cell| cell.trim());
        let is_ignored = column.field == Field::RedirectStatus && !cell.is_empty() && redirect_status(cell).is_none();
        // A `_redirects` file has this cell only for lines with `:splat`.
        let is_absent = column.field == Field::ForwardPath && cell.is_empty() && !mapping.implied.is_empty();
        clearable().any(|it| it == column.field) && !is_ignored && !is_absent && !is_formula_error(cell)
            || LIMITS.contains(&column.field) && is_any(cell, &["never", "unlimited"])
            || column.field == Field::Rules && cell.contains('{')
    };
    mapping.columns.iter().enumerate().filter(is_set).map(|(_, column)| column.field).collect()
}

/// The fields that a JSON object in Stint's own format sets or clears in an update.
pub(super) fn fields_of_object(object: &Record) -> Vec<Field> {
    let is_given = |name: &str| match name.split_once('.') {
        Some((parent, inner)) => {
            object.get(parent).is_some_and(|parent| parent.is_null() || parent.get(inner).is_some())
        }
        None => object.get(name).is_some(),
    };
    let has_rules = object.get("rules").and_then(Value::as_array).is_some_and(|rules| !rules.is_empty());
    clearable().filter(|field| is_given(&field.api_name())).chain(has_rules.then_some(Field::Rules)).collect()
}

/// Makes a create request update its link. `needs_password` is for a link whose password the input lacks.
pub(super) fn mark_as_update(request: &mut Record, fields: &[Field], needs_password: bool) {
    if request.get("alias").is_none() && (request.is_deleted() || !needs_password) {
        return;
    }
    let needs_password = needs_password && !request.is_deleted();
    let protection = LinkField::of_kinds(&[FieldKind::Protection]).filter(|it| *it != LinkField::Rules);
    let mut names: Vec<_> = protection.map(|it| it.name().to_owned()).filter(|it| request.get(it).is_some()).collect();
    names.extend(request.restored("password_hash").map(|_| "password".to_owned()));
    names.extend(fields.iter().map(|field| field.api_name()));
    names.extend(request.get("url").map(|_| "url".to_owned()));
    names.push("other_names".to_owned());
    request.set_mode("update", names);
    request.set_mode("needs_password", needs_password);
}

/// Lets a row without a target change a live link, and nothing else.
pub(super) fn keep_target(row: &mut Row) {
    if row.text("alias").is_some() {
        row.requests_mut().for_each(|request| request.set("url", ""));
        row.forbid_new_link("it has no target");
    } else if row.requests().next().is_some() {
        row.refuse(Refusal::new(422, "invalid-url", "the row has neither a name nor a target"));
    }
}

/// Lets the server skip the cells that weren't edited in a table from "Save as CSV".
pub(super) fn keep_unedited_cells(
    request: &mut Record,
    saved: Option<&str>,
    overwrite: bool,
    mapping: &Mapping,
    cells: &[Cow<'_, str>],
) {
    if let Some(saved) = saved
        && request.get("mode").is_some()
    {
        request.set_mode("saved_cells", saved);
        if !overwrite {
            request.set_mode("keep_newer", true);
        }
    } else if mapping.may_be_saved_table {
        keep_unedited_texts(request, mapping, cells);
    }
}

/// Keeps a link's texts if their cells are still as "Save as CSV" wrote them. Without its other columns, that table
/// looks hand-made, and is read differently: `a|b` as two tags, `N/A` as no notes, and a title without double spaces.
fn keep_unedited_texts(request: &mut Record, mapping: &Mapping, cells: &[Cow<'_, str>]) {
    let mut unedited = Map::new();
    for (column, cell) in mapping.columns.iter().zip(cells).filter(|(it, cell)| it.field.is_text() && !cell.is_empty())
    {
        let (field, text) = (column.field.api_name(), unquote(cell));
        let saved: Value = if column.field == Field::Tags { text.split(", ").collect() } else { text.into() };
        let read = match field.split_once('.') {
            Some((parent, inner)) => request.get(parent).and_then(|parent| parent.get(inner)),
            None => request.get(&field),
        };
        // No tag has a comma.
        let is_possible = column.field != Field::Tags || !cell.replace(", ", "").contains(',');
        if is_possible && read != Some(&saved) {
            unedited.insert(field, saved);
        }
    }
    if !unedited.is_empty() && request.get("mode").is_some() {
        request.set_mode("keep_if", unedited);
    }
}
