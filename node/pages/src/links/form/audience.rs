//! Compares the visitors of two rows, by device, language and country.

use super::rules::Row;
use crate::links::parts::names::{country_code, language_code};
use crate::links::parts::tags::split_tags;

/// The operating systems, each with the kinds of devices that run it.
const SYSTEMS: [(&str, &[&str]); 6] = [
    ("ios", &["phone", "tablet"]),
    ("android", &["phone", "tablet", "tv"]),
    ("windows", &["computer"]),
    ("macos", &["computer"]),
    ("linux", &["computer", "tv"]),
    ("chromeos", &["computer"]),
];

impl Row {
    /// Whether every visitor who fits `other` surely fits this row too, apart from the times.
    pub(super) fn has_all_visitors_of(&self, other: &Self) -> bool {
        let includes = |own: &str, other: &str, fits: fn(&str, &str) -> bool| {
            let (own, other) = (split_tags(own), split_tags(other));
            own.is_empty() || !other.is_empty() && other.iter().all(|b| own.iter().any(|a| fits(a, b)))
        };
        includes(&self.devices, &other.devices, str::eq_ignore_ascii_case)
            && includes(&self.languages, &other.languages, is_language_of)
            && includes(&self.countries, &other.countries, is_same_country)
    }

    /// Whether a visitor can fit both rows, apart from the times.
    pub(super) fn shares_visitors_with(&self, other: &Self) -> bool {
        let meet = |own: &str, other: &str, includes: fn(&str, &str) -> bool| {
            let (own, other) = (split_tags(own), split_tags(other));
            own.is_empty()
                || other.is_empty()
                || own.iter().any(|a| other.iter().any(|b| includes(a, b) || includes(b, a)))
        };
        meet(&self.devices, &other.devices, is_or_runs_on)
            && meet(&self.languages, &other.languages, is_language_of)
            && meet(&self.countries, &other.countries, is_same_country)
    }
}

fn is_same_country(one: &str, other: &str) -> bool {
    country_code(one).eq_ignore_ascii_case(country_code(other))
}

fn is_or_runs_on(system: &str, device: &str) -> bool {
    let (system, device) = (system.to_ascii_lowercase(), device.to_ascii_lowercase());
    system == device || SYSTEMS.iter().any(|(name, devices)| *name == system && devices.contains(&&*device))
}

/// Whether `variant` is `language`, or one of its variants, as `de-AT` is of German.
fn is_language_of(language: &str, variant: &str) -> bool {
    let [language, variant] = [language, variant].map(|name| format!("{}-", language_code(name).to_ascii_lowercase()));
    variant.starts_with(&language)
}
