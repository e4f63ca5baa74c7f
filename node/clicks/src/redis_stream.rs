//! The Redis stream with the clicks to count. Each entry is one chunk, all nodes read as one consumer group, and the
//! length is limited.
//!
//! Needs Redis 6.2 or later. If a command fails, it may still have been executed. That does no harm, because a repeated
//! chunk is recognized by its number.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use redis::streams::{StreamAutoClaimReply, StreamId, StreamInfoStreamReply, StreamReadReply};
use redis::{Pipeline, RedisError, RedisResult, Script};
use stint_model::ports::retention_clock::RetentionClock;
use tokio::sync::Notify;

use stint_redis::server::{Connection, RedisServer, Refusal};

/// The stream's Redis key. If deployments share a Redis, all but the first insert their ID into this key.
const STREAM: &str = "stint:clicks";
/// The stream for the last entries that could not be counted, so that people can inspect them.
const ASIDE: &str = "stint:clicks:aside";
/// The consumer group.
const GROUP: &str = "counters";
/// The field of an entry that holds the chunk.
const FIELD: &str = "chunk";
/// The field with the time at which the entry was sent. Older releases neither write nor read it.
const SENT_AT: &str = "at";
/// The stream takes no more entries when it has this many, so that none is ever trimmed unread. If all are full, they
/// take about 330 MB.
const MAX_ENTRIES: usize = 10_000;
/// Redis trims the stream at this length. It is only reached if very many nodes add entries at the same moment.
const TRIMMED_AT: usize = 2 * MAX_ENTRIES;
/// How many entries are kept for inspection.
const MAX_ASIDE: usize = 100;

/// Removes the group's consumers that were silent for `ARGV[2]` milliseconds and hold no entries. This must be one
/// atomic step, because a consumer's entries are removed with it.
const FORGET_CONSUMERS: &str = r"
local forgotten = 0
for _, consumer in ipairs(redis.call('XINFO', 'CONSUMERS', KEYS[1], ARGV[1])) do
  local fields = {}
  for n = 1, #consumer, 2 do fields[consumer[n]] = consumer[n + 1] end
  if fields.pending == 0 and fields.idle > tonumber(ARGV[2]) then
    redis.call('XGROUP', 'DELCONSUMER', KEYS[1], ARGV[1], fields.name)
    forgotten = forgotten + 1
  end
end
return forgotten
";

/// This process's client for the Redis stream of clicks.
#[derive(Clone, Debug)]
pub(super) struct ClickStream {
    server: RedisServer,
    consumer: String,
    clock: RetentionClock,
    /// Wakes the consumer of this process.
    wake: Arc<Notify>,
}

/// An entry's ID as numbers. After Redis' clock was set back, `unix_ms` stands still, and only `sequence` rises.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Position {
    pub(super) unix_ms: u64,
    sequence: u64,
}

/// One entry of the stream.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Entry {
    /// The entry's ID in Redis: a Unix time in milliseconds, and a sequence number.
    pub(super) id: String,
    /// Unix milliseconds by the database's clock, which also decides how long a counted chunk is remembered. For an
    /// entry from an older release, by Redis' clock.
    pub(super) sent_at: Option<u64>,
    /// The encoded chunk. `None` if the entry has no field `chunk`, or was deleted.
    pub(super) bytes: Option<Vec<u8>>,
    /// Whether another node has already processed and deleted the entry.
    pub(super) deleted: bool,
}

/// Why chunks were not added.
#[derive(Debug, thiserror::Error)]
pub(super) enum AddError {
    #[error("the stream is full: {0} entries are not counted yet")]
    Full(usize),
    /// Redis failed. The chunks may have been added.
    #[error("Redis doesn't accept clicks")]
    Redis(#[from] RedisError),
}

impl ClickStream {
    pub(super) fn new(server: RedisServer, process: u128, clock: RetentionClock) -> Self {
        Self { server, clock, consumer: format!("{process:032x}"), wake: Arc::default() }
    }

    /// Tells the consumer of this process that there may be something to read.
    pub(super) fn wake_consumer(&self) {
        self.wake.notify_one();
    }

