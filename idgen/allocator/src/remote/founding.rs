//! The calls for a new group: founding it, and making sure that the group which it replaces has stopped.

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use http::HeaderMap;
use tokio::time::{Instant, sleep};

use super::{RemoteAllocator, STATUS_PATIENCE};
use crate::channel::{CallError, Channel};
use crate::ports::coordination::{GroupExport, MemberError};
use crate::ports::error_chain::Chain;
use crate::rpc::{Caller, Hello, RefusalKind, path};

/// How long `init` waits for members that are still starting, and then for their first leader.
const INIT_PATIENCE: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Why an attempt has founded no group.
enum Obstacle {
    /// A member may still be starting.
    Passing(String),
    Lasting(String),
}

impl RemoteAllocator {
    /// See [`Allocator::init`](crate::ports::coordination::Allocator::init).
    pub(super) async fn found_group(&self) -> Result<(String, bool), MemberError> {
        let mut deadline = Instant::now() + INIT_PATIENCE;
        let mut is_new = false;
        let cluster_id = loop {
            match self.try_to_found().await {
                Ok(Some(cluster_id)) => break cluster_id,
                Ok(None) => is_new = true,
                Err(Obstacle::Passing(_)) if Instant::now() < deadline => {}
                Err(Obstacle::Passing(why) | Obstacle::Lasting(why)) => return Err(MemberError::Refused(why)),
            }
            sleep(POLL_INTERVAL).await;
        };
        deadline = Instant::now() + INIT_PATIENCE;
        while is_new && let Err(why) = self.ask_for_leader().await {
            if Instant::now() >= deadline {
                return Err(MemberError::Refused(format!(
                    "group {cluster_id} is founded, but doesn't work yet: {why}"
                )));
            }
            sleep(POLL_INTERVAL).await;
        }
        Ok((cluster_id, is_new))
    }

    /// Tells one waiting member to found the group, which it does only if all its peers agree. Returns the group's
    /// identity once no member waits any more.
    async fn try_to_found(&self) -> Result<Option<String>, Obstacle> {
        let channels = self.endpoints.lock().by_preference();
        let answers = join_all(channels.iter().map(|channel| self.hello(channel))).await;
        let hellos =
            || channels.iter().zip(&answers).filter_map(|(channel, answer)| Some((channel, answer.as_ref().ok()?)));
        if let Some((channel, _)) = hellos().find(|(_, hello)| hello.awaiting_init.is_some()) {
            if let Some(known) = self.cluster_id.get() {
                return Err(Obstacle::Lasting(format!(
                    "{} is empty, but group {known} (cluster.id) was founded before: check that its volume is mounted",
                    channel.address()
                )));
            }
            return match channel.call(path::INIT, self.anonymous_headers(), Bytes::new(), INIT_PATIENCE).await {
                Ok(_) => Ok(None),
                Err(CallError::Refused { refusal, .. }) if refusal.kind == RefusalKind::Members => {
                    Err(Obstacle::Lasting(refusal.message))
                }
                Err(CallError::Refused { refusal, .. }) => Err(Obstacle::Passing(refusal.message)),
                Err(error) => Err(Obstacle::Passing(Chain(&error).to_string())),
            };
        }
        let groups: BTreeSet<_> = hellos().filter_map(|(_, hello)| hello.cluster_id.clone()).collect();
        match (&Vec::from_iter(groups)[..], answers.iter().find_map(|answer| answer.as_ref().err())) {
            ([cluster_id], _) => Ok(Some(cluster_id.clone())),
            ([], Some(error)) if error.refusal().is_some() => Err(Obstacle::Lasting(Chain(error).to_string())),
            ([], Some(error)) => Err(Obstacle::Passing(match self.tls_mismatch(error).await {
                Some(mismatch) => mismatch.to_string(),
                None => Chain(error).to_string(),
            })),
            ([], None) => Err(Obstacle::Passing(
                "no allocator waits for this command: each needs --peers with its own number, and no cluster.id"
                    .to_owned(),
            )),
            (groups, _) => {
                Err(Obstacle::Lasting(format!("the allocators belong to several groups: {}", groups.join(", "))))
            }
        }
    }

    /// See [`Allocator::still_running`](crate::ports::coordination::Allocator::still_running).
    pub(super) async fn running_members(&self, export: &GroupExport) -> Vec<String> {
        let asked = export.members.iter().map(|address| async move {
            let channel = self.endpoints.lock().channel(address);
            let runs = match self.hello(&channel).await {
                Ok(hello) => hello.cluster_id.as_ref() == Some(&export.cluster_id),
                // An allocator with another secret or another certificate authority doesn't say which group it belongs to.
                Err(error) => error.refusal().is_some() || self.tls_mismatch(&error).await.is_some(),
            };
            if runs { Some(address.clone()) } else { None }
        });
        join_all(asked).await.into_iter().flatten().collect()
    }

    async fn hello(&self, channel: &Channel) -> Result<Hello, CallError> {
        channel.prepare().await;
        let within = self.round_trip.scale(STATUS_PATIENCE);
        let answer = channel.call(path::HELLO, self.anonymous_headers(), Bytes::new(), within).await?;
        serde_json::from_slice(answer.body())
            .map_err(|error| CallError::Answer { address: channel.address().to_owned(), problem: error.to_string() })
    }

    /// The headers of a call that names no cluster.
    fn anonymous_headers(&self) -> HeaderMap {
        Caller { secret: self.secret.clone(), ..Caller::default() }.headers(None)
    }
}
