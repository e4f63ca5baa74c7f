//! What all users of a run share: the targets, the pace, the response times and the failures.

mod disturbances;
mod failures;
mod in_flight;
mod machine;
mod records;
mod tally;
mod times;
mod unfollowed;

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use jiff::Timestamp;
use parking_lot::Mutex;
use tokio::sync::{Barrier, Semaphore};
use tokio::time::Instant;

pub(crate) use self::disturbances::Disturbance;
pub use self::failures::Failure;
pub(crate) use self::failures::Failures;
use self::in_flight::InFlight;
pub(crate) use self::in_flight::Sending;
pub(crate) use self::machine::LoadMachine;
pub(crate) use self::records::Records;
pub(crate) use self::tally::{Endings, Tally};
pub(crate) use self::times::Times;
use self::unfollowed::Unfollowed;
use crate::cli::{Options, ScenarioName};
use crate::connections::{Clients, UserConnections};
use crate::interruption::Interruption;
use crate::pace::{Pace, Pacer};
use crate::targets::Target;
use crate::terminal;
use crate::verify::aliases::AliasRequests;
use crate::verify::answer::{self, Link, Row};
use crate::verify::counts::{Count, Counts};
use crate::verify::fault::{Fault, Kind};
use crate::verify::ids::IdRun;
use crate::verify::ledger::{LinkKind, Outcome};
use crate::wire::{Api, BulkForm, Operation, Reply};

/// The most concurrent bulk requests to one target. A node handles no more than this, and refuses others as
/// `overloaded`.
const BULK_AT_A_TIME: usize = 4;

/// How many requests compete for one alias, at most.
const MAX_REQUESTS_PER_ALIAS: u32 = 8;

/// An answer that takes longer is late, unless `--p95` or `--p99` allow more.
const LATE: Duration = Duration::from_millis(100);

/// What a run is told to do.
#[derive(Clone, Debug)]
pub(crate) struct Plan {
    pub(crate) scenario: ScenarioName,
    pub(crate) options: Options,
    pub(crate) clients: Clients,
    /// Creates the requests. Its own client sends only those before and after the load.
    pub(crate) api: Api,
    pub(crate) targets: Vec<Target>,
    /// The URLs of the scenario `urls`.
    pub(crate) lines: Vec<String>,
    pub(crate) interruption: Interruption,
}

/// What all users of a run share.
#[derive(Debug)]
pub(crate) struct Run {
    pub(crate) plan: Plan,
    pub(crate) pacer: Pacer,
    pub(crate) records: Arc<Records>,
    pub(crate) unfollowed: Unfollowed,
    pub(crate) in_flight: InFlight,
    /// The index of the next URL in the plan's `lines` to shorten.
    pub(crate) next_line: AtomicUsize,
    /// The requests for each alias.
    pub(crate) aliases: Mutex<AliasRequests>,
    /// The connections that no user has taken yet.
    pub(crate) connections: Mutex<Vec<UserConnections>>,
    /// Lets all users begin at the same time.
    pub(crate) start: Barrier,
    /// Lets all users of a schedule end at the same time.
    pub(crate) end: Barrier,
    /// Limits the concurrent bulk requests to each target.
    pub(crate) bulk_slots: Vec<Semaphore>,
    pub(crate) times: Mutex<Times>,
    pub(crate) failures: Mutex<Failures>,
    counts: Mutex<Counts>,
    began_at: OnceLock<Timestamp>,
    /// A part of every alias, so that different runs don't conflict.
    token: String,
    next_user: AtomicUsize,
    finished_users: AtomicUsize,
}

impl Run {
    /// A run that has not begun.
    pub(crate) fn new(plan: Plan, pace: Pace, records: Arc<Records>) -> Self {
        let Plan { options, targets, .. } = &plan;
        let duration = (plan.scenario != ScenarioName::Urls).then_some(options.duration);
        let late = options.p95.max(options.p99).map_or(LATE, |limit| limit.max(LATE));
        let users = usize::try_from(options.users()).unwrap_or(usize::MAX);
        Self {
            pacer: Pacer::new(pace, duration, targets.len(), plan.interruption.clone()),
            records,
            unfollowed: Unfollowed::new(targets.len()),
            in_flight: InFlight::new(options.users()),
            next_line: AtomicUsize::new(0),
            aliases: Mutex::new(AliasRequests::new(options.users().min(MAX_REQUESTS_PER_ALIAS).into())),
            connections: Mutex::default(),
            start: Barrier::new(users),
            end: Barrier::new(users),
            bulk_slots: targets.iter().map(|_| Semaphore::new(BULK_AT_A_TIME)).collect(),
            times: Mutex::new(Times::new(options.duration, targets.len(), late)),
            failures: Mutex::default(),
            counts: Mutex::default(),
            began_at: OnceLock::new(),
            token: records::token(),
            next_user: AtomicUsize::new(0),
            finished_users: AtomicUsize::new(0),
            plan,
        }
    }

    /// The name of this run's reports.
    pub(crate) fn name(&self) -> String {
        report_name(self.plan.scenario, self.pacer.pace, &self.plan.options)
    }

    /// Returns the number of the next user.
    pub(crate) fn next_user(&self) -> usize {
        self.next_user.fetch_add(1, Ordering::Relaxed)
    }

    /// The base URL of the target with this index.
    pub(crate) fn base(&self, target: usize) -> &str {
        &self.plan.targets[target].base
    }

