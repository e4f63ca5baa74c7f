//! Resets the statistics of a link, for example after test clicks.

use std::time::Duration;

use stint_model::access::permit::{Permit, WriteLinks};
use stint_model::links::history::Action;
use stint_model::links::link::Link;
use stint_model::links::ports::click_store::{Reset, ResetProgress};
use stint_model::ports::store_error::StoreError;
use stint_telemetry::failing::TaskMonitor;
use tokio::time::{Instant, sleep};

use super::{LinkError, ManageLinks};

/// How long a request spends removing the link's clicks. [`ManageLinks::finish_resets`] does the rest.
const REMOVING_FOR: Duration = Duration::from_secs(2);
/// How often a node looks for unfinished resets.
const LOOK_EVERY: Duration = Duration::from_secs(3);

impl ManageLinks {
    /// Deletes the link's clicks, and subtracts them from the sums of its teams, its domain and all links. The stored
    /// sums of tags stay, because nobody knows which tags the link had at each click. The visit count stays too.
    ///
    /// Queued clicks are discarded. A reset that is large or interrupted is finished in the background.
    pub async fn reset_statistics(&self, name: &str, by: &Permit<WriteLinks>) -> Result<(), LinkError> {
        let link = self.get_live(name, by.caller).await?;
        let details = self.codec.code(link.key).as_str().to_owned();
        self.audit.record(by, "statistics.reset", details, self.remove_clicks(&link)).await
    }

    async fn remove_clicks(&self, link: &Link) -> Result<(), LinkError> {
        self.clicks_in_transit.arrived().await?;
        let changes = self.records_of(link).await?.history.entries.into_iter();
        let hand_overs =
            changes.filter(|it| it.action == Action::HandedOver).filter_map(|it| Some((it.version, it.at?)));
        let reset = Reset {
            link: link.key,
            owner: link.owner,
            domain: link.domain(),
            hand_overs: hand_overs.collect(),
            at: self.create.retention.stamp(),
        };
        let mut progress = self.clicks.reset(&reset).await?;
        let began = Instant::now();
        while progress == ResetProgress::Unfinished && began.elapsed() < REMOVING_FOR {
            // The reset is recorded, so a failure only delays it.
            let Ok(further) = self.clicks.continue_reset(link.key).await else { break };
            progress = further;
        }
        Ok(())
    }

    /// Finishes the resets that any node has left unfinished. Never returns.
    pub async fn finish_resets(self, mut monitor: TaskMonitor) {
        loop {
            sleep(LOOK_EVERY).await;
            monitor.note_and_log(&self.continue_resets().await);
        }
    }

    async fn continue_resets(&self) -> Result<(), StoreError> {
        while let Some(link) = self.clicks.unfinished_reset().await? {
            self.clicks.continue_reset(link).await?;
        }
        Ok(())
    }
}
