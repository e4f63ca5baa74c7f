//! Sends a call to one member after the other, and decides how long to wait for each.
//!
//! A member that is dead or cut off must be given up quickly. One that is only slow must not: sending the command again
//! would add to its load, and leave a gap. So while a call waits, the client asks the same member whether it has a
//! leader.

use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use http::Response;
use stint_idgen::allocator::Command;
use tokio::time::{Instant, sleep, sleep_until};

use super::error::{NoAnswer, RemoteError, more_informative};
use super::{PAUSE, RemoteAllocator};
use crate::channel::{CallError, Channel};
use crate::codec::decode_record;
use crate::ports::coordination::NoAllocators;
use crate::ports::error_chain::Chain;
use crate::recent_entries::Progress;
use crate::rpc::{LEADERLESS, RefusalKind, path};

/// The timeout of a call to one member. It is extended while the member confirms that it has a leader.
pub(super) const ATTEMPT_TIMEOUT: Duration = Duration::from_millis(500);
/// If a member reports an unknown outcome after this time, the cause is a slow commit: a failover would be faster.
const SLOW_COMMIT: Duration = Duration::from_secs(2);

/// When a call without an answer is sent to the next member.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Retry {
    /// Retry as soon as the called member fails to confirm that it has a leader.
    Soon,
    /// Retry only if another member has a leader by then. While the whole group is slow, a retry would only waste IDs.
    AfterFailover,
}

impl Retry {
    pub(super) const fn of(command: &Command) -> Self {
        if matches!(command, Command::TakeCompact { .. }) { Self::AfterFailover } else { Self::Soon }
    }
}

impl RemoteAllocator {
    /// Calls one member after the other until one answers, or for `patience`. A member without a leader may be cut off,
    /// so its answer counts only if no other member has a better one.
    pub(super) async fn ask(&self, path: &'static str, body: Bytes, patience: Duration) -> Result<Bytes, NoAnswer> {
        self.ask_with(Retry::Soon, path, body, patience).await
    }

    /// Like [`Self::ask`], with a choice of when to retry.
    ///
    /// Each round tries all members, the most promising one first. Rounds are repeated until the deadline, because most
    /// failures end with the next election. The call ends earlier only where another attempt would be useless or
    /// harmful.
    pub(super) async fn ask_with(
        &self,
        retry: Retry,
        path: &'static str,
        body: Bytes,
        patience: Duration,
    ) -> Result<Bytes, NoAnswer> {
        self.prepared.get_or_init(|| Box::pin(self.prepare())).await;
        let deadline = Instant::now() + patience;
        let mut best_error = None;
        // Once any attempt may have had an effect, the whole call may have, however clearly the later ones are refused.
        let mut may_have_worked = false;
        loop {
            let mut all_misconfigured = true;
            let mut best_answer = None;
            let channels = self.endpoints.lock().by_preference();
            for channel in channels {
                let seen = self.seen.progress();
                let began = Instant::now();
                match self.attempt(&channel, path, seen, body.clone(), (retry, deadline)).await {
                    // The leader has waited for the commit in vain, so the entry is probably still in its log, and will
                    // be committed when the disks respond. A retry would take further IDs, and each lost answer is a
                    // gap in a compact namespace.
                    Err(error)
                        if retry == Retry::AfterFailover
                            && error.refusal() == Some(RefusalKind::Unknown)
                            && began.elapsed() >= SLOW_COMMIT =>
                    {
                        return Err(NoAnswer { error: error.into(), may_have_worked: true });
                    }
                    // This member may be cut off, with an outdated state. Use its answer only if no member with a
                    // leader answers in this round.
                    Ok(answer) if answer.headers().contains_key(LEADERLESS) => {
                        best_answer.get_or_insert((channel, seen, answer));
                    }
                    Ok(answer) => {
                        best_answer = Some((channel, seen, answer));
                        break;
                    }
                    Err(error) => {
                        tracing::debug!(error = %Chain(&error), "asking another allocator");
                        // Only commands can have an effect. The other calls are read-only.
                        may_have_worked |= path::has_commands(path) && !error.is_without_effect();
                        all_misconfigured &= error.refusal().is_some_and(RefusalKind::is_about_identity);
                        best_error = Some(more_informative(best_error, error));
                    }
                }
                if Instant::now() >= deadline {
                    break;
                }
            }
            if let Some((channel, seen, answer)) = best_answer {
                return self.accept(&channel, seen, answer).map_err(|error| NoAnswer { error, may_have_worked });
            }
            // If every member has refused this client's secret or cluster, or none is configured, only an operator can
            // help. Waiting for the deadline would just delay the error that says so.
            if all_misconfigured || Instant::now() >= deadline {
                let error = best_error.map_or(RemoteError::NotConfigured(NoAllocators), RemoteError::Call);
                return Err(NoAnswer { error, may_have_worked });
            }
            sleep(PAUSE).await;
        }
    }

