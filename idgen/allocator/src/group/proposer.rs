//! The proposer turns the commands that reach the leader into log entries, and gives each caller its reply.
//!
//! Callers put their commands into a queue. A single task takes all that are waiting as one batch, commits the batch as
//! one entry, and repeats this until the queue is empty. Before it appends a batch, it passes it through four steps:
//!
//! 1. [`Overwrites`] refuses changes of settings that are based on an outdated value.
//! 2. If log entries may have been lost, [`losses`] first commits a skip of the IDs that they may have granted.
//! 3. [`Windows`] removes the requests for ordered IDs that the leader can answer from its memory.
//! 4. The rate limit ([`Pace`]) removes the commands that would grant more IDs than a restore skips.
//!
//! There is no timer: if no entry is in progress, a command is proposed immediately. Only one entry is in progress at a
//! time. A second one could be written while the first is replicated, but each would contain half as many commands, and
//! an entry costs far more than a command. The steps above also rely on this, because they read the applied state,
//! which must contain all earlier batches.
//!
//! Guarantees: a command is proposed at most once, and fails as "not appended" only if it can't have been appended.
//! Every caller has a deadline, and a disk that fails or hangs causes an error.

mod backlog;
mod failure;
mod losses;
mod overwrites;
mod queue;
mod windows;

use std::mem;
use std::panic::AssertUnwindSafe;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures_util::FutureExt;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::{ClientWriteError, ForwardToLeader};
use openraft::impls::ProgressResponder;
use openraft::{LinearizerOption, ReadPolicy, ServerState};
use parking_lot::Mutex;
use stint_idgen::allocator::{Command, Pace, Refusal, Reply, Setting, Stamped};
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout, timeout_at};
use tokio_util::task::TaskTracker;

use self::backlog::Backlog;
use self::failure::{Failure, ProposalError};
use self::overwrites::Overwrites;
pub(super) use self::overwrites::Precondition;
use self::queue::{Answer, Queue, Waiting};
use self::windows::Windows;
use super::poller::PeerPoller;
use super::stamps::Stamps;
use crate::disk::{MemberDisk, STALLED_AFTER};
use crate::metrics::MemberMetrics;
use crate::options::GroupOptions;
use crate::ports::clock::Clock;
use crate::recent_entries::Position;
use crate::state_machine::{Raft, StateMachine};
use crate::types::{CommittedLeaderId, Proposal};

/// Writes commands to the log in batches.
#[derive(Debug)]
pub(super) struct Proposer {
    raft: Raft,
    state: StateMachine,
    disk: Arc<dyn MemberDisk>,
    /// Whether this member had a log when it was started.
    had_log: bool,
    /// The term of the first leader since this member was started. That leader may be this member.
    first_leader: OnceLock<u64>,
    /// Whether the data is known to be an older copy.
    restored: bool,
    /// Set while all members recover from incomplete data, such as backups: a Raft term above all terms in that data.
    restoring_since: Mutex<Option<u64>>,
    poller: Arc<PeerPoller>,
    clock: Arc<dyn Clock>,
    metrics: Option<MemberMetrics>,
    /// The timeout of a command. Once an entry has been uncommitted for as long, further commands fail immediately.
    pub(super) submit_timeout: Duration,
    backlog: Mutex<Backlog>,
    /// Whether the disk did not answer when the last command arrived.
    is_stalled: AtomicBool,
    pub(super) stamps: Stamps,
    /// The rate limiter for IDs, and the term of leadership that it belongs to.
    pace: Mutex<Option<(u64, Pace)>>,
    pub(super) windows: Mutex<Windows>,
    overwrites: Mutex<Overwrites>,
    queue: Mutex<Queue>,
    tasks: TaskTracker,
}

