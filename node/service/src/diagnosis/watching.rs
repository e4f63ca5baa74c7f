//! The overview for those who ask again and again. Open pages share a trial commit, because each one writes to all
//! disks. The metrics make none.

use std::collections::BTreeSet;
use std::time::Duration;

use stint_model::access::permit::{Administer, Permit};
use stint_model::ports::coordination::{ClusterStatus, Condition, CoordinationError, Listed};
use stint_model::ports::error_chain::Chain;

use super::{Contact, InspectCluster, Member, MemberState, Overview};

const TRIAL_INTERVAL: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(super) struct Memory {
    /// When the next trial is due, on the monotonic clock.
    next_trial: Duration,
    trial: Trial,
    /// The members in the last status.
    members: Vec<Member>,
    /// The allocators' condition in the last status.
    condition: Condition,
}

/// What the last trial has found, and how far the log was at its end.
#[derive(Debug, Default)]
struct Trial {
    term: u64,
    last_log_index: Option<u64>,
    last_applied_index: Option<u64>,
    commit_error: Option<String>,
    stuck: BTreeSet<u64>,
}

impl InspectCluster {
    /// Like [`Self::inspect`], but all calls together make at most one trial commit in ten seconds.
    pub async fn watch(&self, _: &Permit<Administer>) -> Overview {
        self.overview_with(self.shared_status()).await
    }

    /// Like [`Self::inspect`], but without a trial commit.
    pub async fn observe(&self) -> Overview {
        self.overview_with(self.allocator.status_with(&Listed::Refusing)).await
    }

    /// Like [`Self::known`], with the allocators' last known condition, such as their paused namespaces.
    pub fn remembered(&self) -> Overview {
        let condition = self.memory.lock().condition.clone();
        Overview { condition, ..self.known() }
    }

    async fn overview_with(
        &self,
        status: impl Future<Output = Result<(ClusterStatus, Condition), CoordinationError>>,
    ) -> Overview {
        let mut overview = Overview { asked_at_ms: self.clock.unix_ms(), ..self.known() };
        if overview.contact.is_none() {
            return overview;
        }
        let (status, pools) = tokio::join!(status, self.allocator.worker_pools());
        let has_answered = pools.is_ok();
        overview.pools = pools.map_or_default(|all| all.pools);
        // The node's own check of the allocators can be two seconds old, which is longer than a failover.
        overview.contact = match (&status, overview.contact) {
            (Ok((_, Condition { commit_error: Some(error), .. })), _) => Some(Contact::Lost(error.clone())),
            (_, known) if overview.is_embedded => known,
            (Ok((_, Condition { has_working_leader: Some(true), .. })), _) => Some(Contact::Works),
            (Ok((status, _)), _) if status.leader.is_none() => Some(Contact::Lost("there is no leader".to_owned())),
            (Err(error), Some(Contact::Works)) if has_answered => {
                overview.status_error = Some(Chain(error).to_string());
                Some(Contact::Works)
            }
            (Err(error), Some(Contact::Works)) => Some(Contact::Lost(Chain(error).to_string())),
            (_, known) => known,
        };
        let mut memory = self.memory.lock();
        if let Ok((status, condition)) = status {
            memory.condition.clone_from(&condition);
            (overview.allocators, overview.condition) = (Some(status), condition);
            let gone = |member| Member { state: MemberState::Unreachable, ..member };
            memory.members = overview.members().into_iter().map(gone).collect();
        } else if overview.status_error.is_none() {
            overview.last_known.clone_from(&memory.members);
        }
        overview
    }

    async fn shared_status(&self) -> Result<(ClusterStatus, Condition), CoordinationError> {
        let is_due = self.memory.lock().claim_trial(self.clock.monotonic());
        if is_due {
            let (status, condition) = self.allocator.tested_status(&Listed::Refusing).await?;
            self.memory.lock().trial = Trial::new(&status, &condition);
            return Ok((status, condition));
        }
        let (mut status, mut condition) = self.allocator.status_with(&Listed::Refusing).await?;
        self.memory.lock().trial.add_to(&mut status, &mut condition);
        Ok((status, condition))
    }
}

impl Memory {
    /// Whether the caller must make the next trial.
    fn claim_trial(&mut self, now: Duration) -> bool {
        let is_due = now >= self.next_trial;
        if is_due {
            self.next_trial = now + TRIAL_INTERVAL;
        }
        is_due
    }
}

impl Trial {
    fn new(status: &ClusterStatus, condition: &Condition) -> Self {
        let &ClusterStatus { term, last_log_index, last_applied_index, .. } = status;
        let (commit_error, stuck) = (condition.commit_error.clone(), condition.stuck.clone());
        Self { term, last_log_index, last_applied_index, commit_error, stuck }
    }

    /// Adds the findings to a later status, unless the log's progress disproves them.
    fn add_to(&self, status: &mut ClusterStatus, condition: &mut Condition) {
        if status.term != self.term || status.leader.is_none() {
            return;
        }
        if status.last_applied_index <= self.last_applied_index {
            condition.commit_error.clone_from(&self.commit_error);
        }
        for member in status.members.iter_mut().filter(|member| self.stuck.contains(&member.node_id)) {
            if member.matched_index.take_if(|matched| Some(*matched) < self.last_log_index).is_some() {
                condition.stuck.insert(member.node_id);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use stint_model::ports::coordination::MemberStatus;

    use super::*;

    #[test]
    fn a_hung_disk_is_shown_until_the_member_writes_again() {
        let (commit_error, stuck) = (Some("too slow".to_owned()), [2].into());
        let trial = Trial { term: 3, last_log_index: Some(8), last_applied_index: Some(7), commit_error, stuck };
        let findings = |term, last_applied_index, matched_index| {
            let (address, incarnation) = Default::default();
            let members = vec![MemberStatus { node_id: 2, address, incarnation, is_voter: true, matched_index }];
            let mut status = ClusterStatus { leader: Some(1), term, last_applied_index, members, ..Default::default() };
            let mut condition = Condition::default();
            trial.add_to(&mut status, &mut condition);
            (condition.commit_error.is_some(), condition.stuck.contains(&2))
        };
        assert_eq!(findings(3, Some(7), Some(7)), (true, true));
        assert_eq!(findings(3, Some(8), Some(7)), (false, true));
        assert_eq!(findings(3, Some(8), Some(8)), (false, false));
        assert_eq!(findings(4, Some(7), Some(7)), (false, false));
    }

    #[test]
    fn a_trial_is_due_every_ten_seconds() {
        let mut memory = Memory::default();
        let due: Vec<_> = (5..30).filter(|second| memory.claim_trial(Duration::from_secs(*second))).collect();
        assert_eq!(due, [5, 15, 25]);
    }
}
