//! The second step: what an import would do, and the choices that change it.

use askama::Template;
use serde_json::Value;
use stint_api::format::{number, sentence, without_scheme};
use stint_api::http::html::layout::Layout;
use stint_api::http::site::zone::Zone;
use stint_import::{Domains, EffectKind, Field, LinkCounts, Options, Outcome, Record, Remedy, Row, Stop, Summary};
use stint_model::values::timestamp::UnixMs;

use super::differences::{Differences, fingerprint};
use super::form::Upload;
use super::reading::{ReadFailure, Reading, advice, heading, in_own_words, notes, reason, shown};
use crate::links::form::Moment;

/// How many links are shown as examples.
const EXAMPLES: usize = 5;
/// How many columns, and how many refused rows, are listed.
pub(super) const LISTED: usize = 100;
/// The longest column name, in bytes, that the user can map to a link field. Longer names are only listed.
const LONGEST_NAME: usize = 300;
const VOUCHERS: &str = "Rows with a visit limit or a password get new links from every other file. If you correct this \
                        file after its import, remove the rows that were imported.";

#[derive(Template)]
#[template(path = "import_preview.html")]
pub(super) struct PreviewPage {
    layout: Layout,
    upload: Upload,
    domains: Domains,
    /// Why the import can't begin, and what to do.
    doubts: Vec<String>,
    /// Whether any of the `doubts` needs an import setting, instead of a column mapping.
    needs_setting: bool,
    found: Option<Found>,
}

/// A summary of the parsed input, for the preview.
struct Found {
    source: String,
    /// The heading above the row numbers, such as "Line".
    unit: String,
    links: u64,
    /// How many of the links will be created. The team has the others already.
    new: u64,
    /// How many rows without a name were imported from this file with other settings.
    with_other_settings: u64,
    refused: u64,
    /// How many of the refused rows still get a link, but not with all requested names.
    incomplete: u64,
    counts: LinkCounts,
    differences: Differences,
    /// The fingerprint of all differences.
    seen: String,
    /// Warnings about hosts that aren't short domains. The user must agree to them.
    guessed_hosts: Vec<String>,
    examples: Vec<Example>,
    columns: Vec<Column>,
    notes: Vec<String>,
    refusals: Vec<(u64, String)>,
}

/// A link as it would be created.
struct Example {
    names: Vec<String>,
    /// `None` for a deleted link.
    url: Option<String>,
    title: Option<String>,
    facts: Vec<String>,
}

struct Column {
    /// The column's name in the input. Empty if it is longer than [`LONGEST_NAME`].
    name: String,
    shown: String,
    field: Field,
    /// Whether the user has mapped the column to `field`, instead of the automatic detection.
    is_chosen: bool,
    is_suggested: bool,
    samples: Vec<String>,
}

impl PreviewPage {
    pub(super) fn new(
        layout: Layout,
        upload: Upload,
        domains: Domains,
        reading: Result<Reading, ReadFailure>,
        zone: &Zone,
    ) -> Self {
        let is_about_column = |remedy: &Remedy| {
            matches!(remedy, Remedy::Column(..) | Remedy::Drop(_)) || reading.is_ok() && !remedy.suggestion().is_empty()
        };
        let explain = |Stop { place, refusal }: &Stop| {
            let advice = refusal.remedy.as_ref().map(|remedy| {
                if reading.is_ok() && !remedy.suggestion().is_empty() {
                    "The plan below has a suggestion.".to_owned()
                } else {
                    advice(remedy)
                }
            });
            format!("{} {} {}", sentence(&format!("look at {place}")), reason(refusal), advice.unwrap_or_default())
        };
        let doubts = match &reading {
            Ok(reading) => reading.doubts.iter().map(explain).collect(),
            Err(ReadFailure::Unclear(stop)) => vec![explain(stop)],
            Err(ReadFailure::Unreadable { cause, .. }) => vec![cause.clone()],
            Err(ReadFailure::TooLarge) => vec![super::Start::too_large()],
        };
        let needs_setting = !reading.as_ref().is_ok_and(|reading| {
            reading.doubts.iter().filter_map(|doubt| doubt.refusal.remedy.as_ref()).all(is_about_column)
        });
        let found = reading.ok().map(|reading| Found::new(&reading, &upload, zone));
        Self { layout, upload, domains, doubts, needs_setting, found }
    }

    /// The value of the button that imports. If there is a warning about hosts, it fits only a form that agrees.
    fn confirmation(&self) -> String {
        let must_agree = self.found.as_ref().is_some_and(|found| !found.guessed_hosts.is_empty());
        let mut choices = self.upload.choices.clone();
        if must_agree { "yes" } else { "" }.clone_into(&mut choices.other_hosts);
        choices.fingerprint()
    }

    /// The fields that a column can become, with their labels.
    fn fields() -> impl Iterator<Item = (Field, &'static str)> {
        Field::all().map(|field| (field, field.label()))
    }
}