impl Proposer {
    /// Creates the proposer. `had_log` tells whether the log had any entries when this member was started.
    pub(super) fn new(
        raft: Raft,
        state: StateMachine,
        disk: Arc<dyn MemberDisk>,
        poller: Arc<PeerPoller>,
        had_log: bool,
        options: &GroupOptions,
    ) -> Self {
        Self {
            raft,
            state,
            restored: options.restored,
            restoring_since: Mutex::new(None),
            poller,
            disk,
            had_log,
            first_leader: OnceLock::new(),
            clock: Arc::clone(&options.clock),
            metrics: options.metrics.clone(),
            submit_timeout: options.submit_timeout,
            backlog: Mutex::default(),
            is_stalled: AtomicBool::new(false),
            stamps: Stamps::new(Arc::clone(&options.clock)),
            pace: Mutex::new(None),
            windows: Mutex::default(),
            overwrites: Mutex::default(),
            queue: Mutex::default(),
            tasks: TaskTracker::new(),
        }
    }

    /// Commits a command and returns the reply to it.
    pub(super) async fn propose(
        self: &Arc<Self>,
        precondition: Option<Precondition>,
        command: Command,
    ) -> Result<Reply, Failure> {
        let mut replies = self.propose_until(Instant::now() + self.submit_timeout, precondition, vec![command]).await?;
        replies.pop().ok_or(Failure::Unknown(ProposalError::NoReply))
    }

    /// Commits the commands of one call in the same entry.
    pub(super) async fn propose_all(self: &Arc<Self>, commands: Vec<Command>) -> Answer {
        self.propose_until(Instant::now() + self.submit_timeout, None, commands).await
    }

    async fn propose_until(
        self: &Arc<Self>,
        deadline: Instant,
        precondition: Option<Precondition>,
        commands: Vec<Command>,
    ) -> Answer {
        self.check_disk()?;
        let (ticket, answer) = self.enqueue(precondition, commands)?;
        if let Ok(answer) = timeout_at(deadline, answer).await {
            // Every entry answers all its commands, unless the runtime has ended.
            return answer.unwrap_or(Err(Failure::Unknown(ProposalError::Stopped)));
        }
        // The time is up. Commands that are still in the queue can be withdrawn, and then certainly have no effect.
        // Those that are already in a batch may be committed at any later time, so their outcome is unknown.
        let is_withdrawn = self.queue.lock().withdraw(ticket);
        let error = ProposalError::Deadline(self.submit_timeout);
        // Called only to log an error if a stalled disk caused the timeout.
        let _ = self.check_disk();
        Err(if is_withdrawn { Failure::NotAppended(error) } else { Failure::Unknown(error) })
    }

    /// Whether a write or an entry has been waiting for longer than any command may.
    pub(super) fn is_stuck(&self) -> bool {
        self.uncommitted_for().max(self.disk.waiting()) > self.submit_timeout
    }

    /// The age of this member's oldest uncommitted entry. The more often this is called, the more exact it is.
    pub(super) fn uncommitted_for(&self) -> Duration {
        self.backlog.lock().observe(&self.raft.metrics().borrow_watched())
    }

    /// Fails immediately if the disk doesn't answer, because the command could only wait for it.
    fn check_disk(&self) -> Result<(), Failure> {
        if let Some(failure) = self.disk.failure() {
            return Err(Failure::NotAppended(ProposalError::Disk(failure)));
        }
        let waiting = self.disk.waiting();
        let is_stalled = waiting > STALLED_AFTER;
        let was_stalled = self.is_stalled.swap(is_stalled, Ordering::Relaxed);
        if is_stalled && !was_stalled {
            tracing::error!(?waiting, "the disk doesn't answer; commands are refused until it does");
        }
        if is_stalled { Err(Failure::NotAppended(ProposalError::Stalled(waiting))) } else { Ok(()) }
    }

