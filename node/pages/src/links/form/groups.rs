//! The form's groups of fields. Each is folded until it has a value or an error, and names its values in its heading.

use stint_api::format::{number, without_scheme};
use stint_model::links::target_url::around_query;

use super::editor::Editor;
use super::rules::Row;
use super::times::in_words;
use crate::links::parts::names;
use crate::links::parts::tags::split_tags;

pub(crate) struct Group {
    /// The values in a few words, such as `Until 1 Mar 2030 · then example.com/over`.
    pub(crate) values: String,
    pub(crate) is_open: bool,
}

impl Editor {
    pub(crate) fn names(&self) -> Group {
        let random = phrase("Random name of length ", &self.form.alias_length);
        self.group(&["alias_length", "other_names"], &[&random, &self.form.other_names])
    }

    pub(crate) fn notes(&self) -> Group {
        self.group(&["notes"], &[self.form.typed_notes().lines().next().unwrap_or_default()])
    }

    pub(crate) fn campaign(&self) -> Group {
        self.group(&[], &self.form.campaign())
    }

    pub(crate) fn schedule(&self) -> Group {
        let start = phrase("From ", &in_words(&self.form.valid_from, &self.form.valid_time));
        let until = if start.is_empty() { "Until " } else { "until " };
        let end = phrase(until, &in_words(&self.form.expires_at, &self.form.expires_time));
        let address = phrase(if end.is_empty() { "Afterwards: " } else { "then " }, short(self.form.address()));
        self.group(&["valid_from", "expires_at", "expired_url", "zone"], &[&start, &end, &address])
    }

    pub(crate) fn access(&self) -> Group {
        let password =
            if self.is_protected() { "Password" } else { if_ticked(&self.form.remove_password, "Remove the password") };
        let limit = match (self.form.max_visits.trim().parse(), self.used_visits) {
            (Ok(limit), Some(used)) => format!("{} of {} used", number(used.unsigned_abs()), visits(limit)),
            (Ok(limit), None) => format!("Up to {}", visits(limit)),
            (Err(_), _) => self.form.max_visits.clone(),
        };
        self.group(&["password", "max_visits"], &[password, &limit])
    }

    pub(crate) fn preview(&self) -> Group {
        let form = &self.form;
        self.group(&["social_"], &[&form.social_title, &form.social_description, short(&form.social_image)])
    }

    pub(crate) fn other_targets(&self) -> Group {
        let rows: Vec<String> = self.form.used_rows().iter().map(|row| self.conditions(row)).collect();
        let mut values: Vec<&str> = rows.iter().map(String::as_str).collect();
        values.push(if_ticked(&self.form.rules_as_typed, "Without the campaign"));
        let group = self.group(&["target-"], &values);
        Group { is_open: group.is_open || self.form.more == "rules", ..group }
    }

    pub(crate) fn redirect(&self) -> Group {
        let query = if_ticked(&self.form.forward_query, "Passes on the query");
        let path = if_ticked(&self.form.forward_path, "Passes on a longer path");
        self.group(&["redirect_status"], &[query, path, &phrase("Type ", self.form.chosen_status())])
    }

    /// A group with these values. The names of its inputs that can have an error begin with one of `inputs`.
    fn group(&self, inputs: &[&str], values: &[&str]) -> Group {
        let values = list(values, " · ");
        let has_error = self.error.as_ref().is_some_and(|(wrong, _)| inputs.iter().any(|it| wrong.starts_with(it)));
        Group { is_open: has_error || !values.is_empty(), values }
    }

    /// A row's conditions, such as `Android, German, from 1 Mar 2030`, or its target if it has none.
    fn conditions(&self, row: &Row) -> String {
        let device = row.choices().into_iter().find(|(value, _)| !value.is_empty() && *value == row.devices);
        let [from, until] =
            [row.local_from(&self.zone), row.local_until(&self.zone)].map(|(day, time)| in_words(&day, &time));
        let languages = by_name(&row.languages, names::language);
        let countries = by_name(&row.countries, names::country);
        let device = device.map_or("", |(_, label)| label);
        let words = list(&[device, &languages, &countries, &phrase("from ", &from), &phrase("until ", &until)], ", ");
        if words.is_empty() { short(&row.url).to_owned() } else { words }
    }
}

/// The value after some words, or nothing if the value is empty.
fn phrase(words: &str, value: &str) -> String {
    if value.trim().is_empty() { String::new() } else { format!("{words}{value}") }
}

const fn if_ticked(field: &str, words: &'static str) -> &'static str {
    if field.is_empty() { "" } else { words }
}

/// An address without its scheme and query.
fn short(url: &str) -> &str {
    without_scheme(around_query(url).0)
}

fn by_name(codes: &str, name: fn(&str) -> &str) -> String {
    split_tags(codes).iter().map(|code| name(code)).collect::<Vec<_>>().join(" or ")
}

fn visits(count: u64) -> String {
    format!("{} {}", number(count), if count == 1 { "visit" } else { "visits" })
}

/// Joins the values that aren't empty.
fn list(values: &[&str], separator: &str) -> String {
    values.iter().map(|value| value.trim()).filter(|value| !value.is_empty()).collect::<Vec<_>>().join(separator)
}
