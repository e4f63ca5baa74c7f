//! Recognizes visitors within a day without knowing who they are. A visitor's address and browser are hashed with a
//! random salt, which all nodes share, and which is deleted from the database on the next day. After that, nobody can
//! find out to whom a hash belongs.

use std::hash::Hasher as _;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use siphasher::sip::SipHasher24;
use stint_model::access::rate::Client;
use stint_model::links::ports::click_store::{ClickStore, Salt};
use stint_model::links::statistics::period::Day;
use stint_model::ports::entropy::{Entropy, random_128};
use stint_model::ports::retention_clock::RetentionClock;
use stint_tasks::cleanup::agreed_time;
use stint_telemetry::failing::TaskMonitor;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

/// How often the salts are read from the database. Each read includes tomorrow's salt, so it is known in time.
const READ_EVERY: Duration = Duration::from_hours(1);
const RETRY_AFTER: Duration = Duration::from_secs(1);
/// How long a node that starts waits for the first salts before it counts visits without them.
const FIRST_WITHIN: Duration = Duration::from_secs(1);

/// The salts of today and tomorrow.
#[derive(Debug)]
pub(super) struct Salts {
    /// A day, and the salts for that day and the next. `None` until the first read from the database.
    known: watch::Sender<Option<(Day, [Salt; 2])>>,
    /// The fallback for days whose shared salt can't be read. It differs between nodes, so a visitor then counts once
    /// per node.
    own: Salt,
}

impl Salts {
    pub(super) fn new(entropy: &dyn Entropy) -> Self {
        Self { known: watch::Sender::new(None), own: random_128(entropy) }
    }

    fn of(&self, day: Day) -> Salt {
        let known = *self.known.borrow();
        let shared = known.and_then(|(first, salts)| salts.get(usize::try_from(day.0 - first.0).ok()?).copied());
        shared.unwrap_or(self.own)
    }

    /// Resolves when the salts are known, or can't be read for now.
    pub(super) async fn known(&self) {
        let mut known = self.known.subscribe();
        let _ = timeout(FIRST_WITHIN, known.wait_for(Option::is_some)).await;
    }

    /// The hash that identifies a visitor on `day`. Only the prefix of an IPv6 address is hashed, because phones rotate
    /// the rest.
    pub(super) fn hash(&self, day: Day, sender: IpAddr, agent: &[u8]) -> u32 {
        let mut hasher = SipHasher24::new_with_key(&self.of(day));
        let network = match Client::at(sender) {
            Client::V4(address) => address.into(),
            Client::V6(network) | Client::Key(network) => network,
        };
        hasher.write(&network.to_be_bytes());
        hasher.write(agent);
        let [a, b, c, d, ..] = hasher.finish().to_le_bytes();
        u32::from_le_bytes([a, b, c, d])
    }

    /// Keeps the salts up to date; never returns.
    pub(super) async fn keep(
        self: Arc<Self>,
        store: Arc<dyn ClickStore>,
        clock: RetentionClock,
        entropy: Arc<dyn Entropy>,
        mut monitor: TaskMonitor,
    ) {
        loop {
            let today = Day::of(agreed_time(&clock).await);
            let outcome = store.visitor_salts(today, [random_128(&*entropy), random_128(&*entropy)]).await;
            monitor.note_and_log(&outcome);
            let pause = outcome.map_or(RETRY_AFTER, |salts| {
                self.known.send_replace(Some((today, salts)));
                READ_EVERY
            });
            sleep(pause).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use stint_model::ports::entropy::OsEntropy;

    use super::*;

    #[test]
    fn a_visitor_has_the_same_hash_on_all_nodes_and_another_one_on_the_next_day() {
        let nodes = [Salts::new(&OsEntropy), Salts::new(&OsEntropy)];
        let sender = IpAddr::from([192, 0, 2, 7]);
        let hashes = |day| nodes.each_ref().map(|node| node.hash(Day(day), sender, b"Firefox"));
        let [one, other] = hashes(20_000);
        assert_ne!(one, other, "without shared salts");
        for node in &nodes {
            node.known.send_replace(Some((Day(20_000), [[1; 16], [2; 16]])));
        }
        let (today, tomorrow, later) = (hashes(20_000), hashes(20_001), hashes(20_002));
        assert!(today[0] == today[1] && tomorrow[0] == tomorrow[1] && today != tomorrow && later[0] != later[1]);
        assert_ne!(nodes[0].hash(Day(20_000), sender, b"Chrome"), today[0]);
        assert_ne!(nodes[0].hash(Day(20_000), [192, 0, 2, 8].into(), b"Firefox"), today[0]);
    }
}
