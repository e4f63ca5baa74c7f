//! Commits the leader's commands in batches: those that arrive while an entry is being committed wait, and share the
//! next entry. A batch whose IDs are all in [`Windows`] needs no entry.
//!
//! There is no timer: if no entry is in progress, a command is proposed immediately. Only one entry is in progress at a
//! time. A second one could be written while the first is replicated, but each would contain half as many commands, and
//! an entry costs far more than a command.
//!
//! Guarantees: a command is proposed at most once, and fails as "not appended" only if it can't have been appended.
//! Every wait has a deadline, and a disk that fails or hangs causes an error. Before the first command after all
//! members were down, the leader skips the IDs that may be missing from their data. It proposes no command that
//! would grant more IDs than a restore skips.

mod failure;
mod queue;
mod windows;

use std::mem;
use std::panic::AssertUnwindSafe;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures_util::FutureExt;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::{ClientWriteError, ForwardToLeader};
use openraft::impls::ProgressResponder;
use openraft::{LinearizerOption, ReadPolicy, ServerState};
use parking_lot::Mutex;
use stint_idgen::allocator::{Command, Loss, Pace, Reply, Stamped};
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout, timeout_at};
use tokio_util::task::TaskTracker;

use self::failure::{Failure, ProposalError};
use self::queue::{Answer, Queue, Waiting};
use self::windows::Windows;
use super::super::disk::{MemberDisk, STALLED_AFTER};
use super::super::options::GroupOptions;
use super::super::state_machine::{Raft, StateMachine};
use super::super::types::{CommittedLeaderId, Proposal};
use super::stamps::Stamps;
use super::survey::Survey;
use crate::metrics::MemberMetrics;
use crate::ports::clock::Clock;
use crate::ports::coordination::Condition;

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
    survey: Arc<Survey>,
    clock: Arc<dyn Clock>,
    metrics: Option<MemberMetrics>,
    /// The timeout of a command. It also limits how long an uncommitted entry blocks the next batch.
    pub(super) submit_timeout: Duration,
    /// Whether the last command was not committed in time. Without a quorum all commands fail, but only the first
    /// failure is logged.
    is_late: AtomicBool,
    /// Whether the last entry was not committed in time, even if its callers had given up before.
    is_overdue: AtomicBool,
    /// Whether the disk did not answer when the last command arrived.
    is_stalled: AtomicBool,
    pub(super) stamps: Stamps,
    /// The rate limiter for IDs, and the term of leadership that it belongs to.
    pace: Mutex<Option<(u64, Pace)>>,
    pub(super) windows: Mutex<Windows>,
    queue: Mutex<Queue>,
    tasks: TaskTracker,
}

impl Proposer {
    /// Creates the proposer. `had_log` tells whether the log had any entries when this member was started.
    pub(super) fn new(
        raft: Raft,
        state: StateMachine,
        disk: Arc<dyn MemberDisk>,
        survey: Arc<Survey>,
        had_log: bool,
        options: &GroupOptions,
    ) -> Self {
        Self {
            raft,
            state,
            restored: options.restored,
            restoring_since: Mutex::new(None),
            survey,
            disk,
            had_log,
            first_leader: OnceLock::new(),
            clock: Arc::clone(&options.clock),
            metrics: options.metrics.clone(),
            submit_timeout: options.submit_timeout,
            is_late: AtomicBool::new(false),
            is_overdue: AtomicBool::new(false),
            is_stalled: AtomicBool::new(false),
            stamps: Stamps::new(Arc::clone(&options.clock)),
            pace: Mutex::new(None),
            windows: Mutex::default(),
            queue: Mutex::default(),
            tasks: TaskTracker::new(),
        }
    }

    /// Commits a command and returns the reply to it.
    pub(super) async fn propose(self: &Arc<Self>, command: Command) -> Result<Reply, Failure> {
        self.propose_all(vec![command]).await?.pop().ok_or(Failure::Unknown(ProposalError::NoReply))
    }

