//! Measures the round trips to the other members, and finds out whether `cluster.round_trip` allows for them.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use futures_util::future::join_all;
use openraft::async_runtime::WatchReceiver;
use parking_lot::Mutex;
use tokio::time::{Instant, sleep};

use super::Group;
use crate::metrics::GaugePer;
use crate::ports::coordination::Condition;
use crate::types::NodeId;

/// A member's round trip is the fastest of this many polls. The slower ones have met a busy process or a lost packet.
const KEPT_POLLS: usize = 10;
/// With fewer polls, the round trip is shown, but not judged.
const JUDGED_FROM: usize = 5;
/// The round trip of a member that hasn't answered for this long is unknown.
const KNOWN_FOR: Duration = Duration::from_secs(3);
const INTERVAL: Duration = Duration::from_secs(1);

/// The durations of the last answered polls of each member, and when the last one ended.
#[derive(Debug, Default)]
pub(super) struct RoundTrips(Mutex<BTreeMap<NodeId, (VecDeque<Duration>, Instant)>>);

impl RoundTrips {
    pub(super) fn note(&self, member: NodeId, took: Duration) {
        let mut all = self.0.lock();
        let (mut polls, _) = all.remove(&member).unwrap_or_else(|| (VecDeque::new(), Instant::now()));
        polls.push_front(took);
        polls.truncate(KEPT_POLLS);
        all.insert(member, (polls, Instant::now()));
    }

    /// The round trips of the members that have answered at least `polls` polls, the last of them `within` this time.
    fn fastest(&self, polls: usize, within: Duration) -> BTreeMap<NodeId, Duration> {
        let all = self.0.lock();
        let known = all.iter().filter(|(_, (kept, last))| kept.len() >= polls && last.elapsed() < within);
        known.filter_map(|(&member, (kept, _))| Some((member, *kept.iter().min()?))).collect()
    }
}

impl Group {
    /// Times the members that are silent, or too far away for the timeout of the usual polls; never returns.
    pub(crate) async fn time_late_members(&self) {
        loop {
            sleep(INTERVAL).await;
            let membership = self.raft.metrics().borrow_watched().membership_config.clone();
            let timed = self.poller.round_trips.fastest(1, INTERVAL + INTERVAL / 2);
            let late = membership.nodes().filter(|(id, _)| **id != self.identity.node_id && !timed.contains_key(id));
            let polls: Vec<_> = late.map(|(&id, member)| self.time_member(id, &member.address)).collect();
            join_all(polls).await;
        }
    }

    async fn time_member(&self, member: NodeId, address: &str) {
        let asked = Instant::now();
        if self.peers.hello_at(address, None).await.is_ok_and(|hello| hello.node_id == member) {
            self.poller.round_trips.note(member, asked.elapsed());
        }
    }

    fn round_trips(&self, polls: usize) -> BTreeMap<NodeId, Duration> {
        self.poller.round_trips.fastest(polls, self.scaled(KNOWN_FOR + INTERVAL))
    }

    /// What this member's `cluster.round_trip` should be, in milliseconds, if it is too short.
    pub(crate) fn needed_round_trip_ms(&self) -> Option<u64> {
        needed_ms(self.round_trips(JUDGED_FROM).into_values().max()?, self.peers.round_trip().allowed())
    }

    pub(super) fn describe_distances(&self, condition: &mut Condition) {
        let microseconds = |(member, time): (NodeId, Duration)| Some((member, u64::try_from(time.as_micros()).ok()?));
        condition.round_trips_us = self.round_trips(1).into_iter().filter_map(microseconds).collect();
        let others = self.poller.current().into_iter().filter_map(|hello| hello.needed_round_trip_ms);
        condition.needed_round_trip_ms = others.chain(self.needed_round_trip_ms()).max();
    }

    /// Sets each other member's gauge to its round trip in seconds; never returns.
    pub async fn report_round_trips(&self, gauges: &GaugePer<NodeId>) {
        loop {
            gauges
                .set_all(self.round_trips(1).into_iter().map(|(member, time)| (member, time.as_secs_f64())).collect());
            sleep(INTERVAL).await;
        }
    }
}

/// The setting for a `measured` round trip, with a fifth to spare, if that is over one and a half times the `allowed`
/// one. Below that, the timeouts still have room for an election. The result exceeds the setting's limit only if even
/// that limit is too short.
fn needed_ms(measured: Duration, allowed: Duration) -> Option<u64> {
    let wanted_ms = u64::try_from((measured + measured / 5).as_millis()).ok()?.next_multiple_of(10);
    let fits = |setting: Duration| measured <= setting + setting / 2;
    let most_ms = Condition::MAX_ROUND_TRIP_MS;
    (!fits(allowed)).then(|| if fits(Duration::from_millis(most_ms)) { wanted_ms.min(most_ms) } else { wanted_ms })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_advised_setting_has_room_and_is_allowed() {
        let ms = Duration::from_millis;
        for (measured, allowed, needed) in [
            (75, 50, None),
            (76, 50, Some(100)),
            (250, 50, Some(300)),
            (250, 300, None),
            (700, 50, Some(500)),
            (700, 500, None),
            (800, 500, Some(960)),
        ] {
            assert_eq!(needed_ms(ms(measured), ms(allowed)), needed, "{measured} ms with {allowed} ms");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_round_trip_is_the_fastest_recent_poll() {
        let (round_trips, ms) = (RoundTrips::default(), Duration::from_millis);
        let fastest_after = |polls: &[u64]| {
            for &took in polls {
                round_trips.note(2, ms(took));
            }
            round_trips.fastest(JUDGED_FROM, KNOWN_FOR).remove(&2)
        };
        assert_eq!(fastest_after(&[900, 1, 200, 200]), None);
        assert_eq!(fastest_after(&[200; 7]), Some(ms(1)));
        assert_eq!(fastest_after(&[250]), Some(ms(200)));
        sleep(KNOWN_FOR).await;
        assert_eq!(fastest_after(&[]), None);
    }
}
