//! The thread that requests IDs. It begins with the server that last issued IDs to the client, and goes on round-robin.
//! A refusal is final only when every server has given it.

use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::cluster::{Cluster, random};
use crate::error::Problem;
use crate::http::{Failure, Form};
use crate::shared::Shared;
use crate::slots::Slot;
use crate::stock::Range;

/// One address may lead to several nodes, of which only some refuse. So a refusal is final after this many answers.
const FINAL_REFUSALS: usize = 16;
/// A smaller request may succeed after these refusals. A paused namespace still issues what a node has reserved.
const TOO_FEW_LEFT: [&str; 4] = ["ids-exhausted", "namespace-paused", "period-full", "quota-reached"];
const FIRST_PAUSE: Duration = Duration::from_millis(20);
const LONGEST_PAUSE: Duration = Duration::from_secs(1);

pub(crate) struct Refill {
    cluster: Arc<Cluster>,
    /// When this namespace may ask each server again after a failure.
    due: Vec<Option<Instant>>,
    namespace: String,
    was_refused: bool,
    /// Whether the namespace has ever received ranges.
    has_ranges: bool,
    /// The format to request. It changes to strings once Stint has answered that these IDs can't be reserved.
    form: Form,
}

#[derive(Clone, Default)]
struct Server {
    /// How often in a row this server has refused during the current refill.
    refusals: usize,
    /// This server's last error during the current refill.
    failure: Option<String>,
}

impl Refill {
    pub(crate) fn new(cluster: Arc<Cluster>, namespace: String, form: Form) -> Self {
        let due = vec![None; cluster.urls.len()];
        Self { due, cluster, namespace, was_refused: false, has_ranges: false, form }
    }

    /// Requests `count` IDs, and more for as long as calls wait.
    pub(crate) fn fill(&mut self, shared: &Shared, mut count: u64) {
        while let Some(next) = self.fill_once(shared, count) {
            count = next;
        }
    }

    /// Requests `count` IDs and delivers the answer, unless the client is closed. Returns the next count, if any.
    fn fill_once(&mut self, shared: &Shared, mut count: u64) -> Option<u64> {
        // If the previous refill was refused too, one refusal from each server is enough.
        let needed = if self.was_refused { 1 } else { FINAL_REFUSALS.div_ceil(self.due.len()) };
        // Failures of earlier refills count only while their pause lasts.
        for due in &mut self.due {
            due.take_if(|due| *due <= Instant::now());
        }
        let answer = self.request(shared, &mut count, needed)?;
        self.was_refused = answer.is_err();
        self.has_ranges |= answer.as_ref().is_ok_and(|ranges| !ranges.is_empty());
        shared.deliver(count, answer)
    }