    /// Puts commands into the queue. If no entry is in progress, starts committing immediately. Returns a ticket, with
    /// which they can be withdrawn.
    #[expect(clippy::disallowed_methods, reason = "the task ends with the queue or its deadline, and is tracked here")]
    fn enqueue(
        self: &Arc<Self>,
        precondition: Option<Precondition>,
        commands: Vec<Command>,
    ) -> Result<(u64, oneshot::Receiver<Answer>), Failure> {
        self.check_leading()?;
        // Raft commits entries in order. If an earlier entry has been stuck for a whole timeout, this command would
        // most likely wait for its own timeout too, so the caller gets the error now.
        let age = self.uncommitted_for();
        if age > self.submit_timeout {
            return Err(Failure::NotAppended(ProposalError::Uncommitted(age)));
        }
        let bytes = commands.iter().map(|command| command.encode().len()).sum();
        let (answer, receiver) = oneshot::channel();
        let mut queue = self.queue.lock();
        queue.ticket += 1;
        let ticket = queue.ticket;
        queue.waiting.push_back(Waiting { ticket, commands, precondition, bytes, answer });
        if !queue.in_progress {
            queue.in_progress = true;
            drop(queue);
            tokio::spawn(self.tasks.track_future(Arc::clone(self).commit_queue()));
        }
        Ok((ticket, receiver))
    }

    /// Commits the waiting commands, entry by entry, until none is left.
    async fn commit_queue(self: Arc<Self>) {
        while let Some(taken) = self.take() {
            let term = self.leading();
            let mut commands = Vec::new();
            let mut callers = Vec::new();
            let mut outdated = Vec::new();
            for waiting in taken {
                // IDs for a caller that has hung up would only become a gap.
                if waiting.answer.is_closed() {
                    continue;
                }
                if let Err(setting) = self.admit(&waiting) {
                    outdated.push((waiting.answer, setting));
                } else {
                    callers.push((waiting.answer, waiting.commands.len()));
                    commands.extend(waiting.commands);
                }
            }
            let committed = self.commit_while_leading(term, commands).await;
            // Refusals are sent only after the commit, because the conflicting change may be in this very batch. The
            // refused caller needs the value that this change has written, to base its next attempt on it.
            for (caller, setting) in outdated {
                let current = self.state.read(|replica| setting.value_in(&replica.state)).unwrap_or(setting);
                drop(caller.send(Ok(vec![Reply::Refused(Refusal::SettingChanged(current))])));
            }
            // A caller that has given up needs no answer.
            match committed {
                Ok(replies) => {
                    let mut replies = replies.into_iter();
                    for (caller, count) in callers {
                        drop(caller.send(Ok(replies.by_ref().take(count).collect())));
                    }
                }
                Err(failure) => answer_all(callers.into_iter().map(|(caller, _)| caller), &failure),
            }
        }
    }

    fn take(&self) -> Option<Vec<Waiting>> {
        self.queue.lock().take()
    }

    /// Checks the precondition of a call: see [`Overwrites::admit`].
    fn admit(&self, Waiting { commands, precondition, .. }: &Waiting) -> Result<(), Setting> {
        self.state.read(|replica| {
            let Some(last_applied) = replica.last_applied else { return Ok(()) };
            let last = Position::after(last_applied, &replica.state);
            let mut overwrites = self.overwrites.lock();
            for command in commands {
                overwrites.admit(&replica.state, last, command, precondition.as_ref())?;
            }
            Ok(())
        })
    }

    /// Commits a batch, and waits for its entry as long as the term lasts, even after all its callers have given up.
    ///
    /// Moving on to the next batch would gain nothing, because Raft can't commit a later entry before this one. It
    /// would also do harm: the next batch would be planned from a state that lacks this entry. For example, while the
    /// followers' disks hang, each retry of a request would append another refill of the same window, and all those IDs
    /// would become a gap.
    async fn commit_while_leading(&self, term: Option<u64>, commands: Vec<Command>) -> Answer {
        // Catch a panic, so that later commands don't wait forever.
        let mut committing = pin!(AssertUnwindSafe(self.commit(term, commands)).catch_unwind());
        let mut is_late = false;
        loop {
            if let Ok(answer) = timeout(self.submit_timeout, &mut committing).await {
                if is_late && matches!(answer, Ok(Ok(_))) {
                    tracing::info!("commands are committed again");
                }
                return answer.unwrap_or(Err(Failure::Unknown(ProposalError::NoReply)));
            }
            let error = ProposalError::Deadline(self.submit_timeout);
            if !is_late {
                is_late = true;
                tracing::warn!(%error, "a command was not committed in time");
            }
            if self.leading() != term {
                return Err(Failure::Unknown(error));
            }
        }
    }

