//! Chooses the fields that a row changes if its link exists: those that the input has columns for.

use std::borrow::Cow;

use serde_json::{Value, json};

use crate::field::Field;
use crate::plan::cells::{is_any, redirect_status};
use crate::plan::columns::{Column, Mapping};
use crate::record::Record;

/// The fields that an empty cell clears in an update.
const CLEARABLE: [Field; 9] = [
    Field::Title,
    Field::Notes,
    Field::Tags,
    Field::ForwardQuery,
    Field::ForwardPath,
    Field::RedirectStatus,
    Field::SocialTitle,
    Field::SocialDescription,
    Field::SocialImage,
];
/// The fields that an update only clears for `never` or `unlimited`, not for an empty cell.
const LIMITS: [Field; 3] = [Field::ValidFrom, Field::ExpiresAt, Field::MaxVisits];

/// The fields that a table row sets or clears in an update. `mark_as_update` adds access restrictions,
/// such as a password.
pub(super) fn fields_of_cells(mapping: &Mapping, cells: &[Cow<'_, str>]) -> Vec<Field> {
    let is_set = |(at, column): &(usize, &Column)| {
        let cell = cells.get(*at).map_or("", |cell| cell.trim());
        let is_ignored = column.field == Field::RedirectStatus && !cell.is_empty() && redirect_status(cell).is_none();
        CLEARABLE.contains(&column.field) && !is_ignored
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
    CLEARABLE.into_iter().filter(|field| is_given(&field.api_name())).chain(has_rules.then_some(Field::Rules)).collect()
}

/// Makes a create request update its link. `needs_password` is for a link whose password the input lacks.
pub(super) fn mark_as_update(request: &mut Record, fields: &[Field], needs_password: bool) {
    if request.get("alias").is_none() && (request.is_deleted() || !needs_password) {
        return;
    }
    let needs_password = needs_password && !request.is_deleted();
    let protection = LIMITS.iter().chain(&[Field::Password, Field::Disabled]).map(Field::to_string);
    let mut names: Vec<String> = protection.filter(|name| request.get(name).is_some()).collect();
    names.extend(request.restored("password_hash").map(|_| "password".to_owned()));
    names.extend(fields.iter().map(|field| field.api_name()).chain(["url", "other_names"].map(str::to_owned)));
    request.set("mode", json!({ "update": names, "needs_password": needs_password }));
}
