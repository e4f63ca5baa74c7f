//! Waits for the clicks that are on their way to the database, so that a reset covers them too.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use stint_model::ports::click_queue::ClicksInTransit;
use stint_model::ports::link_store::StoreError;
use tokio::time::{sleep, timeout};

use super::redis_stream::ClickStream;

/// Longer than it takes another node to take over an entry, and shorter than a request may take.
const PATIENCE: Duration = Duration::from_secs(8);

/// The clicks in the nodes' memory and in the stream.
#[derive(Debug)]
pub(super) struct Transit {
    pub(super) stream: Option<ClickStream>,
    pub(super) send_every: Duration,
}

#[async_trait]
impl ClicksInTransit for Transit {
    async fn arrived(&self) -> Result<(), StoreError> {
        // Nobody can ask the other nodes what they have in memory. Unless they are in trouble, they send it meanwhile.
        sleep(3 * self.send_every).await;
        // A Redis that is down must not prevent a reset.
        let Some(stream) = &self.stream else { return Ok(()) };
        let Ok(Some(earlier)) = stream.times().await else { return Ok(()) };
        let emptied = async {
            while matches!(stream.times().await, Ok(Some(left)) if left.start() <= earlier.end()) {
                sleep(self.send_every).await;
            }
        };
        let late = |late| StoreError::Unavailable { operation: "wait for the clicks in Redis", source: Arc::new(late) };
        timeout(PATIENCE, emptied).await.map_err(late)
    }
}