    /// Commits the commands of one call in the same entry.
    pub(super) async fn propose_all(self: &Arc<Self>, commands: Vec<Command>) -> Answer {
        self.propose_until(Instant::now() + self.submit_timeout, commands).await
    }

    async fn propose_until(self: &Arc<Self>, deadline: Instant, commands: Vec<Command>) -> Answer {
        self.check_disk()?;
        let (ticket, answer) = self.enqueue(commands)?;
        if let Ok(answer) = timeout_at(deadline, answer).await {
            // Every entry answers all its commands, unless the runtime has ended.
            let answer = answer.unwrap_or(Err(Failure::Unknown(ProposalError::Stopped)));
            if answer.is_ok() && self.is_late.swap(false, Ordering::Relaxed) {
                tracing::info!("commands are committed in time again");
            }
            return answer;
        }
        let waits = self.queue.lock().withdraw(ticket);
        let error = ProposalError::Deadline(self.submit_timeout);
        if !self.is_late.swap(true, Ordering::Relaxed) {
            tracing::warn!(%error, proposed = !waits, "a command was not committed in time");
        }
        // Called only to log an error if a stalled disk caused the timeout.
        let _ = self.check_disk();
        Err(if waits { Failure::NotAppended(error) } else { Failure::Unknown(error) })
    }

    /// Whether a write or an entry has been waiting for longer than any command may.
    pub(super) fn is_stuck(&self) -> bool {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let is_uncommitted = metrics.last_log_index > metrics.last_applied.map(|id| id.index);
        self.disk.waiting() > self.submit_timeout || (is_uncommitted && self.is_overdue.load(Ordering::Relaxed))
    }

    /// Fails immediately if the disk doesn't answer, because the command could only wait for it.
    fn check_disk(&self) -> Result<(), Failure> {
        if let Some(failure) = self.disk.failure() {
            return Err(Failure::NotAppended(ProposalError::Disk(failure)));
        }
        let waiting = self.disk.waiting();
        let is_stalled = waiting > STALLED_AFTER;
        if !self.is_stalled.swap(is_stalled, Ordering::Relaxed) && is_stalled {
            tracing::error!(?waiting, "the disk doesn't answer; commands are refused until it does");
        }
        if is_stalled { Err(Failure::NotAppended(ProposalError::Stalled(waiting))) } else { Ok(()) }
    }

    /// Puts commands into the queue. If no entry is in progress, starts committing immediately. Returns a ticket, with
    /// which they can be withdrawn.
    #[expect(clippy::disallowed_methods, reason = "the task ends with the queue or its deadline, and is tracked here")]
    fn enqueue(self: &Arc<Self>, commands: Vec<Command>) -> Result<(u64, oneshot::Receiver<Answer>), Failure> {
        // A member that doesn't lead refuses the command immediately.
        self.check_leading()?;
        let bytes = commands.iter().map(|command| command.encode().len()).sum();
        let (answer, receiver) = oneshot::channel();
        let mut queue = self.queue.lock();
        queue.ticket += 1;
        let ticket = queue.ticket;
        queue.waiting.push_back(Waiting { ticket, commands, bytes, answer });
        if !mem::replace(&mut queue.in_progress, true) {
            drop(queue);
            tokio::spawn(self.tasks.track_future(Arc::clone(self).commit_queue()));
        }
        Ok((ticket, receiver))
    }