    /// Commits commands in the term that has admitted them. Returns the replies in the same order.
    async fn commit(&self, admitted_in: Option<u64>, mut commands: Vec<Command>) -> Answer {
        self.note_leader(self.check_leading()?);
        if self.poller.time().is_none() {
            self.poller.ask().await;
        }
        self.skip_lost_ids().await?;
        let (term, at_ms) = self.stamp(commands.contains(&Command::ResetTime))?;
        // The batch's preconditions were checked in the term `admitted_in`. If this member has lost the leadership and
        // won it again since, another leader may have changed the settings in between.
        if admitted_in != Some(term) {
            return Err(Failure::NotAppended(ProposalError::Unconfirmed));
        }
        self.guard_creations(&mut commands);
        self.guard_floors(&mut commands);
        // The windows come before the rate limit, because they enlarge commands. The rate limit must count all IDs that
        // an entry takes, or a restore could skip too few.
        let plan = self.state.read(|replica| self.windows.lock().plan(term, &replica.state, &mut commands));
        let held_back = self.hold_back((term, at_ms), &mut commands);
        // A leader that was replaced without noticing it still has its windows, and their IDs are lower than those that
        // the new leader has issued meanwhile. So no ID may leave a window until a majority has confirmed this leader.
        // An entry that is committed in this term does that. A batch without an entry needs a round of heartbeats.
        if commands.is_empty() && plan.needs_confirmation() {
            self.confirm(term).await?;
        }
        let is_rollback = commands.iter().any(losses::is_noticed_rollback);
        let committed = if commands.is_empty() { Vec::new() } else { self.append((term, at_ms), commands).await? };
        if is_rollback {
            self.log_rollback(at_ms);
        }
        // Put the replies back into the order of the batch: first fill in those of the commands that the rate limit has
        // removed, and then those from the windows.
        let mut committed = committed.into_iter();
        let replies = held_back.into_iter().filter_map(|reply| reply.or_else(|| committed.next()));
        Ok(self.windows.lock().answer(&plan, replies))
    }

    /// Proves that no later leader had answered anybody when this call began: a majority of the voters answers new
    /// heartbeats in `term`. [`Self::leading`] can't prove that, because a leader learns late that it was replaced.
    pub(super) async fn confirm(&self, term: u64) -> Result<(), Failure> {
        let mut membership = self.raft.server_metrics();
        let read = loop {
            drop(membership.borrow_and_update());
            let new_round = LinearizerOption::from(ReadPolicy::ReadIndex).with_wait_timeout(self.submit_timeout);
            tokio::select! {
                biased;
                read = self.raft.ensure_linearizable(new_round) => break read,
                // If this member has become the only voter, openraft would wait for an answer that never comes.
                Ok(()) = membership.changed() => {}
            }
        };
        match read {
            Ok(read) if read.committed_leader_id().term == term => Ok(()),
            _ => Err(Failure::NotAppended(ProposalError::Unconfirmed)),
        }
    }

    /// Removes the commands that exceed the rate limit for IDs ([`Pace`]), and the leases that must wait after a loss.
    /// Returns the reply to each command that was removed, and `None` for each other one.
    fn hold_back(&self, (term, at_ms): (u64, u64), commands: &mut Vec<Command>) -> Vec<Option<Reply>> {
        let now = self.clock.monotonic();
        let mut replies = Vec::with_capacity(commands.len());
        self.state.read(|replica| {
            let mut pace = self.pace.lock();
            // Discard the rate limiter of an earlier term, because other leaders may have granted IDs since.
            pace.take_if(|(of_term, _)| *of_term != term);
            let (_, pace) = pace.get_or_insert_with(|| (term, Pace::new(&replica.state, now)));
            commands.retain_mut(|command| {
                let refusal = replica.state.refuse_lease(command, at_ms).map(Reply::Refused);
                let reply = refusal.or_else(|| pace.hold_back(&replica.state, command, now));
                let stays = reply.is_none();
                replies.push(reply);
                stays
            });
        });
        replies
    }