    /// The index of the target after `target`, in round-robin order.
    pub(crate) fn next_target(&self, target: usize) -> usize {
        (target + 1) % self.plan.targets.len()
    }

    /// Records that a user of `urls` has run out of lines. Returns whether it was the last one.
    pub(crate) fn finish_user(&self) -> bool {
        let finished = self.finished_users.fetch_add(1, Ordering::Relaxed) + 1;
        finished >= usize::try_from(self.plan.options.users()).unwrap_or(usize::MAX)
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
        self.records.ledger.lock().note(&link.code, url, kind, outcome)?;
        Ok((link, outcome))
    }

    /// Checks and records the answer to a bulk request that shortened `urls` without options. A row that was refused
    /// doesn't hide a wrong one.
    pub(crate) fn note_bulk(&self, urls: &[String], form: BulkForm, reply: &Reply) -> Result<Vec<Row>, Fault> {
        let answers = answer::bulk(urls.len(), form, reply)?;
        let (mut rows, mut faults) = (Vec::new(), Vec::new());
        let mut ledger = self.records.ledger.lock();
        let mut counts = self.counts.lock();
        for (answer, url) in answers.into_iter().zip(urls) {
            match answer {
                Ok(row) => {
                    counts.add(if row.outcome == Outcome::New { Count::Created } else { Count::Reused }, 1);
                    faults.extend(ledger.note(&row.code, url, LinkKind::Plain, row.outcome).err());
                    rows.push(row);
                }
                Err(fault) => faults.push(fault),
            }
        }
        Fault::worst(faults).map(|()| rows)
    }

    /// Records that a link is about to be followed, so that `--clean-up` resets its statistics.
    pub(crate) fn note_following(&self, link: &Link) {
        if self.plan.options.clean_up {
            self.records.ledger.lock().note_followed(&link.code);
        }
    }

    /// Checks and records the answer to following a link.
    pub(crate) fn note_redirect(&self, link: &Link, reply: &Reply) -> Result<(), Fault> {
        if matches!(reply.status, 301 | 302 | 307 | 308) {
            self.counts.lock().add(Count::Followed, 1);
        }
        answer::redirected(link, self.plan.options.redirect_status, reply)
    }

    /// Checks and records the IDs of one answer. `floor` was read from the records before the request was sent.
    pub(crate) fn note_ids(&self, runs: &[IdRun], floor: u64) -> Result<(), Fault> {
        self.counts.lock().add(Count::Ids, runs.iter().map(|run| run.count).sum());
        self.records.ids.note(runs, floor)
    }

    /// Records a failed request, and prints the first few failures of each cause on stderr. `possible_counts` is what
    /// the request may still have added to the servers' metrics.
    pub(crate) fn note_failure(&self, what: &str, fault: &Fault, possible_counts: &[(Count, u64)]) {
        if fault.may_have_succeeded() {
            let mut counts = self.counts.lock();
            for &(count, n) in possible_counts {
                counts.add_unknown(count, n);
                if count == Count::Created {
                    self.records.unconfirmed_links.fetch_add(n, Ordering::Relaxed);
                }
            }
        }
        if self.failures.lock().note(what, fault) {
            terminal::warn(&format!("{what}: {fault}"));
        }
    }

    /// Records the times of the request that `user` was waiting for. `service` is its time from sending.
    pub(crate) fn note_end(&self, user: usize, service: Duration, is_correct: bool) {
        if let Some(sending) = self.in_flight.take(user) {
            self.times.lock().record(&sending.sample(self.pacer.began(), service, is_correct));
        }
    }

    /// After the load, records the requests that have no answer because of an interruption, and those of a schedule that
    /// were due before `end` and never sent.
    pub(crate) fn note_unfinished(&self, end: Instant) {
        let fault = Fault::new(Kind::NoAnswer, "the run was interrupted before the server answered");
        for sending in self.in_flight.take_all() {
            let what = format!("{} {}", sending.operation.name().0, self.plan.targets[sending.target].name);
            let links = match sending.operation {
                Operation::Create | Operation::Alias => 1,
                Operation::Bulk => self.plan.options.bulk_rows.into(),
                Operation::Follow | Operation::Ids | Operation::Increment => 0,
            };
            self.note_failure(&what, &fault, &[(Count::Created, links)]);
            self.times.lock().record(&sending.sample(self.pacer.began(), sending.sent.elapsed(), false));
        }
        let mut times = self.times.lock();
        for unsent in self.pacer.unsent(end) {
            times.record_unsent(unsent.target, unsent.due - self.pacer.began(), end - unsent.due, unsent.count);
        }
    }

    /// The time on the clock when the load began. The first call begins it.
    pub(crate) fn begin(&self) -> Timestamp {
        self.pacer.began();
        *self.began_at.get_or_init(Timestamp::now)
    }

    /// The counts so far.
    pub(crate) fn counts(&self) -> Counts {
        self.counts.lock().clone()
    }
}

/// The name of a run's reports: the scenario, and for a step of `--steady 500,1000` also its rate.
pub(crate) fn report_name(scenario: ScenarioName, pace: Pace, options: &Options) -> String {
    match pace {
        Pace::Steady(rate) if options.steady.len() > 1 => format!("{}-{rate}", scenario.as_str()),
        _ => scenario.as_str().to_owned(),
    }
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
        assert_eq!(records::token().len(), 8);
        assert_ne!(records::token(), records::token());
    }
}
