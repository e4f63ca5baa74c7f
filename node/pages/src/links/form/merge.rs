//! Combines a submitted form with the link's current values, if the form is outdated.

use jiff::tz::TimeZone;
use sha2::{Digest as _, Sha256};
use stint_api::http::site::zone::Zone;
use stint_model::links::campaign;

use super::{LinkForm, unwrapped};
use crate::links::parts::tags::split_tags;

/// The hash of an input's value, after the name of its field.
type Hashed = (&'static str, String);

impl LinkForm {
    /// Remembers the current values as those that the form has shown.
    pub(super) fn remember_values(&mut self) {
        self.shown = self.hashes().into_iter().map(|(_, hash)| hash).collect::<Vec<_>>().join(".");
        self.shown_tags.clone_from(&self.tags);
    }

    /// A three-way merge: applies the user's edits to `newer`, the form for the link's current version. Also returns
    /// the conflicting fields, where the user's value replaces somebody else's change.
    pub(crate) fn rebase(mut self, mut newer: Self) -> (Self, Vec<&'static str>) {
        let typed = self.hashes();
        let current = newer.hashes();
        let mut hashes = self.shown.split('.').map(str::to_owned);
        let shown: Vec<Hashed> =
            typed.iter().map(|(field, _)| (*field, hashes.next().unwrap_or_else(|| hash("")))).collect();
        let is_edited = |field: &str| differ(field, &typed, &shown) && differ(field, &typed, &current);

        self.tags = merge_tags(&self.shown_tags, &self.tags, &newer.tags);

        let mut contested = Vec::new();
        for (field, _) in typed.iter().filter(|(field, _)| is_edited(field) && differ(field, &current, &shown)) {
            let name = match *field {
                "tags" => continue,
                "rules_as_typed" => "rules",
                field if field.starts_with("utm_") => "Campaign",
                field => field,
            };
            if !contested.contains(&name) {
                contested.push(name);
            }
        }

        if is_edited("rules") {
            newer.set_rows(self.rows());
        }
        if is_edited("notes") {
            newer.notes.clone_from(&self.notes);
        }
        let take_if_edited = |((field, own), (_, other)): ((&str, &mut String), (&str, &mut String))| {
            if is_edited(field) {
                other.clone_from(own);
            }
        };
        self.values().into_iter().zip(newer.values()).for_each(take_if_edited);
        let Self { other_names, password, password_again, remove_password, .. } = self;
        (Self { other_names, password, password_again, remove_password, ..newer }, contested)
    }

    /// The duplicate of a link whose short URL was pasted into this form, with what else the user has typed.
    pub(crate) fn typed_over(mut self, duplicate: Self) -> Self {
        let pasted = campaign::split(unwrapped(&std::mem::take(&mut self.url))).1;
        let fields = [
            &mut self.utm_campaign,
            &mut self.utm_source,
            &mut self.utm_medium,
            &mut self.utm_term,
            &mut self.utm_content,
        ];
        for (field, pasted) in fields.into_iter().zip(pasted) {
            if field.trim().is_empty() {
                *field = pasted;
            }
        }
        let mut empty = Self::default();
        empty.remember_values();
        self.shown = empty.shown;
        self.shown_tags.clear();
        let alias_length = std::mem::take(&mut self.alias_length);
        Self { alias_length, ..self.rebase(duplicate).0 }
    }

    /// The hashes in the order of `shown`.
    fn hashes(&mut self) -> Vec<Hashed> {
        // A time is the same in every zone.
        let zone = Zone(TimeZone::UTC).unless(&self.zone).unwrap_or(Zone(TimeZone::UTC));
        let (start, end) = (self.start(&zone), self.end(&zone));
        let hash_of = |field: &str, value: &str| match (field, &start, &end) {
            ("valid_from", Ok(Some(moment)), _) | ("expires_at", _, Ok(Some(moment))) => hash(&moment.to_string()),
            _ => hash(value),
        };
        let mut hashes: Vec<_> =
            self.values().into_iter().map(|(field, value)| (field, hash_of(field, value))).collect();
        hashes.push(("rules", hash(&format!("{:?}", self.filled_rows()))));
        hashes.push(("notes", hash(&self.typed_notes())));
        hashes
    }

    /// The single-valued inputs, each with its field's name. A day and its time are one field.
    fn values(&mut self) -> Vec<(&'static str, &mut String)> {
        let Self {
            url,
            alias,
            title,
            tags,
            utm_campaign,
            utm_source,
            utm_medium,
            utm_term,
            utm_content,
            valid_from,
            valid_time,
            expires_at,
            expires_time,
            max_visits,
            forward_query,
            forward_path,
            alias_length: _,
            redirect_status,
            social_title,
            social_description,
            social_image,
            other_names: _,
            notes: _,
            valid_exact: _,
            expires_exact: _,
            expired_url,
            domain: _,
            zone: _,
            shown_zone: _,
            password: _,
            password_again: _,
            remove_password: _,
            more: _,
            version: _,
            shown: _,
            shown_tags: _,
            original_url: _,
            rule_url: _,
            rule_devices: _,
            rule_languages: _,
            rule_countries: _,
            rule_from: _,
            rule_until: _,
            rule_local_from: _,
            rule_from_time: _,
            rule_local_until: _,
            rule_until_time: _,
            rules_as_typed,
        } = self;
        vec![
            ("url", url),
            ("alias", alias),
            ("title", title),
            ("tags", tags),
            ("expires_at", expires_at),
            ("max_visits", max_visits),
            ("valid_from", valid_from),
            ("forward_query", forward_query),
            ("forward_path", forward_path),
            ("expires_at", expires_time),
            ("valid_from", valid_time),
            ("utm_campaign", utm_campaign),
            ("utm_source", utm_source),
            ("utm_medium", utm_medium),
            ("utm_term", utm_term),
            ("utm_content", utm_content),
            ("expired_url", expired_url),
            ("rules_as_typed", rules_as_typed),
            ("redirect_status", redirect_status),
            ("social.title", social_title),
            ("social.description", social_description),
            ("social.image", social_image),
        ]
    }
}

/// The `newer` tags, without those that the user has removed from the `shown` ones, and with those that they have added.
fn merge_tags(shown: &str, typed: &str, newer: &str) -> String {
    let shown = split_tags(shown);
    let typed = split_tags(typed);
    let mut merged = split_tags(newer);
    merged.retain(|tag| typed.contains(tag) || !shown.contains(tag));
    for tag in typed {
        if !shown.contains(&tag) && !merged.contains(&tag) {
            merged.push(tag);
        }
    }
    merged.join(", ")
}

/// Whether two forms differ in any input of this field.
fn differ(field: &str, one: &[Hashed], other: &[Hashed]) -> bool {
    one.iter().zip(other).any(|(one, other)| one.0 == field && one != other)
}

fn hash(value: &str) -> String {
    hex::encode(&Sha256::digest(value.trim())[..8])
}
