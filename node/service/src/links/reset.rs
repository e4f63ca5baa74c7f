//! Resets the statistics of a link, for example after test clicks.

use stint_model::domain::history::Action;
use stint_model::domain::link::Link;
use stint_model::domain::permit::{Permit, WriteLinks};
use stint_model::domain::statistics::period::Day;
use stint_model::domain::statistics::subject::Subject;
use stint_model::ports::click_store::HistoryQuery;

use super::{LinkError, ManageLinks};

impl ManageLinks {
    /// Deletes the link's clicks, and takes them out of the sums of its team, its domain and all links. The stored sums
    /// of tags stay, because nobody knows which tags the link had at each click. Its visits stay too.
    ///
    /// Clicks that wait to be counted are discarded. Each day is one transaction.
    /// If this is cut off, it can be repeated.
    pub async fn reset_statistics(&self, name: &str, by: &Permit<WriteLinks>) -> Result<(), LinkError> {
        let link = self.get_live(name, by.caller).await?;
        let details = self.codec.code(link.key).as_str().to_owned();
        self.audit.record(by, "statistics.reset", details, self.remove_clicks(&link)).await
    }

    async fn remove_clicks(&self, link: &Link) -> Result<(), LinkError> {
        self.clicks_in_transit.arrived().await?;
        self.clicks.discard_queued(link.key).await?;
        // Clicks from before a hand-over are in the sums of another team.
        let changes = self.records_of(link).await?.history.entries;
        let handed_over = changes.iter().rfind(|it| it.action == Action::HandedOver).and_then(|it| it.at).map(Day::of);
        let today = Day::of(self.now());
        let clicked = self.clicks.history(&HistoryQuery::of_days(vec![Subject::link(link.key)], Day(0), today)).await?;
        for day in clicked.days.into_iter().map(|(day, _)| day).filter(|day| *day < today).chain([today]) {
            let owners = [None].into_iter().chain((Some(day) > handed_over).then_some(Some(link.owner)));
            let mut groups = Vec::new();
            for owner in owners {
                groups.extend([Subject::links_of(owner), Subject::domain(owner, link.domain())]);
                groups.extend(link.domain().map(|_| Subject::further_domains(owner)));
            }
            self.clicks.remove_clicks(link.key, &groups, day).await?;
        }
        Ok(())
    }
}
