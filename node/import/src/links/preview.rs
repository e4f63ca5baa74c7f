//! Reads a whole input before anything is created: what it is, what would become of its rows, and whether the import
//! must not begin.

use std::collections::BTreeSet;
use std::io::{self, Read};
use std::sync::Arc;

use super::chains::resolve::find_chains;
use super::chains::search::{MAX_HOSTS, Search};
use super::forecast::Forecast;
use super::notes::Note;
use super::options::Options;
use super::reader::Reader;
use super::row::Outcome;
use super::summary::{Layout, Summary};
use crate::refusal::{ReadError, Refusal, Stop};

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
    search: Search,
}

/// Reads the input that `open` returns. If that settles an option, such as the order of dates, reads it once more. Rows
/// that may point at each other take up to three more readings.
///
/// # Errors
/// [`ReadError`] if the input can't be read to its end.
pub fn preview<R: Read + Send + 'static>(
    open: impl Fn() -> io::Result<R>,
    options: &Options,
) -> Result<Preview, ReadError> {
    let read = |options: &Options| Preview::of(open()?, options, |_, _| {});
    let mut last = read(options)?;
    let mut settled = last.options.clone();
    if settled != *options {
        last = read(&settled)?;
    }
    let chains = find_chains(&last.search, || Reader::open(open()?, &settled), &settled)?;
    if !chains.is_empty() {
        settled.chains = Arc::new(chains);
        last = read(&settled)?;
    }
    Ok(Preview { options: settled, ..last })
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
        let (mut forecast, mut search) = (Forecast::new(options), Search::default());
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
            search.examine(&row, &options.domains);
            summary.add(&row, outcome.as_ref());
            rows += 1;
        }
        let stop = reader.doubt().or_else(|| unsettled.map(|(line, refusal)| reader.stop(line, refusal)));
        let has_history = reader.has_history() || summary.has(Note::FurtherName);
        Ok(Self { options: reader.settled(), layout: reader.layout(), summary, rows, hosts, stop, has_history, search })
    }
}