    /// Waits for a call of [`ClickStream::wake_consumer`]. Returns at once if there was a call since the last wait.
    pub(super) async fn woken(&self) {
        self.wake.notified().await;
    }

    pub(super) const fn server(&self) -> &RedisServer {
        &self.server
    }

    /// Adds one entry for each of `chunks`.
    pub(super) async fn add(&self, chunks: &[Vec<u8>]) -> Result<(), AddError> {
        let stream = self.server.claim_key_space().await?.key(STREAM);
        let length = self.length().await?;
        if length >= MAX_ENTRIES {
            return Err(AddError::Full(length));
        }
        let mut connection = self.server.connection().await?;
        let mut adding = redis::pipe();
        for chunk in chunks {
            let add = adding.cmd("XADD").arg(&stream).arg("MAXLEN").arg("~").arg(TRIMMED_AT);
            add.arg("*").arg(FIELD).arg(chunk.as_slice()).arg(SENT_AT).arg(self.clock.stamp().get()).ignore();
        }
        self.send(&mut connection, &adding).await?;
        self.wake_consumer();
        Ok(())
    }

    /// Blocks `connection` until the stream has an entry, or for `time`. Returns whether it has one.
    pub(super) async fn has_entry_within(
        &self,
        connection: &mut Connection,
        time: Duration,
    ) -> Result<bool, RedisError> {
        let mut read = redis::cmd("XREAD");
        read.arg("COUNT").arg(1).arg("BLOCK").arg(millis(time)).arg("STREAMS").arg(self.key(STREAM).await?).arg("0");
        let reply: Option<StreamReadReply> = read.query_async(connection).await?;
        Ok(reply.is_some_and(|reply| reply.keys.iter().any(|key| !key.ids.is_empty())))
    }

    /// How many entries the stream has, both unread and unacknowledged.
    pub(super) async fn length(&self) -> Result<usize, RedisError> {
        let mut connection = self.server.connection().await?;
        self.report_error(redis::cmd("XLEN").arg(self.key(STREAM).await?).query_async(&mut connection).await)
    }

    /// The positions of the first and the last entry. `None` if there are none.
    pub(super) async fn extent(&self) -> Result<Option<RangeInclusive<Position>>, RedisError> {
        let mut connection = self.server.connection().await?;
        let info: StreamInfoStreamReply =
            redis::cmd("XINFO").arg("STREAM").arg(self.key(STREAM).await?).query_async(&mut connection).await?;
        let [first, last] = [info.first_entry, info.last_entry].map(|entry| Position::of(&entry.id));
        Ok(first.zip(last).map(|(first, last)| first..=last))
    }

    /// Creates the group, unless it exists. It reads from the beginning of the stream.
    pub(super) async fn create_group(&self) -> Result<(), RedisError> {
        let mut connection = self.server.connection().await?;
        let stream = self.key(STREAM).await?;
        let mut create = redis::cmd("XGROUP");
        create.arg("CREATE").arg(&stream).arg(GROUP).arg("0").arg("MKSTREAM");
        match create.query_async::<()>(&mut connection).await {
            Err(error) if error.code() == Some("BUSYGROUP") => Ok(()),
            // A full Redis refuses this even if the group exists. Its entries must still be counted, to make room.
            Err(error) if Refusal::of(&error) == Some(Refusal::Full) => {
                let mut consumers = redis::cmd("XINFO");
                consumers.arg("CONSUMERS").arg(&stream).arg(GROUP);
                self.report_error(consumers.exec_async(&mut connection).await.map_err(|_| error))
            }
            answer => self.report_error(answer),
        }
    }

    /// Reads at most `count` new entries. They stay pending for this process until it acknowledges them or another
    /// process claims them.
    ///
    /// With `held_after`, rereads this process's pending entries after that entry ID instead.
    pub(super) async fn read(&self, count: usize, held_after: Option<&str>) -> Result<Vec<Entry>, RedisError> {
        let mut connection = self.server.connection().await?;
        let stream = self.server.claim_key_space().await?.key(STREAM);
        let mut read = redis::cmd("XREADGROUP");
        read.arg("GROUP").arg(GROUP).arg(&self.consumer).arg("COUNT").arg(count).arg("STREAMS").arg(stream);
        read.arg(held_after.unwrap_or(">"));
        let reply: Option<StreamReadReply> = self.report_error(read.query_async(&mut connection).await)?;
        Ok(reply.into_iter().flat_map(|reply| reply.keys).flat_map(|key| key.ids).map(Entry::from).collect())
    }

