//! Begins a cache session, and reads and invalidates values in it. Each command checks the node's *bookmark*, a counter
//! in Redis that reveals data loss. `trust.rs` explains the protocol.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures_util::future::{join_all, try_join_all};
use redis::{RedisError, RedisResult};
use stint_idgen::Key;
use tokio::sync::Mutex;

use super::keys::{Layout, MAX_SECTIONS};
use super::trust::Session;
use super::{Fetched, Shared, value};
use crate::server::{Connection, KeySpace, within};

/// The TTL of a minimum version, which keeps older versions of a link out of Redis. It is much longer than a write
/// may be queued, or a replica may lag.
const MIN_VERSION_KEPT: Duration = Duration::from_mins(10);
/// The TTL of a node's *bookmark*, its counter in Redis that reveals data loss. Each recorded change renews it. If it
/// expires, the node assumes data loss and begins a new session.
const BOOKMARK_KEPT: Duration = Duration::from_hours(24);
/// How many changes one call of the script records. It blocks Redis for well under a millisecond.
const CHANGES_PER_CALL: usize = 200;

/// The numbers that this node has written to its bookmarks: counters in Redis that reveal data loss by going backwards.
#[derive(Debug, Default)]
pub(super) struct Bookmarks {
    /// The last counter value sent to Redis. The lock is held until Redis has answered.
    sent: Mutex<u64>,
    confirmed: [AtomicU64; MAX_SECTIONS],
}

impl Bookmarks {
    /// The last number that Redis confirmed for this section's bookmark. Reading a lower number means that Redis has
    /// lost data.
    pub(super) fn expected(&self, section: usize) -> u64 {
        self.confirmed[section].load(Ordering::Acquire)
    }
}

/// Whether a command failed because Redis Cluster is migrating its slot. Cached values stay valid in that case.
pub(super) fn is_moving(error: &RedisError) -> bool {
    matches!(error.code(), Some("TRYAGAIN" | "ASK"))
}

impl Shared {
    /// Begins a cache session: writes a new number to the node's *bookmarks*, the counters in Redis that reveal data
    /// loss.
    pub(super) async fn begin_session(&self) -> RedisResult<Session> {
        let (connection, generation) = self.server.connection_with_generation().await?;
        let space = self.server.claim_key_space().await.inspect_err(|error| self.note_error(error))?;
        let layout = self.layout(&connection, space)?;
        let mut sent = self.bookmarks.sent.lock().await;
        *sent += 1;
        let session = Session { generation, number: *sent, layout };
        let write = async |section: usize| {
            let mut command = redis::cmd("SET");
            command
                .arg(self.names.bookmark(layout, section))
                .arg(session.number)
                .arg("EX")
                .arg(BOOKMARK_KEPT.as_secs());
            command.exec_async(&mut connection.clone()).await?;
            self.bookmarks.confirmed[section].store(session.number, Ordering::Release);
            Ok(())
        };
        try_join_all((0..layout.sections()).map(write)).await.inspect_err(|error| self.failed(session, error))?;
        Ok(session)
    }

    /// Decides how keys are named. In Redis Cluster, keys always contain the deployment ID, because one shard can lose
    /// the record of who owns the keys without an ID while other shards keep those keys.
    fn layout(&self, connection: &Connection, space: KeySpace) -> RedisResult<Layout> {
        let has_slots = connection.has_slots();
        Ok(Layout { space: if has_slots { KeySpace::Further(self.server.deployment()?) } else { space }, has_slots })
    }

    /// The connection on which `session` began. If that connection is gone, ends the session and returns `None`.
    pub(super) async fn connection(&self, session: Session) -> Option<Connection> {
        match self.server.connection_with_generation().await {
            Ok((connection, generation)) if generation == session.generation => Some(connection),
            _ => {
                self.lose(session);
                None
            }
        }
    }

    /// Stops trusting Redis if any section (hash tag) of the cache has lost data.
    pub(super) async fn check_session(&self, session: Session) {
        join_all((0..session.layout.sections()).map(|section| self.read(session, section, Vec::new()))).await;
    }