    /// Commits the commands as one log entry, with the term and timestamp from [`Self::stamp`].
    async fn append(&self, (term, at_ms): (u64, u64), commands: Vec<Command>) -> Result<Vec<Reply>, Failure> {
        let stamped = commands.into_iter().map(|command| Stamped { at_ms, command }).collect();
        let began = self.clock.monotonic();
        let (responder, reply) = ProgressResponder::complete_only();
        // The entry is appended in this term or not at all, because its timestamp is valid only in its own term.
        let write =
            self.raft.write(Proposal(Arc::new(stamped))).with_leader(CommittedLeaderId::new(term)).responder(responder);
        if write.await.is_err() {
            // openraft had stopped before it received the proposal.
            return Err(Failure::NotAppended(self.stopped()));
        }
        match reply.await {
            Ok(Ok(response)) => {
                if let Some(metrics) = &self.metrics {
                    metrics.commit_duration.record(self.clock.monotonic().saturating_sub(began));
                    metrics.commands.increment(response.data.len() as u64);
                }
                Ok(response.data)
            }
            Ok(Err(ClientWriteError::ForwardToLeader(ForwardToLeader { leader_id, .. }))) => {
                Err(Failure::NotAppended(ProposalError::NotLeading { leader: leader_id }))
            }
            Ok(Err(ClientWriteError::LogEntryDiscarded(_))) => Err(Failure::Unknown(ProposalError::Discarded)),
            Ok(Err(error)) => Err(Failure::NotAppended(ProposalError::Refused(error))),
            // openraft stopped after it had received the proposal.
            Err(_) => Err(Failure::Unknown(self.stopped())),
        }
    }

    /// The term in which this member leads, once it has applied all entries of earlier terms.
    pub(super) fn leading(&self) -> Option<u64> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let leads = metrics.state == ServerState::Leader && metrics.running_state.is_ok();
        if !leads {
            return None;
        }
        let term = metrics.current_term;
        // A leader's term begins with an entry of its own. Until that is applied, the clock in the state may be behind
        // the timestamps of an earlier leader.
        let applied_term = self.state.read(|replica| replica.last_applied.as_ref().map(|id| id.leader_id.term));
        if applied_term == Some(term) { Some(term) } else { None }
    }

    fn check_leading(&self) -> Result<u64, Failure> {
        self.leading().ok_or_else(|| {
            let metrics = self.raft.metrics();
            let metrics = metrics.borrow_watched();
            match &metrics.running_state {
                Ok(()) => Failure::NotAppended(ProposalError::NotLeading { leader: metrics.current_leader }),
                Err(_) => Failure::NotAppended(self.stopped()),
            }
        })
    }

    /// Returns the term in which this member leads, and a new timestamp that is valid in that term. With `is_reset`,
    /// the timestamp may be lower than earlier timestamps.
    fn stamp(&self, is_reset: bool) -> Result<(u64, u64), Failure> {
        let term = self.check_leading()?;
        let time = self.poller.time().ok_or(Failure::NotAppended(ProposalError::NoTime))?;
        if is_reset {
            self.stamps.reset();
            return Ok((term, time.unix_ms));
        }
        let last_ms = self.state.read(|replica| replica.state.clock_ms());
        Ok((term, self.stamps.next(term, time, last_ms)))
    }

    /// Answers all waiting commands, and waits for the entry in progress. Called after openraft has stopped.
    pub(super) async fn close(&self) {
        let waiting = mem::take(&mut self.queue.lock().waiting);
        answer_all(waiting.into_iter().map(|waiting| waiting.answer), &Failure::NotAppended(self.stopped()));
        self.tasks.close();
        self.tasks.wait().await;
    }

    fn stopped(&self) -> ProposalError {
        self.disk.failure().map_or(ProposalError::Stopped, ProposalError::Disk)
    }
}

fn answer_all(answers: impl IntoIterator<Item = oneshot::Sender<Answer>>, failure: &Failure) {
    for answer in answers {
        drop(answer.send(Err(failure.clone())));
    }
}

#[cfg(test)]
mod tests;
