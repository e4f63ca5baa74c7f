//! What all users of a run share: the targets, the created links, the response times and the failures.

mod failures;
mod times;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use rand::rngs::SmallRng;
use rand::{Rng, SeedableRng};
use tokio::sync::{Barrier, Semaphore};

pub use self::failures::Failure;
use self::failures::Failures;
pub(crate) use self::times::{Second, Times, percentile};
use crate::cli::{Options, ScenarioName};
use crate::terminal;
use crate::verify::aliases::AliasRequests;
use crate::verify::answer::{self, Link, Row};
use crate::verify::clicks::LinkClicks;
use crate::verify::counts::{Count, Counts};
use crate::verify::fault::{Fault, Kind};
use crate::verify::id_set::IdSet;
use crate::verify::ledger::{Ledger, LinkKind, Outcome};
use crate::wire::{Api, BulkForm, IdForm, Reply};
use crate::zipf::Zipf;

/// The most concurrent bulk requests to one target. A node handles no more than this, and refuses others as
/// `overloaded`.
const BULK_AT_A_TIME: usize = 4;

/// How many requests compete for one alias, at most.
const MAX_REQUESTS_PER_ALIAS: u32 = 8;

/// What all users of a run share.
#[derive(Debug)]
pub(crate) struct Run {
    pub(crate) scenario: ScenarioName,
    pub(crate) options: Options,
    /// Creates the requests.
    pub(crate) api: Api,
    /// The targets' base URLs, without a slash at the end.
    pub(crate) targets: Vec<String>,
    /// Links to follow, the most popular first.
    pub(crate) links: Vec<Link>,
    /// The URLs of the scenario `urls`.
    pub(crate) lines: Vec<String>,
    /// The index of the next URL in `lines` to shorten.
    pub(crate) next_line: AtomicUsize,
    /// The requests for each alias.
    pub(crate) aliases: Mutex<AliasRequests>,
    /// Lets all users begin at the same time.
    pub(crate) start: Barrier,
    /// Limits the concurrent bulk requests to each target.
    pub(crate) bulk_slots: Vec<Semaphore>,
    /// How often the scenario `visitors` has requested each link, by the link's code.
    pub(crate) clicks: Mutex<BTreeMap<String, LinkClicks>>,
    failures: Mutex<Failures>,
    finished_users: AtomicUsize,
    zipf: Option<Zipf>,
    /// A part of every URL and alias of this run, so that different runs don't conflict.
    token: String,
    next_user: AtomicUsize,
    next_url: AtomicU64,
    ledger: Mutex<Ledger>,
    ids: Mutex<IdSet>,
    counts: Mutex<Counts>,
    times: Mutex<Times>,
    requests: AtomicU64,
    failed: AtomicU64,
    duplicates: AtomicU64,
}

impl Run {
    /// A run that has not begun.
    pub(crate) fn new(
        scenario: ScenarioName,
        options: Options,
        api: Api,
        targets: Vec<String>,
        lines: Vec<String>,
    ) -> Self {
        let users = options.users;
        Self {
            aliases: Mutex::new(AliasRequests::new(users.min(MAX_REQUESTS_PER_ALIAS).into())),
            start: Barrier::new(usize::try_from(users).unwrap_or(usize::MAX)),
            bulk_slots: targets.iter().map(|_| Semaphore::new(BULK_AT_A_TIME)).collect(),
            times: Mutex::new(Times::new(options.duration)),
            scenario,
            options,
            api,
            targets,
            links: Vec::new(),
            lines,
            next_line: AtomicUsize::new(0),
            finished_users: AtomicUsize::new(0),
            clicks: Mutex::default(),
            failures: Mutex::default(),
            zipf: None,
            token: token(8),
            next_user: AtomicUsize::new(0),
            next_url: AtomicU64::new(0),
            ledger: Mutex::default(),
            ids: Mutex::default(),
            counts: Mutex::default(),
            requests: AtomicU64::new(0),
            failed: AtomicU64::new(0),
            duplicates: AtomicU64::new(0),
        }
    }

    /// Sets the links to follow.
    pub(crate) fn set_links(&mut self, links: Vec<Link>) {
        self.zipf = Zipf::new(links.len(), self.options.zipf);
        self.links = links;
    }

    /// Picks a random link by Zipf's law: links early in the list are picked most often.
    pub(crate) fn popular_link(&self, rng: &mut impl Rng) -> Option<&Link> {
        self.links.get(self.zipf.as_ref()?.sample(rng))
    }

    /// Returns the number of the next user.
    pub(crate) fn next_user(&self) -> usize {
        self.next_user.fetch_add(1, Ordering::Relaxed)
    }

    /// The base URL of the server after index `target`, in round-robin order.
    pub(crate) fn next_target(&self, target: usize) -> &str {
        &self.targets[(target + 1) % self.targets.len()]
    }

    /// Records that a user has finished. Returns whether it was the last one.
    pub(crate) fn finish_user(&self) -> bool {
        self.finished_users.fetch_add(1, Ordering::Relaxed);
        self.is_finished()
    }

    /// Whether all users have finished. This only happens in `urls`.
    pub(crate) fn is_finished(&self) -> bool {
        self.finished_users.load(Ordering::Relaxed) >= usize::try_from(self.options.users).unwrap_or(usize::MAX)
    }

    /// A URL that was never shortened.
    pub(crate) fn new_url(&self) -> String {
        let number = self.next_url.fetch_add(1, Ordering::Relaxed);
        format!("https://example.com/loadtest/{}/{number}?q={number}#top", self.token)
    }

