//! Updates a member's metrics once a second.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;
use tokio::time::interval;

use super::Group;
use super::leader::silence;
use crate::metrics::{ConditionMetrics, MemberMetrics, PoolMetrics};

/// How often the gauges are set.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);
/// How many namespaces are read with one lock of the state.
const NAMESPACES_AT_ONCE: usize = 100;

impl Group {
    /// Updates the metrics, and logs changes of the leader and of the disk's speed; never returns.
    pub async fn report(&self, metrics: &MemberMetrics) {
        tokio::join!(self.update_metrics(metrics), self.log_changes());
    }

    async fn update_metrics(&self, metrics: &MemberMetrics) {
        let mut ticks = interval(REPORT_INTERVAL);
        let mut term = None;
        loop {
            ticks.tick().await;
            self.report_once(metrics, &mut term);
            self.report_namespaces(metrics).await;
        }
    }

    /// Updates the metrics of all namespaces, a few at a time, so that commands don't wait for all of them.
    ///
    /// All namespaces that match a pattern such as `tickets.*` share one gauge. It shows the fullest namespace, or the
    /// used fraction of the pattern's `max_namespaces` if that is higher.
    async fn report_namespaces(&self, metrics: &MemberMetrics) {
        let mut highest: BTreeMap<_, _> = self
            .state
            .read(|replica| replica.state.patterns().map(|it| (it.prefix.clone(), it.used_ratio())).collect());
        let mut after = None;
        loop {
            after = self.state.read(|replica| {
                let (state, mut last) = (&replica.state, None);
                for namespace in state.namespaces_after(after.take()).take(NAMESPACES_AT_ONCE) {
                    let label = state.prefix_of(namespace.name).unwrap_or(namespace.name);
                    let used = highest.entry(label.clone()).or_insert(0.0);
                    if !state.is_retired(namespace.name) {
                        *used = state.used_ratio(&namespace).max(*used);
                    }
                    last = Some(namespace.name);
                }
                last.cloned()
            });
            if after.is_none() {
                return metrics.namespace_used.set_all(highest);
            }
            tokio::task::yield_now().await;
        }
    }

    /// Updates the metrics of the pools of Snowflake worker IDs; never returns.
    pub async fn report_pools(&self, metrics: &PoolMetrics) {
        let mut ticks = interval(REPORT_INTERVAL);
        loop {
            ticks.tick().await;
            for pool in self.pools().pools {
                metrics.workers.set(pool.name.clone(), pool.workers.size().into());
                metrics.blocked.set(pool.name, pool.blocked.into());
            }
        }
    }

    /// Updates the metrics of the clocks, the disk and the paused namespaces, and logs new pauses; never returns.
    #[expect(clippy::cast_precision_loss, reason = "rounding above 2^53 does no harm")]
    pub async fn report_condition(&self, metrics: &ConditionMetrics) {
        let (mut ticks, mut logged) = (interval(REPORT_INTERVAL), BTreeSet::new());
        loop {
            ticks.tick().await;
            let condition = self.condition_of_members();
            let now_ms = self.now_ms();
            let now_paused: BTreeSet<_> = self.state.read(|replica| {
                let state = &replica.state;
                let in_use = state.paused().iter().filter(|name| !state.is_retired(name));
                in_use.filter(|name| self.is_paused(state, name, now_ms)).cloned().collect()
            });
            let offset_ms = condition.clock_offsets_ms.get(&self.identity.node_id);
            metrics.clock_offset.set(offset_ms.map_or(f64::NAN, |ms| *ms as f64 / 1e3));
            metrics.time_ahead.set(condition.time_ahead_ms as f64 / 1e3);
            metrics.paused.set(now_paused.len() as f64);
            let noticed_ms = self.state.read(|replica| replica.state.noticed_rollback(now_ms).map(|it| it.at_ms));
            metrics.rollback_noticed.set((noticed_ms.unwrap_or(0) / 1_000) as f64);
            metrics.exported.set((self.state.read(|replica| replica.state.exported_at_ms()) / 1_000) as f64);
            metrics.free_bytes.set(self.free_bytes().map_or(f64::NAN, |bytes| bytes as f64));
            if let Some(namespace) = now_paused.difference(&logged).next() {
                let paused = now_paused.len();
                tracing::warn!(
                    %namespace,
                    paused,
                    "a namespace is paused: see \"Resume a namespace\" in docs/running/backup.md"
                );
            }
            if let Some(namespace) = logged.difference(&now_paused).next() {
                tracing::info!(%namespace, paused = now_paused.len(), "a namespace is no longer paused");
            }
            logged = now_paused;
        }
    }

    #[expect(clippy::cast_precision_loss, reason = "rounding above 2^53 does no harm")]
    fn report_once(&self, metrics: &MemberMetrics, last_term: &mut Option<u64>) {
        let raft = self.raft.metrics().borrow_watched().clone();
        let is_led = self.is_led(&raft);
        let leads = is_led && raft.state == ServerState::Leader;
        let commits = !self.proposer.is_stuck();
        metrics.is_leader.set(if leads && commits { 1.0 } else { 0.0 });
        metrics.has_leader.set(if is_led && raft.current_leader.is_some() && commits { 1.0 } else { 0.0 });
        metrics.term.set(raft.current_term as f64);
        let before = last_term.replace(raft.current_term);
        metrics.elections.increment(before.map_or(0, |before| raft.current_term.saturating_sub(before)));
        metrics.last_log_index.set(raft.last_log_index.unwrap_or(0) as f64);
        metrics.snapshot_index.set(raft.snapshot.as_ref().map_or(0, |id| id.index) as f64);
        metrics.voters.set(raft.membership_config.voter_ids().count() as f64);
        let (applied, leases) = self.state.read(|replica| {
            (replica.last_applied.as_ref().map_or(0, |id| id.index), replica.state.worker_totals().live)
        });
        metrics.applied_index.set(applied as f64);
        metrics.worker_leases.set(leases as f64);
        metrics.entries_written.absolute(self.disk.entries_written());
        metrics.audit_violations.absolute(self.state.audit().violations());
        metrics.stamps_refused.absolute(self.proposer.stamps.refused());
        metrics.lag.clear();
        metrics.silence.clear();
        for &member in raft.heartbeat.iter().flat_map(|heard| heard.keys()).filter(|_| leads) {
            let silence = silence(&raft, member).map_or(f64::INFINITY, |silence| silence.as_secs_f64());
            // A member whose disk hangs still answers heartbeats.
            metrics.silence.set(member, silence.max(self.stuck_for(member).unwrap_or_default().as_secs_f64()));
        }
        for &member in raft.replication.iter().flat_map(|matched| matched.keys()).filter(|_| leads) {
            metrics.lag.set(member, self.lag(member) as f64);
        }
    }
}