    /// Starts the DNS lookups of all allocators, and waits for the first result. Otherwise a slow name server would
    /// fail every command of the command line.
    async fn prepare(&self) {
        let channels = self.endpoints.lock().by_preference();
        channels.iter().map(Channel::prepare).collect::<FuturesUnordered<_>>().next().await;
    }

    /// Calls one member. It gets at least [`ATTEMPT_TIMEOUT`], and more, up to the deadline, for as long as
    /// [`Self::is_worth_waiting`] says so. The first check begins at half of that timeout, so that a dead member is
    /// given up on time.
    async fn attempt(
        &self,
        channel: &Channel,
        path: &'static str,
        seen: Option<Progress>,
        body: Bytes,
        (retry, deadline): (Retry, Instant),
    ) -> Result<Response<Bytes>, CallError> {
        let began = Instant::now();
        let shortest = self.round_trip.scale(ATTEMPT_TIMEOUT);
        let mut headers = self.headers();
        Progress::put_into(seen, &mut headers);
        let hopeless = async {
            sleep(shortest / 2).await;
            while Box::pin(self.is_worth_waiting(channel, retry, shortest / 2)).await {
                sleep(shortest / 2).await;
            }
            sleep_until(began + shortest).await;
        };
        let answer = channel.call_unless(path, headers, body, shortest.max(deadline - began), hopeless).await;
        // Only a slow failure moves a member to the end of the list. A quick one, such as a refused connection, costs
        // the next call almost nothing.
        if answer.is_ok() || began.elapsed() >= shortest / 2 {
            self.endpoints.lock().set_avoided(channel.address(), answer.is_err());
        }
        answer
    }

    /// Whether to keep waiting for a member's answer. That is so while the member has a leader. With
    /// [`Retry::AfterFailover`], it is also so while no other member has one, because a retry would then find no better
    /// place.
    async fn is_worth_waiting(&self, channel: &Channel, retry: Retry, within: Duration) -> bool {
        let has_leader = self.has_leader(channel, within).await;
        if has_leader || retry == Retry::Soon {
            return has_leader;
        }
        let mut others = self.endpoints.lock().by_preference();
        others.retain(|other| other.address() != channel.address());
        let is_led = join_all(others.iter().map(|other| self.has_leader(other, within))).await.contains(&true);
        // Ask the called member again: the whole group may have recovered in the meantime.
        !is_led || self.has_leader(channel, within).await
    }

    async fn has_leader(&self, channel: &Channel, within: Duration) -> bool {
        let answer = channel.call(path::LEADER, self.headers(), Bytes::new(), within).await;
        answer.is_ok_and(|answer| matches!(decode_record::<Option<u64>>(answer.body()), Ok(Some(_))))
    }

    /// Probes the members that are avoided after a slow failure, so that no command has to wait to find out whether
    /// they work again.
    pub(super) async fn retry_avoided(&self) {
        let avoided = self.endpoints.lock().avoided();
        let retried = avoided.iter().map(|channel| async {
            if self.has_leader(channel, self.round_trip.scale(ATTEMPT_TIMEOUT)).await {
                self.endpoints.lock().set_avoided(channel.address(), false);
            }
        });
        join_all(retried).await;
    }
}
