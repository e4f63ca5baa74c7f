//! Callers that keep witness tokens, as the clients do. They outlive every process, and ask any node.
//!
//! Their tokens must never make the group recover without a loss (`invariants::no_false_alarm`). And at the end of some
//! runs, all machines are rolled back and only a caller knows better: it must get no ID twice.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use http::HeaderMap;
use parking_lot::Mutex;
use stint_model::ports::coordination::{CoordinationError, WITNESS, Witnesses};

use crate::random::Random;

/// The check of the last phase, as a violation names it.
pub(crate) const NAME: &str = "a_witness_gets_no_id_twice";
/// The label under which the history records that the caller of the last phase got IDs.
pub(crate) const WITNESSED: &str = "witnessed";

#[derive(Default)]
pub(crate) struct Callers {
    /// The tokens of each caller. The last caller stays away for long.
    tokens: [Mutex<Vec<String>>; 3],
    /// Set in the last phase, in which only the first caller draws.
    pub(crate) is_alone: AtomicBool,
    /// One past the highest ordered ID that it has got then.
    pub(crate) end: AtomicU64,
}

impl Callers {
    pub(crate) fn pick(random: &mut Random) -> usize {
        if random.chance(3) { 2 } else { usize::from(random.chance(50)) }
    }

    /// Sends a request with the caller's tokens, and replaces them by those of the answer.
    pub(crate) async fn call<T>(
        &self,
        caller: usize,
        witnesses: &(dyn Witnesses + 'static),
        issuing: impl Future<Output = Option<T>>,
    ) -> Option<T> {
        let sent = self.tokens[caller].lock().clone();
        let presented = witnesses.examine(&HeaderMap::from_iter([(WITNESS, sent.join(",").try_into().ok()?)]));
        let issuing = async { issuing.await.ok_or_else(|| CoordinationError::unavailable("no IDs")) };
        let (issued, answer) = witnesses.around(presented, "caller", issuing).await.ok()?;
        if let Some(answer) = answer {
            let mut tokens = self.tokens[caller].lock();
            tokens.retain(|token| !sent.contains(token));
            tokens.extend(answer.to_str().ok()?.split(',').map(str::to_owned));
        }
        Some(issued)
    }

    pub(crate) fn is_alone(&self) -> bool {
        self.is_alone.load(Ordering::Relaxed)
    }
}