    /// A URL with an international host and path that was never shortened.
    pub(crate) fn new_international_url(&self) -> String {
        let number = self.next_url.fetch_add(1, Ordering::Relaxed);
        format!("https://bücher.example/straße/{}/{number}", self.token)
    }

    /// This run's alias for `number`. Aliases with odd numbers look like generated codes.
    pub(crate) fn alias(&self, number: u64) -> String {
        if number.is_multiple_of(2) {
            format!("load-{}-{number}", self.token)
        } else {
            short_alias(&self.token, number)
        }
    }

    /// Checks and records the answer to a create request.
    pub(crate) fn note_created(
        &self,
        url: &str,
        alias: Option<&str>,
        kind: LinkKind,
        reply: &Reply,
    ) -> Result<(Link, Outcome), Fault> {
        match reply.status {
            201 => self.counts.lock().add(Count::Created, 1),
            200 => self.counts.lock().add(Count::Reused, 1),
            _ => {}
        }
        let (link, outcome) = answer::created(url, alias, reply)?;
        self.ledger.lock().note(&link.code, url, kind, outcome)?;
        Ok((link, outcome))
    }

    /// Checks and records the answer to a bulk request that shortened `urls` without options.
    pub(crate) fn note_bulk(&self, urls: &[String], form: BulkForm, reply: &Reply) -> Result<Vec<Row>, Fault> {
        let rows = answer::bulk(urls.len(), form, reply)?;
        let mut ledger = self.ledger.lock();
        let mut counts = self.counts.lock();
        for row in &rows {
            counts.add(if row.outcome == Outcome::New { Count::Created } else { Count::Reused }, 1);
        }
        drop(counts);
        for (row, url) in rows.iter().zip(urls) {
            ledger.note(&row.code, url, LinkKind::Plain, row.outcome)?;
        }
        Ok(rows)
    }

    /// Checks and records the answer to following a link.
    pub(crate) fn note_redirect(&self, link: &Link, reply: &Reply) -> Result<(), Fault> {
        if matches!(reply.status, 301 | 302 | 307 | 308) {
            self.counts.lock().add(Count::Followed, 1);
        }
        answer::redirected(link, self.options.redirect_status, reply)
    }

    /// Checks and records the answer to drawing IDs.
    pub(crate) fn note_ids(&self, count: u64, form: IdForm, reply: &Reply) -> Result<(), Fault> {
        let ranges = answer::drawn(count, form, reply)?;
        self.counts.lock().add(Count::Ids, count);
        let mut ids = self.ids.lock();
        for range in ranges {
            let twice = |id| Fault::new(Kind::Duplicate, format!("the ID {id} was issued twice"));
            ids.insert(range.start, range.end).map_err(twice)?;
        }
        Ok(())
    }

    /// Records a request. `took` is the time until the response headers arrived, or `None` without a response.
    pub(crate) fn note_request(&self, took: Option<Duration>) {
        self.requests.fetch_add(1, Ordering::Relaxed);
        self.times.lock().record(took);
    }

    /// Records a failed request, and prints the first few failures of each cause on stderr. `possible_counts` is what
    /// the request may still have added to the servers' metrics.
    pub(crate) fn note_failure(&self, what: &str, fault: &Fault, possible_counts: &[(Count, u64)]) {
        self.failed.fetch_add(1, Ordering::Relaxed);
        if fault.kind == Kind::Duplicate {
            self.duplicates.fetch_add(1, Ordering::Relaxed);
        }
        if fault.may_have_succeeded() {
            let mut counts = self.counts.lock();
            for &(count, n) in possible_counts {
                counts.add_unknown(count, n);
            }
        }
        self.times.lock().record_failure();
        if self.failures.lock().note(what, fault) {
            terminal::warn(&format!("{what}: {fault}"));
        }
    }

    /// The failed requests so far, by their cause.
    pub(crate) fn failures(&self) -> Vec<Failure> {
        self.failures.lock().by_cause()
    }

    /// Marks the beginning of the load.
    pub(crate) fn begin(&self) {
        self.times.lock().begin();
    }

    /// The counts so far.
    pub(crate) fn counts(&self) -> Counts {
        self.counts.lock().clone()
    }

    /// The response times so far.
    pub(crate) fn times(&self) -> Times {
        self.times.lock().clone()
    }

    /// The numbers of requests, of failed ones, and of codes or IDs that were issued twice.
    pub(crate) fn totals(&self) -> (u64, u64, u64) {
        let read = |number: &AtomicU64| number.load(Ordering::Relaxed);
        (read(&self.requests), read(&self.failed), read(&self.duplicates))
    }
}

/// Random letters and digits.
fn token(length: usize) -> String {
    const LETTERS: &[u8] = b"abcdefghijkmnpqrstuvwxyz23456789";
    let mut rng = SmallRng::from_os_rng();
    (0..length).map(|_| char::from(LETTERS[rng.random_range(0..LETTERS.len())])).collect()
}

/// Ten Base62 characters, so that the alias has the form of a code: five from the token and five from the number.
fn short_alias(token: &str, number: u64) -> String {
    // The number is hexadecimal: in Base62, aliases such as `…1` and `…l` would look alike, which the server refuses.
    format!("{}{number:05x}", &token[..5])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_aliases_have_ten_characters_and_tokens_differ() {
        assert_eq!(short_alias("abcdefgh", 1), "abcde00001");
        assert_eq!(short_alias("abcdefgh", 47), "abcde0002f");
        assert_eq!(token(8).len(), 8);
        assert_ne!(token(8), token(8));
    }
}