    /// Reads cached values, with one Redis command for each section (hash tag) of the cache.
    pub(super) async fn fetch(&self, names: Vec<Vec<u8>>) -> Vec<Fetched> {
        let mut found = vec![None; names.len()];
        let Some(scope) = self.trust.scope() else { return found };
        let read = async |(section, named): (usize, Vec<(Vec<u8>, usize)>)| {
            let (names, places): (Vec<_>, Vec<_>) = named.into_iter().unzip();
            places.into_iter().zip(self.read(scope.session, section, names).await.unwrap_or_default())
        };
        let sections = scope.session.layout.divide(names.into_iter().zip(0..));
        for (place, bytes) in join_all(sections.into_iter().map(read)).await.into_iter().flatten() {
            found[place] = bytes.map(|bytes| (scope, bytes));
        }
        found
    }

    async fn read(&self, session: Session, section: usize, names: Vec<Vec<u8>>) -> Option<Vec<Option<Vec<u8>>>> {
        let mut connection = self.connection(session).await?;
        let mut command = redis::cmd("MGET");
        for name in names {
            command.arg(self.names.key(session.layout, section, name));
        }
        command.arg(self.names.bookmark(session.layout, section));
        let expected = self.bookmarks.expected(section);
        let asking = command.query_async::<Vec<Option<Vec<u8>>>>(&mut connection);
        match within(self.server.timeouts().redirect, asking).await {
            Ok(mut values) => {
                self.metrics.shared_reads.succeeded();
                let bookmark = values.pop().flatten().and_then(|digits| str::from_utf8(&digits).ok()?.parse().ok());
                if bookmark >= Some(expected) {
                    return Some(values);
                }
                self.lose(session);
            }
            Err(error) if is_moving(&error) => self.metrics.errors.increment(1),
            Err(error) => self.failed(session, &error),
        }
        None
    }

    /// Invalidates changed links in Redis, in batches. Returns true if all changes were certainly recorded in the
    /// current session. It also runs without a session, because other nodes may be reading the cache.
    pub(super) async fn record_changes(&self, timeline: u32, changes: &[(Key, i64)]) -> bool {
        let session = self.trust.session();
        for chunk in changes.chunks(CHANGES_PER_CALL) {
            if !matches!(self.record_chunk(timeline, chunk).await, Ok(true)) {
                session.inspect(|session| self.lose(*session));
                return false;
            }
        }
        session.is_some_and(|session| session.generation == self.server.generation())
    }

    /// Invalidates one batch of changed links. Returns `false` if a bookmark shows that Redis has lost data.
    async fn record_chunk(&self, timeline: u32, changes: &[(Key, i64)]) -> RedisResult<bool> {
        let mut sent = self.bookmarks.sent.lock().await;
        let (connection, generation) = self.server.connection_with_generation().await?;
        let layout = self.layout(&connection, self.server.key_space().await?)?;
        *sent += 1;
        let record = async |(section, versions): (usize, Vec<(Vec<u8>, i64)>)| {
            let mut call = self.scripts.note.key(self.names.bookmark(layout, section));
            call.arg(self.bookmarks.expected(section))
                .arg(*sent)
                .arg(BOOKMARK_KEPT.as_secs())
                .arg(MIN_VERSION_KEPT.as_secs());
            for (name, version) in versions {
                call.arg(value::encode_min_version(&name, timeline, version))
                    .key(self.names.key(layout, section, name));
            }
            let was_expected: bool = call.invoke_async(&mut connection.clone()).await?;
            self.bookmarks.confirmed[section].store(*sent, Ordering::Release);
            Ok(was_expected)
        };
        let sections = layout.divide(changes.iter().map(|(key, version)| (self.names.link(*key), *version)));
        let answers = try_join_all(sections.into_iter().map(record)).await.inspect_err(|error| {
            self.note_error(error);
            self.server.report_failure_of(generation, error);
        })?;
        Ok(!answers.contains(&false))
    }
}
