//! `MULTI` and `EXEC`.
//!
//! Redis runs no other command during a transaction, so its increments of one key get consecutive numbers. A program
//! may rely on this, and use the numbers in between. So these increments share one draw of consecutive IDs.

use std::collections::HashMap;
use std::{iter, mem};

use futures_util::future::join_all;
use metrics::Counter;
use stint_idgen::allocator::NamespaceName;
use stint_model::access::identity::Identity;
use stint_model::ids::redis_key::namespace_of;
use stint_service::ids::issue::{IssueError, IssueIds, MAX_COUNT_IN_RANGES};
use tokio::sync::{Semaphore, SemaphorePermit};

use super::answer::Answer;
use super::command::{Command, OnKeys};
use super::pipeline::NAMESPACES_AT_ONCE;
use super::request::{Request, parse};
use crate::problem::{Problem, ProblemKind};

/// How many commands a transaction can have, and how many bytes.
const MAX_COMMANDS: usize = 10_000;
const MAX_BYTES: usize = 1 << 20;
/// The bytes that a transaction may queue without a permit, so that large transactions can't starve small ones.
const OWN_BYTES: usize = 16 << 10;
/// The node's memory budget for what transactions queue beyond [`OWN_BYTES`].
const SHARED_BYTES: usize = 32 << 20;

/// The memory that large transactions share.
#[derive(Debug)]
pub struct TransactionMemory {
    bytes: Semaphore,
    refused: Counter,
}

impl TransactionMemory {
    /// `refused` counts the transactions for which no memory is left.
    pub fn new(refused: Counter) -> Self {
        Self { bytes: Semaphore::new(SHARED_BYTES), refused }
    }
}

/// The commands since `MULTI`.
#[derive(Default)]
pub(super) struct Transaction<'a> {
    /// The raw bytes of the queued commands.
    commands: Vec<u8>,
    count: usize,
    shared: Option<SemaphorePermit<'a>>,
    has_failed: bool,
}

/// A transaction that is running after `EXEC`. Its replies are streamed, so they are never all in memory.
pub(super) struct Execution<'a> {
    transaction: Transaction<'a>,
    /// The byte offset of the next command to run.
    done: usize,
    draws: Draws,
}

/// The IDs of a transaction, by namespace.
pub(super) struct Draws {
    by_namespace: HashMap<NamespaceName, Draw>,
    has_begun: bool,
}

enum Draw {
    /// Nothing is drawn yet. The transaction needs this many IDs of the namespace in total.
    Wanted(u64),
    /// The first ID that no increment has received yet.
    Drawn(u64),
    /// The namespace has no consecutive IDs, so each increment draws its own.
    Separate,
    Failed(Box<Problem>),
}

impl<'a> Transaction<'a> {
    /// Queues a command for `EXEC`. Fails with an error reply if a limit on size or memory is reached.
    pub(super) fn queue(&mut self, command: &[u8], memory: &'a TransactionMemory) -> Result<(), Answer> {
        if self.has_failed {
            return Ok(());
        }
        let bytes = self.commands.len() + command.len();
        if self.count == MAX_COMMANDS || bytes > MAX_BYTES {
            let reason = format!("a transaction can have at most {MAX_COMMANDS} commands and {MAX_BYTES} bytes");
            return Err(Answer::error("ERR", reason));
        }
        if bytes > OWN_BYTES {
            let permit = u32::try_from(command.len()).ok().and_then(|more| memory.bytes.try_acquire_many(more).ok());
            let busy = || Answer::error("LOADING", "overloaded: too many large transactions are open; try again");
            let permit = permit.ok_or_else(busy).inspect_err(|_| memory.refused.increment(1))?;
            match &mut self.shared {
                Some(shared) => shared.merge(permit),
                None => self.shared = Some(permit),
            }
        }
        self.commands.extend_from_slice(command);
        self.count += 1;
        Ok(())
    }

