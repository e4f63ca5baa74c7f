//! Batches the `INCR` commands of a Redis pipeline into one call to the allocators.
//!
//! In an ordered namespace (whose IDs rise across nodes), an increment also fetches the IDs for the increments that are
//! already in the input buffer. The order still holds: the client has already sent these commands, so their IDs are
//! above all IDs that were issued before it sent them.

use std::collections::{HashMap, VecDeque};

use futures_util::future::join_all;
use stint_idgen::allocator::NamespaceName;
use stint_model::access::identity::Identity;
use stint_model::ids::redis_key::namespace_of;
use stint_service::ids::issue::IssueIds;

use super::command::{Command, Form, OnKeys};
use super::request::{Request, parse};
use crate::problem::Problem;

/// The maximum number of ordered namespaces from which one connection draws concurrently.
pub(super) const NAMESPACES_AT_ONCE: usize = 64;

/// The result of an increment: the highest ID that it received, or its error.
pub(super) type Drawn = Result<u64, Box<Problem>>;

/// The increments of one namespace.
struct Increments {
    /// The distance between the namespace's IDs. `None` unless it is known to be ordered (its IDs rise across nodes).
    stride: Option<u64>,
    /// For each increment: its index in the pipeline, and how many IDs it asks for.
    counts: Vec<(usize, u64)>,
}

/// Draws IDs in one batch for the `first` increment and the buffered commands `following` it. Stops at a command that
/// may change the connection's state, such as `AUTH`. Returns an item per command, where `None` means that the command
/// wasn't batched and must run normally.
pub(super) async fn draw_ahead(
    ids: &IssueIds,
    sender: &Identity,
    first: (NamespaceName, u64),
    mut following: &[u8],
) -> VecDeque<Option<Drawn>> {
    let mut by_namespace = HashMap::<NamespaceName, Increments>::new();
    let mut results = VecDeque::new();
    let (mut next, mut times) = (Next::Increment(first.0, first.1), 1);
    while !matches!(next, Next::End) && by_namespace.len() < NAMESPACES_AT_ONCE {
        if let Next::Increment(namespace, count) = next {
            let new =
                |namespace: &NamespaceName| Increments { stride: ids.stride_if_ordered(namespace), counts: Vec::new() };
            let increments = by_namespace.entry(namespace).or_insert_with_key(new);
            // An `INCRBY` of several IDs must fail if the IDs aren't consecutive (`stride` above 1), so don't batch it.
            if increments.stride.is_some_and(|stride| count == 1 || stride == 1 && count > 0) {
                increments.counts.extend((results.len()..).take(times).map(|place| (place, count)));
            }
        }
        results.resize(results.len() + times, None);
        let Ok(Some(request)) = parse(following) else { break };
        (next, times) = (Next::of(&request), request.repetitions(following, usize::MAX));
        following = &following[times * request.bytes.len()..];
    }
    by_namespace.retain(|_, increments| !increments.counts.is_empty());
    let draws = join_all(by_namespace.iter().map(|(namespace, it)| draw(ids, sender, namespace, &it.counts)));
    for (place, drawn) in draws.await.into_iter().flatten() {
        results[place] = Some(drawn);
    }
    results
}

/// Draws the IDs for all `counts` at once, and splits them between the increments. If the total is refused, returns an
/// empty list so that the increments run singly: the remaining quota may still cover the first of them.
async fn draw(
    ids: &IssueIds,
    sender: &Identity,
    namespace: &NamespaceName,
    counts: &[(usize, u64)],
) -> Vec<(usize, Drawn)> {
    let sum = counts.iter().map(|(_, count)| *count).fold(0, u64::saturating_add);
    match ids.issue(sender, namespace, sum, false).await.map_err(Problem::from).as_deref() {
        Ok([run]) => {
            let mut taken = 0;
            let last_id = |&(place, count): &(usize, u64)| {
                taken += count;
                (place, Ok(run.first() + (taken - 1) * run.step()))
            };
            counts.iter().map(last_id).collect()
        }
        Err(problem) if problem.kind().status() == 503 => {
            counts.iter().map(|(place, _)| (*place, Err(Box::new(problem.clone())))).collect()
        }
        _ => Vec::new(),
    }
}

/// The next command of a pipeline.
enum Next {
    Increment(NamespaceName, u64),
    /// A command such as `PING`, which changes nothing.
    Harmless,
    End,
}

impl Next {
    fn of(request: &Request<'_>) -> Self {
        let [name, arguments @ ..] = &request.words[..] else { return Self::End };
        match Command::read(name, arguments) {
            Ok(Command::OnKeys(OnKeys::Increment(increment))) if increment.form != Form::NumberIfExists => {
                namespace_of(increment.key, String::new())
                    .map_or(Self::Harmless, |name| Self::Increment(name, increment.count))
            }
            Ok(Command::Answered(_) | Command::OnKeys(OnKeys::Exists(_) | OnKeys::SetIfAbsent(_))) => Self::Harmless,
            _ => Self::End,
        }
    }
}