    /// Takes over entries that another process has held for longer than `idle`, beginning at `cursor`. Also returns the
    /// next cursor, which is `0-0` at the end.
    pub(super) async fn claim(
        &self,
        idle: Duration,
        cursor: &str,
        count: usize,
    ) -> Result<(String, Vec<Entry>), RedisError> {
        let mut connection = self.server.connection().await?;
        let stream = self.server.claim_key_space().await?.key(STREAM);
        let mut claim = redis::cmd("XAUTOCLAIM");
        claim.arg(stream).arg(GROUP).arg(&self.consumer).arg(millis(idle)).arg(cursor).arg("COUNT").arg(count);
        let reply: StreamAutoClaimReply = self.report_error(claim.query_async(&mut connection).await)?;
        Ok((reply.next_stream_id, reply.claimed.into_iter().map(Entry::from).collect()))
    }

    /// Acknowledges and deletes the entries `settled`. First copies the entries in `aside` to a dead-letter stream.
    pub(super) async fn settle(&self, settled: &[String], aside: &[Entry]) -> Result<(), RedisError> {
        if settled.is_empty() {
            return Ok(());
        }
        let mut connection = self.server.connection().await?;
        let space = self.server.key_space().await?;
        // Not part of the pipeline below, because in Redis Cluster the dead-letter stream is in another hash slot.
        for bytes in aside.iter().filter_map(|entry| entry.bytes.as_deref()) {
            let mut add = redis::cmd("XADD");
            add.arg(space.key(ASIDE)).arg("MAXLEN").arg(MAX_ASIDE).arg("*").arg(FIELD).arg(bytes);
            // Ignore errors: if Redis is out of memory, the entries must still be deleted below.
            drop(self.report_error(add.exec_async(&mut connection).await));
        }
        let mut settling = redis::pipe();
        settling.cmd("XACK").arg(space.key(STREAM)).arg(GROUP).arg(settled).ignore();
        settling.cmd("XDEL").arg(space.key(STREAM)).arg(settled).ignore();
        self.send(&mut connection, &settling).await
    }

    /// Removes consumers that have been silent for `idle` and hold no entries. Their processes have ended.
    pub(super) async fn forget_consumers(&self, idle: Duration) -> Result<usize, RedisError> {
        let mut connection = self.server.connection().await?;
        let script = Script::new(FORGET_CONSUMERS);
        let mut call = script.key(self.key(STREAM).await?);
        call.arg(GROUP).arg(millis(idle));
        self.report_error(call.invoke_async(&mut connection).await)
    }

    async fn key(&self, name: &str) -> Result<Vec<u8>, RedisError> {
        Ok(self.server.key_space().await?.key(name))
    }

    async fn send(&self, connection: &mut Connection, pipeline: &Pipeline) -> Result<(), RedisError> {
        self.report_error(pipeline.query_async(connection).await)
    }

    /// Returns `answer` unchanged, but reports an error to `RedisServer`, which replaces a broken connection.
    fn report_error<T>(&self, answer: RedisResult<T>) -> RedisResult<T> {
        if let Err(error) = &answer {
            self.server.report_failure(error);
        }
        answer
    }
}

fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

impl Position {
    fn of(id: &str) -> Option<Self> {
        let (unix_ms, sequence) = id.split_once('-')?;
        Some(Self { unix_ms: unix_ms.parse().ok()?, sequence: sequence.parse().ok()? })
    }
}

impl From<StreamId> for Entry {
    fn from(read: StreamId) -> Self {
        let sent_at = read.get(SENT_AT).or_else(|| Some(Position::of(&read.id)?.unix_ms));
        Self { sent_at, bytes: read.get(FIELD), deleted: read.map.is_empty(), id: read.id }
    }
}
