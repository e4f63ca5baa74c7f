//! Chooses the namespaces in the table: an overview, or one page of a search by name.

use serde::Deserialize;
use stint_service::ids::namespaces::RemainingIds;

const PAGE_SIZE: usize = 100;

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Search {
    /// A part of the name. An empty text finds all namespaces, and `None` asks for the overview.
    pub(super) find: Option<String>,
    /// The last name on the previous page.
    after: String,
}

impl Search {
    pub(super) fn text(&self) -> &str {
        self.find.as_deref().unwrap_or_default().trim()
    }

    /// The namespaces to show, and how many more there are. Without a search, they are those of `overview`.
    pub(super) fn page<'a>(
        &self,
        supplies: &'a [RemainingIds],
        overview: &[&'a RemainingIds],
    ) -> (Vec<&'a RemainingIds>, usize) {
        let (total, mut listed) = if self.find.is_some() {
            let part = self.text().trim_matches('*').to_lowercase().replace(':', ".");
            let matches = |name: &str| name.contains(&part) && name > self.after.as_str();
            let mut found: Vec<_> = supplies.iter().filter(|supply| matches(supply.name.as_str())).collect();
            found.sort_unstable_by_key(|supply| supply.name.as_str());
            (found.len(), found)
        } else {
            (supplies.len(), overview.to_vec())
        };
        listed.truncate(PAGE_SIZE);
        let more = total - listed.len();
        (listed, more)
    }
}