impl Found {
    fn new(reading: &Reading, upload: &Upload, zone: &Zone) -> Self {
        let Reading { options, layout, rows, outcomes, suggested, with_other_settings, .. } = reading;
        let (mut summary, mut refusals) = (Summary::default(), Vec::new());
        for (row, outcome) in rows.iter().zip(outcomes) {
            summary.add(row, outcome.as_ref());
            if let Some(Outcome { result: Err(refusal), .. }) = outcome.as_ref()
                && refusals.len() < LISTED
            {
                refusals.push((row.line, reason(refusal)));
            }
        }
        let accepted = reading.requests().into_iter().map(|(at, _)| &rows[at]);
        let chosen: Vec<_> = upload.choices.columns().map(|(name, _)| name).collect();
        let columns = layout.columns.iter().take(LISTED).map(|column| Column {
            name: if column.name.len() <= LONGEST_NAME { column.name.clone() } else { String::new() },
            shown: shown(&column.name),
            field: column.field,
            is_chosen: chosen.contains(&column.name),
            is_suggested: column.is_among(suggested),
            samples: column.samples.iter().map(|cell| shown(cell)).collect(),
        });
        let mut notes = notes(&summary, layout);
        let is_voucher = |row: &Row| row.is_personal() && row.requests().any(|link| link.get("alias").is_none());
        if rows.iter().any(is_voucher) {
            notes.push(VOUCHERS.to_owned());
        }
        if layout.columns.len() > LISTED {
            notes.push(format!("Only the first {LISTED} columns are listed."));
        }
        Self {
            source: shown(&in_own_words(&layout.source)),
            unit: heading(layout.unit),
            links: summary.links(),
            new: summary.created,
            with_other_settings: *with_other_settings,
            refused: summary.refused,
            examples: examples(accepted, options),
            columns: columns.collect(),
            notes,
            refusals,
            incomplete: summary.incomplete,
            counts: summary.links,
            differences: Differences::of(rows, outcomes, zone),
            seen: fingerprint(outcomes),
            guessed_hosts: summary.guessed_hosts(),
        }
    }

    /// How many links an update would create or change.
    fn affected(&self) -> u64 {
        let named = self.differences.links.iter().filter(|link| link.kind == EffectKind::Named).count();
        self.counts.new + self.counts.changed + self.counts.returned + named as u64
    }

    /// The names of the columns that aren't imported.
    fn dropped(&self) -> String {
        let dropped = self.columns.iter().filter(|column| column.field == Field::Ignore);
        dropped.map(|column| format!("“{}”", column.shown)).collect::<Vec<_>>().join(", ")
    }
}

/// The first [`EXAMPLES`] links. Rows with the same first name are merged into one example. Times are shown in
/// the zone in which the file is read: in UTC, the end of a day in New York would fall on the next day.
fn examples<'a>(rows: impl Iterator<Item = &'a Row>, options: &Options) -> Vec<Example> {
    let mut examples: Vec<Example> = Vec::new();
    for example in rows.filter_map(|row| Example::new(row, options)) {
        let is_same = |known: &Example| example.names.first().is_some_and(|name| known.names.first() == Some(name));
        if let Some(at) = examples.iter().position(is_same) {
            let known = &mut examples[at].names;
            let new: Vec<String> = example.names.into_iter().filter(|name| !known.contains(name)).collect();
            known.extend(new);
        } else if examples.len() < EXAMPLES {
            examples.push(example);
        }
    }
    examples
}

impl Example {
    fn new(row: &Row, options: &Options) -> Option<Self> {
        let link = row.link.as_ref().ok()?.as_ref()?;
        let restored = |field: &str| link.get("restore").and_then(|restore| restore.get(field));
        let zone = Zone(row.time_zone(options));
        let moment = |value: Option<&Value>| value?.as_str()?.parse::<UnixMs>().ok();
        // A creation date in the future isn't shown, because the import replaces it by the current time.
        let created = moment(restored("created_at")).filter(|created| options.now.is_none_or(|now| *created <= now));
        let facts = [
            created.map(|at| format!("created {}", Moment::Start.describe(at, &zone))),
            restored("clicks").and_then(Value::as_u64).map(|clicks| count(clicks, "click")),
            moment(link.get("valid_from")).map(|at| format!("works from {}", Moment::Start.describe(at, &zone))),
            moment(link.get("expires_at")).map(|at| format!("expires {}", Moment::End.describe(at, &zone))),
            link.get("max_visits").and_then(Value::as_u64).map(|limit| format!("at most {}", count(limit, "visit"))),
            link.get("password").or_else(|| restored("password_hash")).map(|_| "needs a password".to_owned()),
            link.get("disabled").map(|_| "disabled".to_owned()),
        ];
        Some(Self {
            names: [link].into_iter().chain(&row.siblings).flat_map(names).collect(),
            url: link.get("url").and_then(Value::as_str).filter(|url| !url.is_empty()).map(without_scheme).map(shown),
            title: link.get("title").and_then(Value::as_str).map(shown),
            facts: facts.into_iter().flatten().collect(),
        })
    }
}

/// The names of an imported link. On a further short domain, they look like `go.example.com/sale`.
fn names(link: &Record) -> Vec<String> {
    let host = link.get("domain").and_then(Value::as_str).map_or_default(|host| readable(host) + "/");
    link.link_names().map(|name| shown(&format!("{host}{name}"))).collect()
}

impl Column {
    fn label(&self) -> &'static str {
        self.field.label()
    }
}

fn readable(host: &str) -> String {
    idna::domain_to_unicode(host).0
}

/// Such as `1 link` or `1,200 links`.
pub(super) fn count(count: u64, thing: &str) -> String {
    format!("{} {thing}{}", number(count), if count == 1 { "" } else { "s" })
}
