//! Resets the statistics of a link, for example after test clicks.

use std::time::Duration;

use stint_model::domain::history::Action;
use stint_model::domain::link::Link;
use stint_model::domain::permit::{Permit, WriteLinks};
use stint_model::ports::click_store::Reset;
use tokio::time::Instant;

use super::{LinkError, ManageLinks};

/// How long a reset spends subtracting the link's clicks from the totals. The background click counter does the rest.
const SUBTRACTING_FOR: Duration = Duration::from_secs(2);
const BATCHES_AT_ONCE: usize = 4;

impl ManageLinks {
    /// Deletes the link's clicks, and subtracts them from the sums of its teams, its domain and all links. The stored
    /// sums of tags stay, because nobody knows which tags the link had at each click. The visit count stays too.
    ///
    /// Queued clicks are discarded. If this call is interrupted, the background click counter finishes the subtraction.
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
        let subtractions = self.clicks.reset(&reset).await?;
        let began = Instant::now();
        for batches in subtractions.chunks(BATCHES_AT_ONCE) {
            if began.elapsed() > SUBTRACTING_FOR || self.clicks.count_batches(batches).await.is_err() {
                break;
            }
        }
        Ok(())
    }
}
