//! Compares the counts of the run with those of the servers.

use std::collections::BTreeMap;

use super::metrics::Snapshot;

/// The events that both the load test and the servers' metrics count.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Count {
    /// New links (201).
    Created,
    /// Existing links that were returned (200).
    Reused,
    /// Redirects.
    Followed,
    /// IDs of the scenario `ids`.
    Ids,
}

impl Count {
    const ALL: [Self; 4] = [Self::Created, Self::Reused, Self::Followed, Self::Ids];

    /// Reads this count from the servers' metrics.
    fn on_servers(self, snapshot: &Snapshot, namespace: &str) -> f64 {
        match self {
            Self::Created => snapshot.sum("stint_links_created_total", &[("outcome", "created")]),
            Self::Reused => snapshot.sum("stint_links_created_total", &[("outcome", "reused")]),
            Self::Followed => snapshot.sum("stint_redirects_total", &[("outcome", "found")]),
            Self::Ids => snapshot.sum("stint_ids_issued_total", &[("namespace", namespace)]),
        }
    }

    const fn what(self) -> &'static str {
        match self {
            Self::Created => "new links",
            Self::Reused => "reused links",
            Self::Followed => "redirects",
            Self::Ids => "IDs",
        }
    }
}

/// The links, redirects and IDs that the load test has counted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Counts {
    known: BTreeMap<Count, u64>,
    /// Requests whose result is unknown, because there was no clear answer.
    unknown: BTreeMap<Count, u64>,
}

impl Counts {
    /// Adds `n` events that a response has confirmed.
    pub(crate) fn add(&mut self, count: Count, n: u64) {
        *self.known.entry(count).or_default() += n;
    }

    /// Adds `n` events with an unknown outcome, which the servers may or may not have counted.
    pub(crate) fn add_unknown(&mut self, count: Count, n: u64) {
        *self.unknown.entry(count).or_default() += n;
    }

    /// How many events of this kind were confirmed by responses.
    pub(crate) fn get(&self, count: Count) -> u64 {
        self.known.get(&count).copied().unwrap_or_default()
    }

    /// The differences from the servers' counts, one line for each.
    pub(crate) fn compare(&self, before: &Snapshot, after: &Snapshot, namespace: &str) -> Vec<String> {
        let difference = |count: Count| {
            let delta = count.on_servers(after, namespace) - count.on_servers(before, namespace);
            let own = self.get(count);
            let most = own + self.unknown.get(&count).copied().unwrap_or_default();
            if delta < 0.0 {
                return Some(format!(
                    "the servers' count of {} fell, because a node restarted: run the test again, or add --shared",
                    count.what()
                ));
            }
            // Counters are integers far below 2^53.
            #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "checked above")]
            let servers = delta.round() as u64;
            let fits = (own..=most).contains(&servers);
            (!fits).then(|| {
                let at_most = if most > own { format!(" to {most}") } else { String::new() };
                format!(
                    "the servers counted {servers} {}, the load test {own}{at_most}: check that every node is in \
                     --metrics-url, and add --shared if there are other clients",
                    count.what()
                )
            })
        };
        Count::ALL.into_iter().filter_map(difference).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn page(created: u32, followed: u32, ids: u32) -> Snapshot {
        let text = format!(
            "stint_links_created_total{{outcome=\"created\"}} {created}\n\
             stint_links_created_total{{outcome=\"refused\"}} 99\n\
             stint_redirects_total{{tier=\"l1\",outcome=\"found\"}} {followed}\n\
             stint_redirects_total{{tier=\"\",outcome=\"missing\"}} 99\n\
             stint_ids_issued_total{{namespace=\"links\",source=\"raft\"}} 99\n\
             stint_ids_issued_total{{namespace=\"mine\",source=\"raft\"}} {ids}\n"
        );
        Snapshot::parse(&text).unwrap()
    }

    fn counts() -> Counts {
        let mut counts = Counts::default();
        counts.add(Count::Created, 2);
        counts.add(Count::Followed, 3);
        counts.add(Count::Ids, 4);
        counts
    }

    #[test]
    fn equal_counts_are_not_reported() {
        assert_eq!(counts().compare(&page(1, 1, 1), &page(3, 4, 5), "mine"), [""; 0]);
    }

    #[test]
    fn each_different_count_is_one_line() {
        let lines = counts().compare(&page(1, 1, 1), &page(4, 3, 6), "mine");
        assert_eq!(lines.len(), 3, "{lines:?}");
        assert!(lines[0].starts_with("the servers counted 3 new links, the load test 2:"), "{lines:?}");
        assert!(lines[1].starts_with("the servers counted 2 redirects, the load test 3:"), "{lines:?}");
        assert!(lines[2].starts_with("the servers counted 5 IDs, the load test 4:"), "{lines:?}");
    }

    #[test]
    fn requests_with_unknown_results_may_be_counted() {
        let mut counts = counts();
        counts.add_unknown(Count::Created, 1);
        assert_eq!(counts.compare(&page(0, 0, 0), &page(2, 3, 4), "mine"), [""; 0]);
        assert_eq!(counts.compare(&page(0, 0, 0), &page(3, 3, 4), "mine"), [""; 0]);
        let lines = counts.compare(&page(0, 0, 0), &page(4, 3, 4), "mine");
        assert!(lines[0].starts_with("the servers counted 4 new links, the load test 2 to 3:"), "{lines:?}");
    }

    #[test]
    fn a_restarted_node_is_reported() {
        let lines = counts().compare(&page(9, 0, 0), &page(2, 3, 4), "mine");
        assert!(lines[0].contains("a node restarted"), "{lines:?}");
    }
}
