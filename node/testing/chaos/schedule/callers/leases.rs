//! A service with its own Snowflake library, which leases a worker ID.
//!
//! Its IDs consist of a whole second and the worker ID, and it makes one in each second of its lease. So if two leases
//! of a worker ID overlap, an ID repeats.

use std::time::SystemTime;

use anyhow::Context as _;
use async_trait::async_trait;
use fastrand::Rng;
use http::Method;
use serde::Deserialize;
use serde_json::json;

use super::http::send;
use super::{ADMIN_KEY, Caller, Outcome, Request, Server, Target};
use crate::pace::wait;
use crate::schedule::catalog::SERVICE_POOL;
use crate::schedule::history::{Answer, Proof};

/// The shortest lease that Stint grants.
const DURATION_S: u64 = 10;
const WORKER_BITS: u32 = 10;
const PAUSE: std::time::Duration = std::time::Duration::from_millis(300);

#[derive(Debug, Default)]
pub(super) struct LeaseHolder {
    lease: Option<Lease>,
    /// The count of the services' restarts when it last called.
    restarts: u32,
    last_second: u64,
}

#[derive(Debug, Deserialize)]
struct Lease {
    #[serde(rename = "lease")]
    name: String,
    worker: u64,
    not_before_ms: u64,
    #[serde(rename = "lease_until_ms")]
    until_ms: u64,
}

impl LeaseHolder {
    /// Gets a lease, renews it, or now and then releases it. Returns a failure.
    async fn keep_lease(&mut self, server: &Server, random: &mut Rng) -> Result<(), Answer> {
        let key = [("x-api-key", ADMIN_KEY)];
        let answer = match &self.lease {
            None => {
                let wanted = json!({ "pool": SERVICE_POOL, "duration_s": DURATION_S });
                send(server, Method::POST, "/api/v1/workers", &key, Some(wanted)).await
            }
            Some(lease) => {
                let path = format!("/api/v1/workers/{}", lease.name);
                if random.u8(..30) == 0 {
                    self.lease = None;
                    return send(server, Method::DELETE, &path, &key, None).await.map(drop);
                }
                send(server, Method::PATCH, &path, &key, Some(json!({ "duration_s": DURATION_S }))).await
            }
        };
        if let Err(Answer::Refused(_)) = answer {
            self.lease = None;
        }
        self.lease = Some(serde_json::from_value(answer?.json()).expect("the answer is a lease"));
        Ok(())
    }

    /// The ID of this second, if it is new and the lease covers the whole second.
    fn next_id(&mut self, second: u64) -> Option<u64> {
        let lease = self.lease.as_ref()?;
        let is_covered = lease.not_before_ms <= second * 1_000 && (second + 1) * 1_000 <= lease.until_ms;
        if !is_covered || second <= self.last_second {
            return None;
        }
        self.last_second = second;
        Some(second << WORKER_BITS | lease.worker)
    }
}

#[async_trait]
impl Caller for LeaseHolder {
    fn uses(&self, _: &Target) -> bool {
        true
    }

    async fn call(&mut self, request: Request<'_>, random: &mut Rng) -> anyhow::Result<Outcome> {
        if self.restarts != request.instructions.restarts {
            self.restarts = request.instructions.restarts;
            self.lease = None;
        }
        wait(PAUSE).await;
        let kept = self.keep_lease(request.server, random).await;
        let second = SystemTime::UNIX_EPOCH.elapsed().context("the clock is before 1970")?.as_secs();
        let answer = match (self.next_id(second), kept) {
            (Some(id), _) => Answer::Ids(vec![id]),
            (None, Ok(())) => Answer::Failed("the lease has no new second".to_owned()),
            (None, Err(failure)) => failure,
        };
        Ok(Outcome { namespace: SERVICE_POOL.to_owned(), proof: Proof::FromReserve, answer })
    }
}
