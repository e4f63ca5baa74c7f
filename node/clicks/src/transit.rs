//! Waits for the clicks that are on their way to the database, so that resetting statistics removes them too.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use stint_model::links::ports::click_queue::ClicksInTransit;
use stint_model::ports::store_error::StoreError;
use tokio::time::{sleep, timeout};

use super::redis_stream::ClickStream;

/// How long to wait for the stream to drain: longer than another node needs to claim an abandoned entry, and shorter
/// than the request timeout.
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
        // Other nodes' buffers can't be inspected. Wait long enough for every healthy node to flush its clicks.
        sleep(3 * self.send_every).await;
        // Statistics can be reset even while Redis is down.
        let Some(stream) = &self.stream else { return Ok(()) };
        let Ok(Some(earlier)) = stream.extent().await else { return Ok(()) };
        let emptied = async {
            while matches!(stream.extent().await, Ok(Some(left)) if left.start() <= earlier.end()) {
                sleep(self.send_every).await;
            }
        };
        let late = |late| StoreError::Unavailable { operation: "wait for the clicks in Redis", source: Arc::new(late) };
        timeout(PATIENCE, emptied).await.map_err(late)
    }
}
