//! The log as openraft sees it: all writes, durable or not.

use std::fmt::Debug;
use std::io;
use std::ops::{Bound, RangeBounds};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use futures_util::future::BoxFuture;
use openraft::storage::{IOFlushed, LogState, RaftLogStorage};
use openraft::{OptionalSend, RaftLogReader};
use parking_lot::Mutex;
use stint_allocator::disk::{Cluster, MemberDisk};
use stint_allocator::state_machine::SnapshotStore;
use stint_allocator::types::{Entry, LogId, SnapshotMeta, TypeConfig, Vote};
use tokio::sync::{mpsc, oneshot};

use super::{Op, Platter, Stored, Told, Write};

/// The log of one process. Clones share it, and it ends with the process.
#[derive(Clone)]
pub(crate) struct SimLog {
    platter: Platter,
    view: Arc<Mutex<Stored>>,
    queue: mpsc::Sender<Told>,
}

/// The disk that contains a log, as the code that monitors it sees it.
#[derive(Debug)]
pub(super) struct SimDisk(SimLog);

impl SimLog {
    pub(super) const fn new(platter: Platter, view: Arc<Mutex<Stored>>, queue: mpsc::Sender<Told>) -> Self {
        Self { platter, view, queue }
    }

    async fn hand_over(&self, op: Op, told: Told) -> io::Result<()> {
        let slot = self.queue.reserve().await.map_err(|_| io::Error::other("the disk is gone"))?;
        let mut view = self.view.lock();
        let write = Write { op, committed: view.committed };
        view.apply(write.clone());
        self.platter.take(write);
        slot.send(told);
        Ok(())
    }

    /// Queues a write and waits until it is durable.
    async fn write(&self, op: Op) -> io::Result<()> {
        let (waiter, done) = oneshot::channel();
        self.hand_over(op, Told::Waiter(waiter)).await?;
        done.await.map_err(|_| io::Error::other("the disk is gone"))?
    }
}

impl Debug for SimLog {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("SimLog")
    }
}

impl SimDisk {
    pub(super) const fn new(log: SimLog) -> Self {
        Self(log)
    }
}

impl RaftLogReader<TypeConfig> for SimLog {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> io::Result<Vec<Entry>> {
        let range = (range.start_bound().cloned(), range.end_bound().cloned());
        if matches!(range, (Bound::Included(start), Bound::Excluded(end)) if start >= end) {
            return Ok(Vec::new());
        }
        Ok(self.view.lock().entries.range(range).map(|(_, entry)| entry.clone()).collect())
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        Ok(self.view.lock().vote)
    }
}

impl RaftLogStorage<TypeConfig> for SimLog {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<TypeConfig>> {
        let view = self.view.lock();
        Ok(LogState { last_purged_log_id: view.purged, last_log_id: view.last() })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        self.write(Op::Vote(*vote)).await?;
        self.platter.voted(vote);
        Ok(())
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> io::Result<()> {
        self.view.lock().committed = committed;
        Ok(())
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId>> {
        Ok(self.view.lock().committed)
    }

    async fn append<I>(&mut self, entries: I, flushed: IOFlushed<TypeConfig>) -> io::Result<()>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        self.hand_over(Op::Append(entries.into_iter().collect()), Told::Core(flushed)).await
    }

    async fn truncate_after(&mut self, last_log_id: Option<LogId>) -> io::Result<()> {
        let from = last_log_id.as_ref().map_or(0, |id| id.index + 1);
        self.write(Op::Truncate { from }).await
    }

    async fn purge(&mut self, log_id: LogId) -> io::Result<()> {
        self.hand_over(Op::Purge { upto: log_id }, Told::Nobody).await
    }
}

impl SnapshotStore for SimLog {
    fn load(&self) -> io::Result<Option<(SnapshotMeta, Vec<u8>)>> {
        Ok(self.platter.snapshot())
    }

    fn save(&self, meta: &SnapshotMeta, state: Vec<u8>) -> BoxFuture<'static, io::Result<()>> {
        let (log, op) = (self.clone(), Op::Snapshot(meta.clone(), state));
        Box::pin(async move { log.write(op).await })
    }
}

#[async_trait]
impl MemberDisk for SimDisk {
    fn failure(&self) -> Option<String> {
        None
    }

    fn waiting(&self) -> Duration {
        let times = turmoil::sim_elapsed().zip(self.0.platter.contents().flushing_since);
        times.map_or(Duration::ZERO, |(now, since)| now.saturating_sub(since))
    }

    fn write_time(&self) -> Duration {
        self.waiting().max(self.0.platter.contents().last_flush)
    }

    fn entries_written(&self) -> u64 {
        0
    }

    async fn join_cluster(&self, cluster: Cluster) -> io::Result<()> {
        self.0.write(Op::Join(cluster)).await
    }

    fn is_copy(&self) -> bool {
        self.0.platter.is_copy()
    }

    async fn mark_as_original(&self) -> io::Result<()> {
        self.0.platter.mark_as_original();
        Ok(())
    }

    async fn mark_as_copy(&self) -> io::Result<()> {
        self.0.platter.mark_as_copy();
        Ok(())
    }

    async fn close(&self) {
        // This waits for everything else in the queue.
        let _ = self.0.write(Op::Nothing).await;
    }
}