    /// Commits the waiting commands, entry by entry, until none is left.
    async fn commit_queue(self: Arc<Self>) {
        while let Some(taken) = self.take() {
            let (mut commands, mut callers) = (Vec::new(), Vec::new());
            for waiting in taken {
                callers.push((waiting.answer, waiting.commands.len()));
                commands.extend(waiting.commands);
            }
            // Catch a panic, so that later commands don't wait forever.
            let committing = AssertUnwindSafe(self.commit(commands)).catch_unwind();
            let committed = timeout(self.submit_timeout, committing).await;
            self.is_overdue.store(committed.is_err(), Ordering::Relaxed);
            let committed = match committed {
                Ok(committed) => committed.unwrap_or(Err(Failure::Unknown(ProposalError::NoReply))),
                Err(_) => Err(Failure::Unknown(ProposalError::Deadline(self.submit_timeout))),
            };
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

    /// Commits commands. Returns the replies in the same order.
    async fn commit(&self, mut commands: Vec<Command>) -> Result<Vec<Reply>, Failure> {
        self.note_leader(self.check_leading()?);
        if self.survey.time().is_none() {
            self.survey.ask().await;
        }
        if self.must_restore() {
            let skip = self.skip_for(Loss::Copy).await;
            self.skip(skip).await?;
            tracing::warn!("the allocator's data is a restored copy: IDs and codes skip far ahead");
        } else if self.may_lack_grants() {
            self.skip(Command::SkipAhead { restored: false }).await?;
        }
        let (term, at_ms) = self.stamp(commands.contains(&Command::ResetTime))?;
        self.guard_creations(&mut commands);
        let plan = self.state.read(|replica| self.windows.lock().plan(term, &replica.state, &mut commands));
        let held_back = self.hold_back(term, &mut commands);
        // An entry that is committed in this term confirms the leadership too.
        if commands.is_empty() && plan.needs_confirmation() {
            self.confirm(term).await?;
        }
        let replies = if commands.is_empty() { Vec::new() } else { self.append((term, at_ms), commands).await? };
        let mut replies = replies.into_iter();
        let replies = held_back.into_iter().filter_map(|reply| reply.or_else(|| replies.next()));
        Ok(self.windows.lock().answer(&plan, replies))
    }

    /// Commits a command that skips IDs, as an entry of its own.
    async fn skip(&self, command: Command) -> Answer {
        self.windows.lock().close_all();
        self.append(self.stamp(false)?, vec![command]).await
    }

    /// Proves that no later leader had answered anybody when this call began: a majority of the voters answers new
    /// heartbeats in `term`. [`Self::leading`] can't prove that, because a leader learns late that it was replaced.
    async fn confirm(&self, term: u64) -> Result<(), Failure> {
        let new_round = LinearizerOption::from(ReadPolicy::ReadIndex).with_wait_timeout(self.submit_timeout);
        match self.raft.ensure_linearizable(new_round).await {
            Ok(read) if read.committed_leader_id().term == term => Ok(()),
            _ => Err(Failure::NotAppended(ProposalError::Unconfirmed)),
        }
    }

    /// After a loss of log entries, rewrites commands that create namespaces as [`Command::Create`], even if an older
    /// node sent them. That command pauses a namespace that can't skip the IDs it may have issued before the loss.
    /// Without a loss, or while a member is too old, uses the older commands, so that all members can read the log.
    fn guard_creations(&self, commands: &mut [Command]) {
        let mut follows_loss = false;
        for command in commands {
            follows_loss |= matches!(command, Command::Recover(_) | Command::Restore | Command::Repair);
            let Some((creation, never_existed)) = command.creation() else { continue };
            follows_loss |= self.state.read(|replica| replica.state.restored_at_ms()) > 0;
            let guarded = Command::Create { creation: creation.clone(), never_existed };
            let is_readable = !self.survey.knows_older_than(guarded.entry_version());
            *command = if follows_loss && is_readable { guarded } else { creation.into() };
        }
    }

    /// Removes the commands that exceed the rate limit for IDs ([`Pace`]). Returns the reply to each command that was
    /// removed, and `None` for each other one.
    fn hold_back(&self, term: u64, commands: &mut Vec<Command>) -> Vec<Option<Reply>> {
        let (now, mut replies) = (self.clock.monotonic(), Vec::with_capacity(commands.len()));
        self.state.read(|replica| {
            let mut pace = self.pace.lock();
            // Discard the rate limiter of an earlier term, because other leaders may have granted IDs since.
            pace.take_if(|(of_term, _)| *of_term != term);
            let (_, pace) = pace.get_or_insert_with(|| (term, Pace::new(&replica.state, now)));
            commands.retain_mut(|command| {
                let reply = pace.hold_back(&replica.state, command, now);
                let stays = reply.is_none();
                replies.push(reply);
                stays
            });
        });
        replies
    }

    /// Records the term of the first leader since this member started, which may be this member. Later calls do
    /// nothing.
    pub(super) fn note_leader(&self, term: u64) {
        self.first_leader.get_or_init(|| term);
    }

    /// Makes the leader skip IDs, as after a restore from backup, before its first command in a term above `term`.
    /// `None` cancels this.
    pub(super) fn restore_after(&self, term: Option<u64>) {
        *self.restoring_since.lock() = term;
    }

    fn must_restore(&self) -> bool {
        let last_commands = self.state.read(|replica| replica.last_commands);
        let is_restoring = self.restoring_since.lock().is_some_and(|term| last_commands <= Some(term));
        is_restoring || (self.restored && self.may_lack_grants())
    }

    /// Chooses the command that skips the IDs that lost log entries may have granted.
    pub(super) async fn skip_for(&self, loss: Loss) -> Command {
        self.survey.ask().await;
        let last_ms = self.state.read(|replica| replica.state.clock_ms());
        let time = self.survey.time().filter(|time| time.is_agreed);
        let knows_age = time.is_some_and(|time| last_ms <= time.unix_ms + Condition::CLOCK_TOLERANCE_MS);
        let loss = match loss {
            _ if knows_age => loss,
            Loss::Rollback { .. } => Loss::Rollback { since_ms: 0 },
            Loss::Copy | Loss::Unknown => Loss::Unknown,
        };
        // Fall back on an older command only if a member is known to need it. Recovery can't wait for a member that is
        // down: if that member runs an older version, it needs an upgrade to catch up.
        match (self.survey.knows_older_than(Command::Recover(loss).entry_version()), loss) {
            (false, _) => Command::Recover(loss),
            (true, Loss::Copy) => Command::Restore,
            (true, _) => Command::Repair,
        }
    }

    /// Whether grants may be missing from the log, because all members were down and may have been restored with older
    /// data.
    ///
    /// No grant is missing once this member has applied a command that was proposed in the term of the first leader or
    /// later: that leader was running after this member had started, and it skips IDs before its first command.
    /// Commands of earlier terms prove nothing, even if they are new to this member: another member may have had them
    /// on its disk.
    fn may_lack_grants(&self) -> bool {
        let last_commands = self.state.read(|replica| replica.last_commands);
        self.had_log && last_commands.is_none_or(|last| self.first_leader.get().is_none_or(|first| last < *first))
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
        let term = metrics.current_term;
        // A leader's term begins with an entry of its own. Until that is applied, the clock in the state may be behind
        // the timestamps of an earlier leader.
        let applied = || self.state.read(|replica| replica.last_applied.as_ref().map(|id| id.leader_id.term));
        (leads && applied() == Some(term)).then_some(term)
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
        let time = self.survey.time().ok_or(Failure::NotAppended(ProposalError::NoTime))?;
        if is_reset {
            self.stamps.reset();
            return Ok((term, time.unix_ms));
        }
        Ok((term, self.stamps.next(term, time, self.state.read(|replica| replica.state.clock_ms()))))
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

/// Sends the failure to all these callers.
fn answer_all(answers: impl IntoIterator<Item = oneshot::Sender<Answer>>, failure: &Failure) {
    for answer in answers {
        drop(answer.send(Err(failure.clone())));
    }
}

#[cfg(test)]
mod tests;
