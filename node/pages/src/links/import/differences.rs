//! The links that an update changes, with their old and new values. The preview and the results show the same list.

use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use stint_api::format::sentence;
use stint_api::http::site::zone::Zone;
use stint_import::{Effect, EffectKind, Excerpt, Outcome, Row};
use stint_model::values::timestamp::UnixMs;

use super::reading::{heading, with_quotation_marks};
use crate::links::parts::changes::{label, words};

/// How many links are listed.
const LISTED: usize = 1000;

pub(super) struct Differences {
    pub(super) links: Vec<ListedLink>,
    /// How many links are left out.
    pub(super) more: u64,
    /// How many links have changed since the table was saved, and have an edited cell that doesn't count.
    pub(super) contested: u64,
}

pub(super) struct ListedLink {
    pub(super) line: u64,
    pub(super) short_url: String,
    pub(super) kind: EffectKind,
    pub(super) what: &'static str,
    pub(super) last_change: Option<String>,
    /// The target of a new link.
    pub(super) target: String,
    /// The label of each changed field, and its values if they can be shown.
    pub(super) fields: Vec<(String, Option<Excerpt>)>,
    /// What stays as it is, and which newer values are lost, each with a heading.
    pub(super) remarks: Vec<(String, String)>,
}

impl Differences {
    pub(super) fn of(rows: &[Row], outcomes: &[Option<Outcome>], zone: &Zone) -> Self {
        let mut effects = Vec::new();
        for (row, outcome) in rows.iter().zip(outcomes) {
            let listed = outcome.iter().flat_map(|outcome| &outcome.effects).filter(|effect| effect.is_listed());
            effects.extend(listed.map(|effect| (row.line, effect)));
        }
        let contested = effects.iter().filter(|(_, effect)| !effect.change.contested.is_empty()).count() as u64;
        effects.sort_by_key(|(_, effect)| effect.kind);
        // Every deleted link that comes back is listed.
        let shown = effects.partition_point(|(_, effect)| effect.kind == EffectKind::Returned).max(LISTED);
        let more = effects.len().saturating_sub(shown) as u64;
        Self {
            links: effects.into_iter().take(shown).map(|(line, effect)| ListedLink::new(line, effect, zone)).collect(),
            more,
            contested,
        }
    }
}

impl ListedLink {
    fn new(line: u64, effect: &Effect, zone: &Zone) -> Self {
        let fields = effect.differences(|field, value| on_one_line(field, value, zone)).into_iter();
        let remarks = effect.ignored.iter().map(|text| ("ignored", text.clone())).chain(effect.since_saved());
        Self {
            line,
            short_url: effect.short_url.clone(),
            kind: effect.kind,
            what: effect.words(),
            last_change: effect
                .last_change(|at| at.parse::<UnixMs>().map_or_else(|_| at.to_owned(), |at| zone.time(at))),
            target: effect.target.clone(),
            fields: fields.map(|(field, excerpt)| (label(field).to_owned(), excerpt)).collect(),
            remarks: remarks.map(|(kind, text)| (heading(kind), sentence(&with_quotation_marks(&text)))).collect(),
        }
    }
}

/// A hash of all that an update would overwrite, to notice edits since its preview.
pub(super) fn fingerprint(outcomes: &[Option<Outcome>]) -> String {
    let mut hash = Sha256::new();
    for effect in outcomes.iter().flatten().flat_map(|outcome| &outcome.effects).filter(|it| it.kind.is_change()) {
        let change = &effect.change;
        // The nodes of a fleet can have different public URLs, so this leaves out the short URL.
        hash.update(json!([change.changed, change.was_deleted, change.differences]).to_string());
    }
    hex::encode(&hash.finalize()[..8])
}

fn on_one_line(field: &str, value: &Value, zone: &Zone) -> String {
    let text = words(field, value, zone).replace('\n', " ↵ ");
    // Without the brackets, `none` would look like a title.
    if value.is_null() && field != "disabled" { format!("({text})") } else { text }
}