    /// Asks the servers until one issues IDs, or each has refused `needed` times in a row. Lowers `count` if fewer IDs
    /// may be left. Returns the IDs to reserve, or nothing if the client is closed.
    fn request(&mut self, shared: &Shared, count: &mut u64, needed: usize) -> Option<Result<Vec<Range>, Problem>> {
        let cluster = &*self.cluster;
        if let Err(problem) = cluster.http.check_key() {
            return Some(Err(problem));
        }
        let mut servers = vec![Server::default(); self.due.len()];
        let mut pause = FIRST_PAUSE;
        let mut slot = None;
        let mut is_pause_long = false;
        loop {
            slot = Some(wait_for_slot(cluster, shared, &self.due, self.has_ranges, slot)?);
            // Without this, each tenant that was called during an outage would keep a thread. A namespace that has had
            // ranges goes on, so that its reserve is full again after the outage.
            let untried: Vec<_> = (0..servers.len()).filter(|&index| servers[index].failure.is_none()).collect();
            if !self.has_ranges && cluster.is_outage(&untried, is_pause_long) && shared.may_rest() {
                return Some(Ok(Vec::new()));
            }
            let began = Instant::now();
            let calls = (self.form == Form::String).then(|| shared.oldest_calls(*count));
            let asked = calls.as_ref().map_or(*count, |calls| calls.len() as u64);
            if asked == 0 {
                if !shared.has_calls() {
                    return Some(Ok(Vec::new())); // All calls have given up.
                }
                // They are about to, but new ones may come.
                self.due.iter_mut().for_each(|due| *due = Some(began + FIRST_PAUSE).max(*due));
                continue;
            }
            let Some((index, target)) = cluster.choose(&mut self.due, self.has_ranges) else { continue };
            let answer = cluster.http.post(target, &self.namespace, asked, self.form);
            cluster.record(index, self.has_ranges, began, answer.as_ref().err());
            let failure = match answer {
                Ok(ranges) => {
                    let Some(calls) = calls else { return Some(Ok(ranges)) };
                    shared.serve(&calls, &ranges);
                    return Some(Ok(Vec::new()));
                }
                Err(Failure::Refused(Problem { status: 409, kind, .. }))
                    if kind == "ids-not-reservable" && self.form == Form::Ranges =>
                {
                    self.form = Form::String;
                    continue;
                }
                Err(Failure::Refused(Problem { status: 409, kind, .. }))
                    if TOO_FEW_LEFT.contains(&kind.as_str()) && asked > 1 =>
                {
                    *count = asked / 2;
                    shared.economize();
                    continue;
                }
                Err(failure) => failure,
            };
            cluster.disconnect(index);
            self.due[index] = Some(servers[index].note(target.url, &failure, needed, &mut pause));
            is_pause_long = match failure {
                Failure::Temporary { retry_after, .. } => pause.max(retry_after) >= LONGEST_PAUSE,
                Failure::Refused(_) | Failure::NoAnswer(_) => pause >= LONGEST_PAUSE,
            };
            shared.report(servers.iter().filter_map(|server| server.failure.clone()).collect());
            if let Failure::Refused(problem) = failure
                && servers.iter().all(|server| server.refusals >= needed)
            {
                return Some(Err(problem));
            }
        }
    }
}

/// Waits until a server is due, but at most a second, and for a slot. Returns nothing if the client is closed.
fn wait_for_slot<'a>(
    cluster: &'a Cluster,
    shared: &Shared,
    due: &[Option<Instant>],
    has_ranges: bool,
    held: Option<Slot<'a>>,
) -> Option<Slot<'a>> {
    let first = *due.iter().min()?;
    // A slot lasts for one round of the servers, so that a failover doesn't queue again.
    let held = held.filter(|slot| first <= Some(Instant::now()) && slot.uses <= due.len());
    shared.pause(first.min(Some(Instant::now() + LONGEST_PAUSE)))?;
    let mut slot = held.unwrap_or_else(|| cluster.slots.acquire(has_ranges));
    slot.uses += 1;
    shared.pause(None).map(|()| slot)
}

impl Server {
    /// Records a failure, and returns when to retry, with exponential backoff and jitter.
    fn note(&mut self, url: &str, failure: &Failure, needed: usize, pause: &mut Duration) -> Instant {
        self.failure = Some(format!("{url} {failure}"));
        self.refusals = match failure {
            Failure::Refused(_) => self.refusals + 1,
            // A 429 doesn't reset the count, because Stint may rate-limit an API key that it has often refused.
            Failure::Temporary { problem: Problem { status: 429, .. }, .. } => self.refusals,
            Failure::Temporary { .. } | Failure::NoAnswer(_) => 0,
        };
        let at_least = match failure {
            Failure::Refused(_) if self.refusals <= needed => return Instant::now(),
            Failure::Temporary { retry_after, .. } => *retry_after,
            Failure::Refused(_) | Failure::NoAnswer(_) => Duration::ZERO,
        };
        let jittered = *pause * (50 + u32::from(random().to_le_bytes()[0]) % 51) / 100;
        *pause = (*pause * 2).min(LONGEST_PAUSE);
        Instant::now() + jittered.max(at_least)
    }
}