    /// Aborts the transaction: queued and later commands are discarded, and `EXEC` fails.
    pub(super) fn fail(&mut self) {
        *self = Self { has_failed: true, ..Self::default() };
    }

    /// The answer to `EXEC`, and the commands whose answers must follow it.
    pub(super) fn execute(self) -> (Answer, Option<Execution<'a>>) {
        if self.has_failed {
            return (Answer::error("EXECABORT", "Transaction discarded because of previous errors."), None);
        }
        let draws = Draws::of(&self.commands);
        (Answer::Array(self.count), Some(Execution { transaction: self, done: 0, draws }))
    }
}

impl Execution<'_> {
    /// The next command to run, and where it gets its IDs.
    pub(super) fn advance(&mut self) -> Option<(Request<'_>, &mut Draws)> {
        let request = parse(&self.transaction.commands[self.done..]).ok()??;
        self.done += request.bytes.len();
        Some((request, &mut self.draws))
    }

    pub(super) const fn is_done(&self) -> bool {
        self.done == self.transaction.commands.len()
    }
}

impl Draws {
    fn of(mut commands: &[u8]) -> Self {
        let requests = iter::from_fn(|| {
            let request = parse(commands).ok()??;
            commands = &commands[request.bytes.len()..];
            Some(request)
        });
        let mut draws = HashMap::new();
        for request in requests {
            if let [name, arguments @ ..] = &request.words[..]
                && let Ok(Command::OnKeys(OnKeys::Increment(increment))) = Command::read(name, arguments)
                && let Ok(namespace) = namespace_of(increment.key, String::new())
                && let Draw::Wanted(sum) = draws.entry(namespace).or_insert(Draw::Wanted(0))
            {
                *sum += increment.count;
            }
        }
        Self { by_namespace: draws, has_begun: false }
    }

    /// Gives one of the transaction's increments its `count` IDs, and returns the last one.
    pub(super) async fn take(
        &mut self,
        ids: &IssueIds,
        sender: &Identity,
        namespace: &NamespaceName,
        count: u64,
    ) -> Result<u64, Problem> {
        if !mem::replace(&mut self.has_begun, true) {
            // Ordered namespaces need a Raft commit for each request. Fetch their IDs concurrently, so they share one.
            let mut ordered: Vec<_> =
                self.by_namespace.iter_mut().filter(|(name, _)| ids.stride_if_ordered(name).is_some()).collect();
            for some in ordered.chunks_mut(NAMESPACES_AT_ONCE) {
                join_all(some.iter_mut().map(|(name, draw)| draw.fill(ids, sender, name))).await;
            }
        }
        let mut separate = Draw::Separate;
        let draw = self.by_namespace.get_mut(namespace).unwrap_or(&mut separate);
        draw.fill(ids, sender, namespace).await;
        match draw {
            Draw::Drawn(next) => {
                *next += count;
                Ok(*next - 1)
            }
            Draw::Failed(problem) => Err(Problem::clone(problem)),
            Draw::Wanted(_) | Draw::Separate => Ok(ids.increment(sender, namespace, count).await?),
        }
    }
}

impl Draw {
    /// Draws all IDs that the transaction needs from this namespace. Later calls do nothing.
    async fn fill(&mut self, ids: &IssueIds, sender: &Identity, namespace: &NamespaceName) {
        let Self::Wanted(sum) = *self else { return };
        *self = match ids.increment(sender, namespace, sum).await {
            Ok(last) => Self::Drawn(last - (sum - 1)),
            Err(IssueError::NotConsecutive(_)) => Self::Separate,
            Err(IssueError::BadCount { .. }) => {
                let reason = format!("a transaction can take at most {MAX_COUNT_IN_RANGES} IDs of a namespace");
                Self::Failed(Box::new(Problem::new(ProblemKind::InvalidField, reason)))
            }
            Err(error) => Self::Failed(Box::new(error.into())),
        };
    }
}
