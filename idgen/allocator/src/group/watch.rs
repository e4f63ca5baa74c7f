//! Monitors the members. A loop polls them once a second, or more often during a fault. With their answers, it checks
//! that the logs haven't diverged, advances this member's recovery, and notes who is silent or makes no progress. The
//! status and the hand-overs use these notes.

use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use tokio::time::{Instant, timeout};

use super::Group;
use super::event_log::SilenceLog;
use super::poller::Answers;
use crate::ports::coordination::Condition;
use crate::rpc::RecoveryState;
use crate::types::NodeId;

/// The interval between polls of the members while the group is healthy.
const CALM_INTERVAL: Duration = Duration::from_secs(1);
/// The interval between polls of the members while there is no leader, or a member is recovering.
const ALERT_INTERVAL: Duration = Duration::from_millis(200);
/// A lagging member that acknowledges no entry for this long counts as stuck.
const STUCK_AFTER: Duration = Duration::from_secs(2);
/// After this many unanswered polls in a row, this member reports the leader as unreachable.
const MAX_MISSED_ANSWERS: u32 = 3;

/// The polls in a row that this member's leader hasn't answered.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct MissedAnswers {
    leader: Option<NodeId>,
    count: u32,
    /// How many of the last ones failed although the leader's heartbeats arrived.
    despite_heartbeats: u32,
}

impl Group {
    /// Watches the members. Returns only if this member must stop, with the reason.
    pub(crate) async fn watch_members(&self) -> String {
        let mut silences = SilenceLog::default();
        loop {
            let answers = match self.poll_and_check_history().await {
                Ok(answers) => answers,
                Err(why) => return why.to_string(),
            };
            if let Err(error) = self.recover(&answers).await {
                return format!("writing to the data directory failed: {error}");
            }
            self.note_progress();
            self.note_leadership();
            self.note_missed_answer(&answers);
            let answered = answers.iter().map(|(&member, answer)| (member, answer.is_some())).collect();
            silences.observe(self.clock.monotonic(), &answered);
            let mut states =
                answers.values().flatten().map(|hello| hello.recovery_state).chain([self.recovery_state()]);
            let is_calm = states.all(|state| state == RecoveryState::Whole) && self.leader().is_some();
            let _ = timeout(if is_calm { CALM_INTERVAL } else { ALERT_INTERVAL }, self.distrusted.notified()).await;
        }
    }

    fn note_missed_answer(&self, answers: &Answers) {
        let leader = self.other_leader().map(|(leader, _)| leader);
        let silent = leader.filter(|leader| matches!(answers.get(leader), Some(None)));
        let is_heard = silent.is_some() && self.leader() == silent;
        let mut missed = self.missed_answers.lock();
        if missed.leader != silent {
            *missed = MissedAnswers { leader: silent, ..MissedAnswers::default() };
        }
        missed.count = missed.count.saturating_add(1);
        missed.despite_heartbeats = if is_heard { missed.despite_heartbeats.saturating_add(1) } else { 0 };
    }

    fn note_progress(&self) {
        let mut matched = self.raft.metrics().borrow_watched().replication.clone().unwrap_or_default();
        matched.retain(|&member, _| self.lag(member) > 0);
        let mut behind = self.behind.lock();
        behind.retain(|member, (last, _)| matched.get(member) == Some(last));
        for (member, last) in matched {
            behind.entry(member).or_insert_with(|| (last, Instant::now()));
        }
    }

    /// How long replication to a lagging member has made no progress, if at least [`STUCK_AFTER`]. Only the leader
    /// knows.
    pub(super) fn stuck_for(&self, member: NodeId) -> Option<Duration> {
        let (last, since) = self.behind.lock().get(&member).copied()?;
        let matched = *self.raft.metrics().borrow_watched().replication.as_ref()?.get(&member)?;
        let waited = since.elapsed();
        if matched == last && waited >= self.scaled(STUCK_AFTER) { Some(waited) } else { None }
    }

    /// Whether a member can contribute to a quorum if it answers: it is neither stuck nor recovering.
    pub(super) fn counts(&self, member: NodeId) -> bool {
        self.stuck_for(member).is_none() && !self.poller.is_recovering(member)
    }

    /// The free space on this member's disk.
    pub(crate) fn free_bytes(&self) -> Option<u64> {
        self.disk.free_bytes()
    }

    /// How long a write to this member's disk takes.
    pub(crate) fn write_time(&self) -> Duration {
        self.disk.write_time()
    }

    /// The last known leader, if it doesn't answer this member's calls. Its heartbeats may still arrive.
    pub(crate) fn cannot_call(&self) -> Option<NodeId> {
        let MissedAnswers { leader, count, .. } = *self.missed_answers.lock();
        if count >= MAX_MISSED_ANSWERS { leader } else { None }
    }

    /// Whether this member follows a leader that it can't call. It stores entries, but can pass on no command.
    pub(crate) fn is_one_way(&self) -> bool {
        let MissedAnswers { leader, despite_heartbeats, .. } = *self.missed_answers.lock();
        despite_heartbeats >= MAX_MISSED_ANSWERS && self.leader() == leader
    }

    /// The members' clocks, disks and logs, as this member knows them. It leaves out namespaces and patterns.
    pub(super) fn condition_of_members(&self) -> Condition {
        let own = self.identity.node_id;
        let group_ms = self.state.read(|replica| replica.state.clock_ms());
        let now_ms = self.poller.time().map(|time| time.unix_ms);
        let agreed = self.poller.time().filter(|time| time.is_agreed);
        let time_ahead_ms = agreed.map_or(0, |time| group_ms.saturating_sub(time.unix_ms));
        let mut condition = Condition::default();
        condition.time_ahead_ms = time_ahead_ms;
        let one_way = self.poller.current().into_iter().filter(|hello| hello.is_one_way).map(|hello| hello.node_id);
        condition.cannot_call_leader = one_way.collect();
        if self.is_one_way() {
            condition.cannot_call_leader.insert(own);
        }
        for member in self.poller.current().into_iter().map(|hello| hello.node_id).chain([own]) {
            let offset_ms = self.poller.clock_ms(member).zip(now_ms).and_then(|(ms, now)| ms.checked_signed_diff(now));
            condition.clock_offsets_ms.extend(offset_ms.map(|offset_ms| (member, offset_ms)));
            let free = if member == own { self.free_bytes() } else { self.poller.free_bytes(member) };
            condition.free_bytes.extend(free.map(|free| (member, free)));
            if self.poller.is_recovering(member) || (member == own && self.recovery_state() != RecoveryState::Whole) {
                condition.recovering.insert(member);
            } else if self.stuck_for(member).is_some() && (member == own || self.hears(member)) {
                // A member that has just died makes no progress either, and its last poll is still current.
                condition.stuck.insert(member);
            }
        }
        condition
    }
}
