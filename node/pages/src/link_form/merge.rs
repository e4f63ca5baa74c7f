//! Combines a submitted form with the link's current values, if the form is outdated or from an earlier release.

use sha2::{Digest as _, Sha256};

use super::LinkForm;

/// The field of which "Works until", "End time" and "Afterwards, send visitors to" are parts. One person's date with
/// another's address could end an offer in a way that neither of them has chosen.
const ENDING: &str = "expires_at";

/// The hash of an input's value, after the name of its field.
type Hashed = (&'static str, String);

impl LinkForm {
    /// Remembers the current values as those that the form has shown.
    pub(super) fn remember_values(&mut self) {
        self.shown = self.hashes().into_iter().map(|(_, hash)| hash).collect::<Vec<_>>().join(".");
    }

    /// Copies from `current` the fields that a form of an earlier release doesn't send, so that saving keeps them.
    pub(crate) fn complete(&mut self, current: &Self) {
        if self.zone.is_empty() && self.valid_from == current.valid_from {
            self.valid_time.clone_from(&current.valid_time);
        }
        if self.zone.is_empty() && self.expires_at == current.expires_at {
            self.expires_time.clone_from(&current.expires_time);
        }
        if self.expires_exact.is_empty() {
            self.expires_exact.clone_from(&current.expires_exact);
        }
        if self.notes.is_empty() {
            self.notes.clone_from(&current.notes);
        }
        if self.redirect_status.is_empty() {
            for ((_, own), (_, current)) in self.response_values().into_iter().zip(current.clone().response_values()) {
                own.clone_from(current);
            }
        }
        if self.rule_url.is_empty() {
            self.set_rows(current.rows());
            self.rules_as_typed.clone_from(&current.rules_as_typed);
        }
    }

    /// A three-way merge: applies the user's edits to `newer`, the form for the link's current version. Also returns
    /// the conflicting fields, where the user's value replaces somebody else's change.
    pub(crate) fn rebase(mut self, mut newer: Self) -> (Self, Vec<&'static str>) {
        let typed = self.hashes();
        let current = newer.hashes();
        // An input that the form's release lacked counts as shown empty.
        let mut hashes = self.shown.split('.').map(str::to_owned);
        let shown: Vec<Hashed> =
            typed.iter().map(|(field, _)| (*field, hashes.next().unwrap_or_else(|| hash("")))).collect();
        let is_edited = |field: &str| differ(field, &typed, &shown) && differ(field, &typed, &current);

        // The hashes of `ENDING` are those of the day, the time and then the address.
        let address = typed.iter().rposition(|(field, _)| *field == ENDING).unwrap_or_default();
        let has_edited_date = differ(ENDING, &typed[..address], &shown);
        let has_edited_address = typed[address] != shown[address];

        let mut contested = Vec::new();
        for (field, _) in typed.iter().filter(|(field, _)| is_edited(field) && differ(field, &current, &shown)) {
            let names = match *field {
                ENDING if has_edited_address && has_edited_date => vec![ENDING, "afterwards"],
                ENDING if has_edited_address => vec!["afterwards"],
                "rules_as_typed" => vec!["rules"],
                field if field.starts_with("utm_") => vec!["Campaign"],
                field => vec![field],
            };
            if !contested.contains(&names[0]) {
                contested.extend(names);
            }
        }

        if is_edited(ENDING) {
            newer.set_ending(self.ending());
        }
        if is_edited("rules") {
            newer.set_rows(self.rows());
        }
        if is_edited("notes") {
            newer.notes.clone_from(&self.notes);
        }
        if is_edited("rules_as_typed") {
            newer.rules_as_typed.clone_from(&self.rules_as_typed);
        }
        let take_if_edited = |((field, own), (_, other)): ((&str, &mut String), (&str, &mut String))| {
            if is_edited(field) {
                other.clone_from(own);
            }
        };
        self.values().into_iter().zip(newer.values()).for_each(take_if_edited);
        self.response_values().into_iter().zip(newer.response_values()).for_each(take_if_edited);
        let Self { other_names, password, password_again, remove_password, .. } = self;
        (Self { other_names, password, password_again, remove_password, ..newer }, contested)
    }

    /// The hashes in the order of `shown`. Add new inputs at the end, so that those of earlier releases keep their places.
    fn hashes(&mut self) -> Vec<Hashed> {
        let mut hashes: Vec<Hashed> = self.values().into_iter().map(|(field, value)| (field, hash(value))).collect();
        hashes.push(("rules", hash(&format!("{:?}", self.filled_rows()))));
        hashes.push(("notes", hash(&self.typed_notes())));
        hashes.push(("rules_as_typed", hash(&self.rules_as_typed)));
        hashes.extend(self.response_values().map(|(field, value)| (field, hash(value))));
        hashes.push((ENDING, hash(self.address())));
        hashes
    }

    /// The single-valued inputs, each with its field's name. A day and its time are one field.
    #[expect(clippy::too_many_lines, reason = "it names every field, so that the compiler reports a new one")]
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
            redirect_status: _,
            social_title: _,
            social_description: _,
            social_image: _,
            other_names: _,
            notes: _,
            expires_exact: _,
            afterwards: _,
            domain: _,
            zone: _,
            password: _,
            password_again: _,
            remove_password: _,
            more: _,
            version: _,
            shown: _,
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
            rules_as_typed: _,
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
        ]
    }

    /// The inputs for the redirect status and the social preview, with their field names.
    fn response_values(&mut self) -> [(&'static str, &mut String); 4] {
        self.redirect_status.resize(1, String::new());
        [
            ("redirect_status", &mut self.redirect_status[0]),
            ("social.title", &mut self.social_title),
            ("social.description", &mut self.social_description),
            ("social.image", &mut self.social_image),
        ]
    }
}

/// Whether two forms differ in any input of this field.
fn differ(field: &str, one: &[Hashed], other: &[Hashed]) -> bool {
    one.iter().zip(other).any(|(one, other)| one.0 == field && one != other)
}

fn hash(value: &str) -> String {
    hex::encode(&Sha256::digest(value.trim())[..8])
}
