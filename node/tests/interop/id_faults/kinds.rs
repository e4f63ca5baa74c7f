//! Clients of the Redis protocol for periodic IDs (date and counter), scrambled IDs (random-looking), and namespaces
//! that are created at their first use (`tenant.*`).

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::atomic::Ordering;
use std::time::Duration;

use jiff::Timestamp;
use serde_json::json;
use tokio::time::{MissedTickBehavior, interval, timeout};

use super::{CLIENTS, INCREMENTS, Run};
use crate::support::{Client, RespClient};

/// The kind of namespace for each client. The two clients of a kind start at different nodes.
pub(super) const KINDS: [&str; 6] = ["periodic", "periodic", "scrambled", "scrambled", "tenant", "tenant"];

/// Scrambled IDs have no ranges, so each possible one gets a bit: 12.5 MB for eight digits.
const SCRAMBLED: Range<u64> = 10_000_000..100_000_000;
/// An ID of the namespace `periodic` is the date times this factor, plus a daily counter.
const PER_DAY: u64 = 1_000_000_000;
/// The maximum number of namespaces named `tenant.*`. They are created one by one during the faults.
const TENANTS: u64 = 500;
/// The increment, or for scrambled IDs the number of commands in a pipeline.
const AT_ONCE: usize = 200;

/// What the clients have received.
#[derive(Default)]
pub(super) struct Issued {
    scrambled: Vec<u64>,
    /// The issued ranges of each namespace.
    ranges: BTreeMap<String, Vec<Range<u64>>>,
}

pub(super) async fn create(admin: &Client) {
    for (what, body) in [
        ("namespaces", json!({ "name": "periodic", "kind": "periodic", "period": "day", "digits": 9 })),
        ("namespaces", json!({ "name": "scrambled", "kind": "scrambled", "digits": 8, "max_block": 20_000 })),
        ("patterns", json!({ "pattern": "tenant.*", "max_namespaces": TENANTS })),
    ] {
        let answer = admin.post(&format!("/api/v1/{what}"), &body).await;
        assert!(answer.status.is_success(), "{body}: {}", answer.text());
    }
}

fn today() -> u64 {
    Timestamp::now().strftime("%Y%m%d").to_string().parse().unwrap()
}

impl Issued {
    fn add_scrambled(&mut self, id: u64) {
        assert!(SCRAMBLED.contains(&id), "{id} has another number of digits");
        self.scrambled.resize(usize::try_from(SCRAMBLED.end / 64).unwrap(), 0);
        let (word, bit) = (&mut self.scrambled[usize::try_from(id / 64).unwrap()], 1_u64 << (id % 64));
        assert_eq!(*word & bit, 0, "the scrambled ID {id} was issued twice");
        *word |= bit;
    }

    /// Checks that each kind has issued IDs, and none twice.
    pub(super) fn check(self) {
        assert!(!self.scrambled.is_empty() && self.ranges.contains_key("periodic"));
        assert!(self.ranges.len() > 2, "several namespaces of the pattern have begun");
        for (namespace, mut ranges) in self.ranges {
            ranges.sort_unstable_by_key(|ids| ids.start);
            let overlap = ranges.windows(2).find(|pair| pair[0].end > pair[1].start);
            assert!(overlap.is_none(), "IDs of {namespace} were issued twice: {overlap:?}");
        }
    }
}

impl Run {
    /// Draws from one node after the other. If a request fails, its IDs are a gap.
    pub(super) async fn draw_kind(&self, number: usize) {
        let (kind, first_day) = (KINDS[number], today());
        let rounds = &self.rounds[CLIENTS.len() + INCREMENTS.len() + number];
        let mut pace = interval(Duration::from_millis(100));
        pace.set_missed_tick_behavior(MissedTickBehavior::Delay);
        for address in self.resp.iter().cycle().skip(number).take_while(|_| !self.is_over.get()) {
            let visit = async {
                let mut client = RespClient::signed_in(address, &self.key).await?;
                match kind {
                    "scrambled" => self.draw_scrambled(&mut client).await,
                    "periodic" => {
                        let ids = self.draw_range(&mut client, kind, kind).await?;
                        let (day, counter) = (ids.start / PER_DAY, ids.start % PER_DAY);
                        assert!((first_day..=today()).contains(&day) && counter > 0, "{ids:?} aren't of today");
                        Some(())
                    }
                    _ => {
                        // Each namespace gets requests of both clients, at all nodes.
                        let tenant = format!("tenant.{}", rounds.load(Ordering::Relaxed) / 6 % TENANTS);
                        self.draw_range(&mut client, kind, &tenant).await.map(drop)
                    }
                }
            };
            if let Ok(Some(())) = timeout(Duration::from_secs(1), visit).await {
                rounds.fetch_add(1, Ordering::Relaxed);
            }
            pace.tick().await;
        }
    }

    async fn draw_range(&self, client: &mut RespClient, kind: &'static str, namespace: &str) -> Option<Range<u64>> {
        let end = client.number(&format!("INCRBY {namespace} {AT_ONCE}")).await? + 1;
        let ids = end - AT_ONCE as u64..end;
        self.kinds.borrow_mut().ranges.entry(namespace.to_owned()).or_default().push(ids.clone());
        *self.counts.borrow_mut().entry(kind).or_default() += AT_ONCE as u64;
        Some(ids)
    }

    async fn draw_scrambled(&self, client: &mut RespClient) -> Option<()> {
        client.send(&RespClient::encode(["INCR", "scrambled"]).repeat(AT_ONCE)).await;
        for _ in 0..AT_ONCE {
            let id: u64 = client.answer().await.strip_prefix(':')?.parse().ok()?;
            self.kinds.borrow_mut().add_scrambled(id);
            *self.counts.borrow_mut().entry("scrambled").or_default() += 1;
        }
        Some(())
    }
}
