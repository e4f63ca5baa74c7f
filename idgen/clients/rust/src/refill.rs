//! The thread that requests IDs. It asks the servers round-robin until a server issues IDs, and then stays with that
//! server. A refusal is final only when every server has given it.

use std::hash::{BuildHasher as _, RandomState};
use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::error::Problem;
use crate::http::{Failure, Form, Http};
use crate::shared::Shared;
use crate::stock::Range;

/// One address may lead to several nodes, of which only some refuse. So a refusal is final after this many answers.
const FINAL_REFUSALS: usize = 16;
/// A smaller request may succeed after these refusals. A paused namespace still issues what a node has reserved.
const TOO_FEW_LEFT: [&str; 4] = ["ids-exhausted", "namespace-paused", "period-full", "quota-reached"];
const FIRST_PAUSE: Duration = Duration::from_millis(20);
const LONGEST_PAUSE: Duration = Duration::from_secs(1);

pub(crate) struct Refill {
    /// The servers, shuffled to spread the load of many clients. Never empty.
    servers: Vec<Server>,
    http: Arc<Http>,
    namespace: String,
    was_refused: bool,
    /// The format to request. It changes to strings once Stint has answered that these IDs can't be reserved.
    form: Form,
}

#[derive(Default)]
struct Server {
    url: String,
    /// When to retry this server after a failure.
    due: Option<Instant>,
    /// How often in a row this server has refused during the current refill.
    refusals: usize,
    /// This server's last error during the current refill.
    failure: Option<String>,
}

impl Refill {
    pub(crate) fn new(mut urls: Vec<String>, http: Arc<Http>, namespace: String) -> Self {
        urls.sort_by_cached_key(|_| random());
        let servers = urls.into_iter().map(|url| Server { url, ..Server::default() }).collect();
        Self { servers, http, namespace, was_refused: false, form: Form::Ranges }
    }

    /// Requests `count` IDs and delivers the answer, unless the client is closed.
    pub(crate) fn fill(&mut self, shared: &Shared, mut count: u64) {
        // If the previous refill was refused too, one refusal from each server is enough.
        let needed = if self.was_refused { 1 } else { FINAL_REFUSALS.div_ceil(self.servers.len()) };
        let Some(answer) = self.request(shared, &mut count, needed) else { return };
        self.was_refused = answer.is_err();
        shared.deliver(count, answer);
    }

    /// Asks the servers until one issues IDs, or each has refused `needed` times in a row. Lowers `count` if fewer IDs
    /// may be left. Returns the IDs to reserve, or nothing if the client is closed.
    fn request(&mut self, shared: &Shared, count: &mut u64, needed: usize) -> Option<Result<Vec<Range>, Problem>> {
        if let Err(problem) = self.http.check_key() {
            return Some(Err(problem));
        }
        for server in &mut self.servers {
            (server.refusals, server.failure) = (0, None);
        }
        let mut pause = FIRST_PAUSE;
        loop {
            let server = self.servers.iter_mut().min_by_key(|server| server.due)?;
            shared.pause(server.due)?;
            let calls = (self.form == Form::String).then(|| shared.oldest_calls(*count));
            let asked = calls.as_ref().map_or(*count, |calls| calls.len() as u64);
            if asked == 0 {
                return Some(Ok(Vec::new())); // All calls have given up.
            }
            let failure = match self.http.post(&server.url, &self.namespace, asked, self.form) {
                Ok(ranges) => {
                    server.due = None;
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
                    continue;
                }
                Err(failure) => failure,
            };
            server.note(&failure, needed, &mut pause);
            if let Failure::Refused(problem) = failure
                && self.servers.iter().all(|server| server.refusals >= needed)
            {
                return Some(Err(problem));
            }
            shared.report(self.servers.iter().filter_map(|server| server.failure.clone()).collect());
        }
    }
}

impl Server {
    /// Records a failure, and schedules the retry with exponential backoff and jitter.
    fn note(&mut self, failure: &Failure, needed: usize, pause: &mut Duration) {
        self.failure = Some(format!("{} {failure}", self.url));
        self.refusals = match failure {
            Failure::Refused(_) => self.refusals + 1,
            // A 429 doesn't reset the count, because Stint may rate-limit an API key that it has often refused.
            Failure::Temporary { problem: Problem { status: 429, .. }, .. } => self.refusals,
            Failure::Temporary { .. } | Failure::NoAnswer(_) => 0,
        };
        let at_least = match failure {
            Failure::Refused(_) if self.refusals <= needed => {
                self.due = Some(Instant::now());
                return;
            }
            Failure::Temporary { retry_after, .. } => *retry_after,
            Failure::Refused(_) | Failure::NoAnswer(_) => Duration::ZERO,
        };
        let jittered = *pause * (50 + u32::from(random().to_le_bytes()[0]) % 51) / 100;
        self.due = Some(Instant::now() + jittered.max(at_least));
        *pause = (*pause * 2).min(LONGEST_PAUSE);
    }
}

/// A random number from the hash keys of a new `RandomState`, which is random enough to spread load.
fn random() -> u64 {
    RandomState::new().hash_one(())
}
