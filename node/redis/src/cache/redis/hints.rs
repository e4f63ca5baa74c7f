//! Notifications between nodes, through Redis, that a link changed. They only make changes visible sooner: without
//! them, nodes find changes in the change record.

use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use redis::RedisError;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use crate::server::{CHANNEL, PAUSE_AFTER_REFUSAL, RedisServer, RedisState};

/// How long the channel may be silent before the connection is tested.
const SILENT_FOR: Duration = Duration::from_secs(30);
/// The pause before a lost channel is opened again.
const PAUSE: Duration = Duration::from_secs(1);

/// Wakes the tasks that follow changes when another node announces some. Never returns.
pub async fn listen(server: RedisServer, wake: Vec<Arc<Notify>>) {
    let mut state = server.watch();
    loop {
        if state.wait_for(|state| *state != RedisState::Down).await.is_err() {
            return;
        }
        if let Err(error) = receive(&server, &wake).await {
            tracing::debug!(%error, "can't receive notifications of changes; reading only the change record");
            if server.report_refusal(&error) {
                sleep(PAUSE_AFTER_REFUSAL).await;
            }
        }
        sleep(PAUSE).await;
    }
}

async fn receive(server: &RedisServer, wake: &[Arc<Notify>]) -> Result<(), RedisError> {
    let (mut sink, mut messages) = server.open_pubsub().await?.split();
    sink.subscribe(CHANNEL).await?;
    loop {
        // Wake the tasks right after subscribing too, because a message may have been missed before.
        for task in wake {
            task.notify_one();
        }
        match timeout(SILENT_FOR, messages.next()).await {
            Ok(Some(_)) => {}
            Ok(None) => return Ok(()),
            Err(_) => match timeout(PAUSE, sink.ping::<redis::Value>()).await {
                Ok(answer) => drop(answer?),
                Err(_) => return Ok(()),
            },
        }
    }
}
