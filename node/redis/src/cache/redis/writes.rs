//! The task that writes to Redis. It writes all waiting values together, and drops those that waited too long or are
//! outdated.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join_all;
use redis::RedisError;
use stint_idgen::Key;
use stint_model::links::link::Link;
use stint_model::links::ports::change_feed::FeedPosition;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use super::Shared;
use super::keys::hash;
use super::session::is_moving;
use super::trust::TrustScope;
use super::value::{self, Stamp};
use crate::server::CHANNEL;

/// How many values one call of the script stores.
const VALUES_PER_CALL: usize = 128;
/// Writes that were queued for longer are dropped. They could be stale, and the node remembers changes of links for
/// only a minute.
const MAX_WAIT: Duration = Duration::from_secs(10);
/// How long a value is kept, in seconds. It varies by a tenth, so that values that were stored together don't expire
/// together.
const TTL_SECS: u64 = 24 * 60 * 60;

/// Something to write.
#[derive(Debug)]
pub(super) enum Write {
    Link(Arc<Link>, FeedPosition),
    /// Maps an alias, given by its name in the cache, to the key of its link.
    Key(Vec<u8>, Key, FeedPosition),
    /// An announcement to the other nodes that something changed.
    Announcement,
}

/// A write in the queue.
#[derive(Debug)]
pub(super) struct Waiting {
    pub(super) write: Write,
    pub(super) since: Duration,
}

/// Writes what is queued, until `stop` is cancelled.
pub(super) async fn write(shared: Arc<Shared>, mut waiting: mpsc::Receiver<Waiting>, stop: CancellationToken) {
    let mut batch = Vec::new();
    loop {
        let received = tokio::select! {
            received = waiting.recv_many(&mut batch, VALUES_PER_CALL) => received,
            () = stop.cancelled() => return,
        };
        if received == 0 {
            return stop.cancelled().await;
        }
        shared.write(batch.drain(..)).await;
    }
}

impl Shared {
    async fn write(&self, batch: impl Iterator<Item = Waiting>) {
        let Some(scope) = self.trust.scope() else {
            self.metrics.dropped_untrusted.increment(batch.count() as u64);
            return;
        };
        let mut values = Vec::new();
        let mut is_announced = false;
        for waiting in batch {
            match self.to_store(waiting, &scope) {
                Some(Stored::Value(name, bytes)) => values.push((name, bytes)),
                Some(Stored::Announcement) => is_announced = true,
                None => self.metrics.dropped_stale.increment(1),
            }
        }
        match self.store(&scope, values, is_announced).await {
            Ok(()) => {}
            // A failed write makes no cached value stale, so the node keeps reading from Redis, even if Redis is out of
            // memory.
            Err(error) if is_moving(&error) || self.server.report_refusal(&error) => self.metrics.errors.increment(1),
            Err(error) => self.failed(scope.session, &error),
        }
    }

    /// What to send to Redis for a queued write. `None` if the write must be dropped.
    ///
    /// A link can change while its write waits in the queue. The minimum version in Redis would refuse the old value,
    /// but it expires. So a write that has waited too long is dropped, and so is one that this node knows is outdated.
    fn to_store(&self, waiting: Waiting, scope: &TrustScope) -> Option<Stored> {
        let is_late = self.clock.monotonic() > waiting.since + MAX_WAIT;
        match waiting.write {
            Write::Announcement => Some(Stored::Announcement),
            Write::Link(link, as_of) => {
                let stamp = Stamp { version: link.version, as_of };
                let is_stale = link.version < self.local.min_version(link.key);
                if is_late || is_stale || !stamp.fits(scope) {
                    return None;
                }
                let name = self.names.link(link.key);
                let bytes = value::encode_link(&name, &link, as_of);
                Some(Stored::Value(name, bytes))
            }
            Write::Key(name, key, as_of) => {
                let stamp = Stamp { version: 0, as_of };
                if is_late || !stamp.fits(scope) {
                    return None;
                }
                let bytes = value::encode_key(&name, key, as_of);
                Some(Stored::Value(name, bytes))
            }
        }
    }

    async fn store(
        &self,
        scope: &TrustScope,
        values: Vec<(Vec<u8>, Vec<u8>)>,
        is_announced: bool,
    ) -> Result<(), RedisError> {
        let Some(mut connection) = self.connection(scope.session).await else { return Ok(()) };
        let layout = scope.session.layout;
        let put = async |(section, values): (usize, Vec<(Vec<u8>, _)>)| {
            let mut call = self.scripts.put.key(self.names.bookmark(layout, section));
            call.arg(self.bookmarks.expected(section));
            for (name, bytes) in values {
                call.arg(bytes).arg(ttl_secs(&name)).key(self.names.key(layout, section, name));
            }
            call.invoke_async::<i64>(&mut connection.clone()).await
        };
        if try_join_all(layout.divide(values).into_iter().map(put)).await?.contains(&-1) {
            self.lose(scope.session);
        }
        if is_announced {
            redis::cmd("PUBLISH").arg(CHANNEL).arg("1").exec_async(&mut connection).await?;
        }
        Ok(())
    }
}

enum Stored {
    Value(Vec<u8>, Vec<u8>),
    Announcement,
}

/// A TTL with jitter: between 90% and 110% of a day, derived from the hash of `name`.
fn ttl_secs(name: &[u8]) -> u64 {
    TTL_SECS * 9 / 10 + (hash(name) >> 20) % (TTL_SECS / 5)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ttls_are_spread_over_a_fifth_of_a_day() {
        let ttls: Vec<_> = (0..1000_u64).map(|name| ttl_secs(&name.to_be_bytes())).collect();
        let (least, most) = (ttls.iter().min().unwrap(), ttls.iter().max().unwrap());
        assert!(*least >= TTL_SECS * 9 / 10 && *most < TTL_SECS * 11 / 10, "{least} {most}");
        assert!(most - least > TTL_SECS / 6, "{least} {most}");
    }
}
