//! Makes the shorteners' database a witness of the allocators: it keeps a token, which each shortener presents before
//! it sends its first command. A rollback is then noticed even if no shortener has kept running.

use std::sync::Arc;
use std::time::Duration;

use axum::http::{HeaderMap, HeaderValue};
use stint_idgen::allocator::Command;
use stint_model::ports::coordination::{Allocator, Presented, WITNESS, Witnesses};
use stint_model::ports::spawn::Spawn as _;
use stint_storage::postgres::PgStore;
use stint_storage::postgres::servers::Servers;
use stint_tasks::lifecycle::Tasks;
use tokio::time::{sleep, timeout};
use tokio_util::sync::DropGuard;

use super::checks::overdue;

/// How often a node stores its token, if it has changed.
const STORE_INTERVAL: Duration = Duration::from_secs(10);
/// The pause between two attempts to present the token at the start.
const RETRY_INTERVAL: Duration = Duration::from_millis(50);
/// How long a node that stops waits for its last token to be stored.
const LAST_STORE_TIMEOUT: Duration = Duration::from_secs(1);

struct StoredToken {
    allocator: Arc<dyn Allocator>,
    witnesses: Arc<dyn Witnesses>,
    store: Arc<PgStore>,
    /// This node's token when it last stored one.
    stored: Option<HeaderValue>,
}

/// Holds the node's commands back until the stored token was checked, and then keeps that token current.
pub(super) fn start(allocator: &Arc<dyn Allocator>, servers: Arc<Servers>, store: Arc<PgStore>, background: &Tasks) {
    let (held, stop) = (allocator.hold_commands(), background.stopping());
    let witnesses = Arc::clone(allocator).witnesses();
    let mut token = StoredToken { allocator: Arc::clone(allocator), witnesses, store, stored: None };
    background.start("witness token", async move {
        if stop.run_until_cancelled(token.present_first(&servers, held)).await.is_none() {
            return;
        }
        let keeping = async {
            loop {
                sleep(STORE_INTERVAL).await;
                token.renew().await;
            }
        };
        stop.run_until_cancelled(keeping).await;
        let _ = timeout(LAST_STORE_TIMEOUT, token.renew()).await;
    });
}

impl StoredToken {
    /// IDs don't depend on Postgres. So if it is down, commands go ahead, and the token is presented when it is back.
    async fn present_first(&self, servers: &Servers, mut held: Option<DropGuard>) {
        let mut reading = Box::pin(async {
            loop {
                match self.store.witness_token().await {
                    Ok(stored) => return stored,
                    Err(_) => sleep(RETRY_INTERVAL).await,
                }
            }
        });
        let stored = tokio::select! {
            stored = &mut reading => stored,
            () = overdue(servers) => {
                drop(held.take());
                reading.await
            }
        };
        while self.present(&stored).await.is_none() {
            sleep(RETRY_INTERVAL).await;
            // A command that changes nothing makes contact with the leader.
            let _ = self.allocator.submit(Command::RaiseTimeline { timeline: 0 }).await;
        }
        drop(held);
    }

    /// `None` if the leader must still check a token.
    async fn present(&self, stored: &str) -> Option<Presented> {
        let headers = HeaderMap::from_iter(HeaderValue::try_from(stored).map(|stored| (WITNESS, stored)));
        let mut presented = self.witnesses.examine(&headers);
        self.witnesses.check(&mut presented, None).await.ok()?;
        presented.unchecked.is_empty().then_some(presented)
    }

    /// A failure needs no report: the next attempt follows, and other tasks report a database that is down.
    async fn renew(&mut self) -> Option<()> {
        let own = self.witnesses.answer(&Presented::default()).filter(|own| Some(own) != self.stored.as_ref())?;
        let old = self.store.witness_token().await.ok()?;
        let new = self.witnesses.answer(&self.present(&old).await?)?;
        if new == old || self.store.replace_witness_token(&old, new.to_str().ok()?).await.ok()? {
            self.stored = Some(own);
        }
        Some(())
    }
}
