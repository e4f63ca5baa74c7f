//! Reads a whole input before anything is created: what it is, what would become of its rows, and whether the import
//! must not begin.

use std::collections::{BTreeSet, HashMap};
use std::hash::{BuildHasher, RandomState};
use std::io::{self, Read};

use serde_json::Value;
use stint_model::domain::alias::Alias;
use stint_model::domain::target_url::TargetUrl;

use super::options::Options;
use super::reader::Reader;
use super::record::Record;
use super::row::{Outcome, ReadError, Refusal, Row, Stop, quote};
use super::summary::{Layout, Summary};

/// A file with more hosts has the domains of its targets in a column `domain`.
pub const MAX_HOSTS: usize = 200;

/// What an import would do.
#[derive(Debug, Clone)]
pub struct Preview {
    /// The options for the import, with those that the input has settled.
    pub options: Options,
    /// What the input was recognised as.
    pub layout: Layout,
    /// What would become of the rows. Only the server knows which names are taken, and which targets it refuses.
    pub summary: Summary,
    /// The number of rows, with the skipped ones.
    pub rows: u64,
    /// The first hosts of the short URLs, also of rows that would be refused.
    pub hosts: BTreeSet<String>,
    /// Why the import must not begin.
    pub stop: Option<Stop>,
    /// Whether the input has something that needs [`Options::may_restore`].
    pub has_history: bool,
}

/// Foresees what the server will answer.
struct Forecast {
    /// For the hash of each domain and name: the hash of its target, and its row. `None` if duplicates aren't searched.
    names: Option<HashMap<u64, (u64, u64)>>,
    hasher: RandomState,
}

/// Reads the input that `open` returns. If that settles an option, such as the order of dates, reads it once more.
///
/// # Errors
/// [`ReadError`] if the input can't be read to its end.
pub fn preview<R: Read + Send + 'static>(
    open: impl Fn() -> io::Result<R>,
    options: &Options,
) -> Result<Preview, ReadError> {
    let first = Preview::of(open()?, options, |_, _| {})?;
    if first.options == *options {
        return Ok(first);
    }
    Ok(Preview { options: first.options.clone(), ..Preview::of(open()?, &first.options, |_, _| {})? })
}

impl Preview {
    /// Reads an input once, and tells `on_refusal` each row that would be refused.
    ///
    /// # Errors
    /// [`ReadError`] if the input can't be read to its end.
    pub fn of(
        input: impl Read + Send + 'static,
        options: &Options,
        mut on_refusal: impl FnMut(u64, &Refusal),
    ) -> Result<Self, ReadError> {
        let mut reader = Reader::open(input, options)?;
        let mut forecast = Forecast { names: options.finds_duplicates.then(HashMap::new), hasher: RandomState::new() };
        let (mut summary, mut rows, mut unsettled) = (Summary::default(), 0, None);
        let (unit, mut hosts) = (reader.layout().unit, BTreeSet::new());
        for row in &mut reader {
            let row = row?;
            let outcome = match &row.link {
                Ok(link) => link.as_ref().map(|link| forecast.outcome(&row, link, unit)),
                Err(refusal) => Some(Outcome::Refused(refusal.clone())),
            };
            if let Some(Outcome::Refused(refusal)) = &outcome {
                on_refusal(row.line, refusal);
                if unsettled.is_none() && refusal.remedy.is_some() {
                    unsettled = Some((row.line, refusal.clone()));
                }
            }
            for route in &row.routes {
                if hosts.len() < MAX_HOSTS && !hosts.contains(&route.host) {
                    hosts.insert(route.host.clone());
                }
            }
            summary.add(&row, outcome.as_ref());
            rows += 1;
        }
        let stop = reader.doubt().or_else(|| unsettled.map(|(line, refusal)| reader.stop(line, refusal)));
        let has_history = reader.has_history();
        Ok(Self { options: reader.settled(), layout: reader.layout(), summary, rows, hosts, stop, has_history })
    }
}

impl Forecast {
    fn outcome(&mut self, row: &Row, link: &Record, unit: &str) -> Outcome {
        match self.status(row, link, unit) {
            Ok(status) => Outcome::Made { status, code: String::new(), short_url: String::new() },
            Err(refusal) => Outcome::Refused(refusal),
        }
    }

    /// 201 or 200, or why the server will refuse the link.
    fn status(&mut self, row: &Row, link: &Record, unit: &str) -> Result<u16, Refusal> {
        let of = |field: &str, refusal: Refusal| Refusal { column: row.column_of(field), ..refusal };
        let restored = |field: &str| link.get("restore").and_then(|restore| restore.get(field));
        let url = link.get("url").and_then(Value::as_str).unwrap_or_default();
        if let Err(error) = url.parse::<TargetUrl>()
            && restored("deleted") != Some(&Value::Bool(true))
        {
            return Err(of("url", Refusal::new(422, "invalid-url", error.to_string())));
        }
        // The server takes `60.0` as a whole number too.
        let is_limit = |limit: &Value| limit.as_f64().is_some_and(|limit| limit >= 1.0 && limit.fract() == 0.0);
        if link.get("max_visits").is_some_and(|limit| !limit.is_null() && !is_limit(limit)) {
            return Err(of("max_visits", Refusal::invalid("use a whole number from 1, or none for no limit")));
        }
        let Some(alias) = link.get("alias").and_then(Value::as_str) else { return Ok(201) };
        alias.parse::<Alias>().map_err(|error| of("alias", Refusal::of_name(alias, error)))?;
        let Some(known) = &mut self.names else { return Ok(201) };
        let (target, mut status) = (self.hasher.hash_one(url), 201);
        for (domain, name) in [link].into_iter().chain(&row.siblings).flat_map(names_of) {
            let (first_target, first) =
                *known.entry(self.hasher.hash_one((domain, name))).or_insert((target, row.line));
            if first_target != target {
                let cause = format!("{unit} {first} has the name {} too, with another target", quote(name));
                return Err(of("alias", Refusal::new(409, "alias-taken", cause)));
            }
            status = if first == row.line { status } else { 200 };
        }
        Ok(status)
    }
}

/// The names in a request, each with its domain.
fn names_of(link: &Record) -> impl Iterator<Item = (Option<&str>, &str)> {
    let restored = |field: &str| link.get("restore").and_then(|restore| restore.get(field));
    let former = restored("former_codes").and_then(Value::as_array).into_iter().flatten();
    let others = link.get("other_names").and_then(Value::as_array).into_iter().flatten();
    let names = link.get("alias").into_iter().chain(others).chain(former).chain(restored("drawn_code"));
    let domain = link.get("domain").and_then(Value::as_str);
    names.filter_map(Value::as_str).map(move |name| (domain, name))
}
