//! Gets the IDs of ordered namespaces, for which every request must ask the allocators.
//!
//! One call for each request would be slow, so requests wait in a queue. A task sends all waiting requests in one call,
//! with one command for each namespace. For example, requests for 1, 5 and 1 IDs of `orders` become one command for 7,
//! and the range in the reply is cut into three. A request that must wait or ask again does so outside of its batch, so
//! it delays no other.
//!
//! **Invariant: if request A was answered before request B began, on any node, A's IDs are lower than B's.** This holds
//! because a command is sent only after all of its requests have arrived, and takes counters above all counters taken
//! before. For the same reason, the node never takes spare IDs for later requests: by the time they were issued,
//! another node could have issued higher ones.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use stint_idgen::IdRange;
use stint_idgen::allocator::{Refusal, Reply};
use stint_model::ids::ports::id_source::IdError;
use stint_model::ports::coordination::CoordinationError;
use stint_model::ports::spawn::Spawn;
use stint_tasks::batch::{Batcher, Pace};

use super::direct::DirectIds;

/// How long a batch may wait for more requests before it is sent. Each batch costs a call to all allocators.
const LONGEST_PAUSE: Duration = Duration::from_millis(2);

/// The queues of a node's requests.
#[derive(Debug)]
pub(super) struct OrderedIds {
    usual: Batcher<Request, Outcome>,
    /// A call for compact namespaces isn't repeated while the allocators are only slow. The others mustn't wait for it.
    compact: Batcher<Request, Outcome>,
}

#[derive(Clone, Debug)]
struct Request {
    source: Arc<DirectIds>,
    count: u64,
    /// Whether it needs a command of its own.
    is_alone: bool,
}

/// A request's part of the reply. `None` if a shared command was for more IDs than the namespace or its quota has left.
type Outcome = Result<Option<Reply>, IdError>;

impl OrderedIds {
    /// Starts the tasks that send the calls.
    pub(super) fn start(spawn: &dyn Spawn) -> Self {
        let start_queue = |name| {
            let work = async |requests: Vec<Request>| Ok(send(&requests).await);
            let pace = Pace { longest_pause: LONGEST_PAUSE, ..Pace::default() };
            let (queue, worker) = Batcher::paced(spawn.stopping(), pace, work);
            spawn.spawn(name, Box::pin(worker));
            queue
        };
        Self { usual: start_queue("ordered IDs"), compact: start_queue("compact IDs") }
    }

    /// Takes exactly `count` consecutive counters of the namespace of `source`.
    pub(super) async fn take(&self, source: &Arc<DirectIds>, count: u64) -> Result<IdRange, IdError> {
        let queue = if source.is_compact() { &self.compact } else { &self.usual };
        let mut is_alone = false;
        loop {
            let outcome = queue.submit_when_free(Request { source: Arc::clone(source), count, is_alone }).await;
            let outcome = outcome.map_err(CoordinationError::unavailable)?;
            let Some(reply) = outcome? else {
                // A command takes all of its IDs or none. With 3 IDs left, requests for 1 and for 5 are refused
                // together, although the first could be served. So each now asks with a command of its own.
                is_alone = true;
                continue;
            };
            if let Some(range) = source.range_in(reply).await? {
                return Ok(range);
            }
        }
    }
}

/// Sends a batch. Returns the outcomes in the order of the requests.
async fn send(requests: &[Request]) -> Vec<Outcome> {
    let context = &requests[0].source.context;
    let waited = context.options.patience;
    if !context.breaker.admits(waited) {
        return requests.iter().map(|_| Err(IdError::Stalled { waited })).collect();
    }
    let groups = group(requests);
    let counts = |group: &[usize]| group.iter().map(|&at| requests[at].count).collect::<Vec<_>>();
    let command_of = |group: &[usize]| {
        let source = &requests[group[0]].source;
        source.command(counts(group).iter().sum())
    };
    let commands = groups.iter().map(|group| command_of(group)).collect();
    let answers = context.allocator.submit_all(commands).await;
    if answers.iter().any(Result::is_ok) {
        context.breaker.reset();
    } else {
        context.breaker.trip();
    }
    let mut outcomes: Vec<_> = requests.iter().map(|_| Ok(None)).collect();
    for (group, answer) in groups.iter().zip(answers) {
        for (&at, outcome) in group.iter().zip(share(answer, &counts(group))) {
            outcomes[at] = outcome;
        }
    }
    outcomes
}

/// The indexes of the requests that share each command.
fn group(requests: &[Request]) -> Vec<Vec<usize>> {
    let mut groups: Vec<Vec<usize>> = Vec::new();
    let mut group_of_source = HashMap::new();
    for (at, request) in requests.iter().enumerate() {
        let new_group = groups.len();
        let source = Arc::as_ptr(&request.source);
        let group = if request.is_alone { new_group } else { *group_of_source.entry(source).or_insert(new_group) };
        match groups.get_mut(group) {
            Some(group) => group.push(at),
            None => groups.push(vec![at]),
        }
    }
    groups
}

/// Divides the answer to one command among the requests for these numbers of IDs.
fn share(answer: Result<Reply, CoordinationError>, counts: &[u64]) -> Vec<Outcome> {
    match answer {
        Ok(Reply::Taken(all)) => {
            let mut end = all.start();
            let cut = |count: &u64| {
                end += count;
                Ok(Some(Reply::Taken(IdRange::new(end - count, end).expect("a request is for at least one ID"))))
            };
            counts.iter().map(cut).collect()
        }
        Ok(Reply::Refused(refusal)) if counts.len() > 1 && may_depend_on_count(&refusal) => {
            counts.iter().map(|_| Ok(None)).collect()
        }
        Ok(reply) => counts.iter().map(|_| Ok(Some(reply.clone()))).collect(),
        Err(error) => error.repeated().take(counts.len()).map(|error| Err(error.into())).collect(),
    }
}

/// Whether a request for fewer IDs might have succeeded.
const fn may_depend_on_count(refusal: &Refusal) -> bool {
    !matches!(refusal, Refusal::OtherPeriod { .. } | Refusal::Paused(_) | Refusal::Retired(_))
}
