//! Keeps the links with the most clicks of each day up to date, in any database: for each owner, and for all links.

use std::collections::{BTreeMap, HashMap};

use stint_model::access::OwnerId;
use stint_model::links::statistics::leaders::Leaders;
use stint_model::links::statistics::subject::Subject;

use super::rows::RowId;

/// A row of `click_leaders`: the group of links (one owner's, or all), the day, and the encoded list of its
/// most-clicked links.
pub(crate) type LeadersRow = (i64, i32, Vec<u8>);

/// Candidates for the lists of most-clicked links. Maps (group of links, day) to the links that were just clicked, each
/// with its total for that day.
#[derive(Debug, Default)]
pub(crate) struct Contenders(BTreeMap<(i64, i32), Vec<(i64, u64)>>);

impl Contenders {
    /// `owners` has the owner of each link that people have clicked, unless it is deleted. `days` are the links'
    /// updated rows of `click_days`, with their clicks.
    pub(crate) fn new(owners: Vec<(i64, Option<i32>)>, days: &[(RowId, i64)]) -> Self {
        let (owners, mut all): (HashMap<_, _>, _) = (owners.into_iter().collect(), Self::default());
        for &((link, day), clicks) in days.iter().filter(|(_, clicks)| *clicks > 0) {
            let Some(Some(owner)) = owners.get(&link) else { continue };
            for subject in [Subject::owner(OwnerId((*owner).into())), Subject::ALL] {
                all.0.entry((subject.number(), day)).or_default().push((link, clicks.unsigned_abs()));
            }
        }
        all
    }

    /// The subjects and days of the `click_leaders` rows that can change, in order.
    pub(crate) fn rows(&self) -> (Vec<i64>, Vec<i32>) {
        self.0.keys().copied().unzip()
    }

    /// Merges the candidates into the `stored` rows of `click_leaders`. Returns only the rows that changed.
    pub(crate) fn changed(&self, stored: Vec<LeadersRow>) -> Vec<LeadersRow> {
        let change = |(subject, day, before): LeadersRow| {
            let mut leaders = Leaders::from_stored(&before);
            leaders.note(self.0.get(&(subject, day))?);
            Some((subject, day, leaders.to_stored())).filter(|(.., after)| *after != before)
        };
        stored.into_iter().filter_map(change).collect()
    }
}
