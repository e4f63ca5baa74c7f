//! Statistics about recent grants and holders, for monitoring. No decision depends on them.

use std::cmp::Reverse;
use std::collections::HashMap;

use serde::{Deserialize, Serialize};

use super::State;
use crate::allocator::{GrantFate, NamespaceName};

/// The time over which the rate of a namespace is measured.
const MEASURED_MS: u64 = 24 * 3_600_000;
/// The maximum number of grants from which the rate is measured, so that reading it never takes long.
const MEASURED_GRANTS: usize = 1_000;

/// The IDs that were issued from the latest grants of a namespace.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecentGrants {
    /// The number of IDs.
    pub ids: u64,
    /// The time of the oldest grant that was counted, in Unix milliseconds.
    pub since_ms: u64,
}

/// A process that holds IDs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HolderStatus {
    /// The display name of the process, such as a host name.
    pub label: String,
    /// When the process last sent a request, in Unix milliseconds.
    pub seen_ms: u64,
    /// The number of IDs in its live grants. It may have issued some of them already.
    pub ids: u64,
}

impl State {
    /// The IDs that holders have reported as issued, from the grants on the last day before the latest log entry. Of
    /// more than 1,000 grants, only the latest count. `None` if there are no such IDs.
    ///
    /// A grant alone says nothing about use: nodes reserve a block at each start, before anybody asks for an ID.
    pub fn recent_grants(&self, name: &NamespaceName) -> Option<RecentGrants> {
        let from_ms = self.clock_ms.saturating_sub(MEASURED_MS);
        let latest = self.records.of_namespace(name)?.latest().take(MEASURED_GRANTS);
        let mut recent = RecentGrants { ids: 0, since_ms: self.clock_ms };
        for (_, grant, fate) in latest.take_while(|(_, grant, _)| grant.granted_at_ms >= from_ms) {
            recent.since_ms = grant.granted_at_ms;
            if let GrantFate::Returned { used_to } = fate {
                recent.ids += used_to - grant.range.start();
            }
        }
        if recent.ids > 0 { Some(recent) } else { None }
    }

    /// The processes that hold IDs, at most `most`. The one that was seen last comes first. A process is a holder in
    /// each of its namespaces, so holders with the same label count as one.
    pub fn latest_holders(&self, most: usize) -> Vec<HolderStatus> {
        // Grants wait while the state is read, so this is a single pass that looks up no grants.
        let mut by_label = HashMap::new();
        for (&id, holder) in self.holders.iter().filter(|(_, holder)| !holder.held.is_empty()) {
            let seen = (holder.seen_ms, id);
            let (last_seen, ids) = by_label.entry(holder.label.as_str()).or_insert((seen, 0));
            *last_seen = seen.max(*last_seen);
            *ids = holder.held.values().copied().fold(*ids, u64::saturating_add);
        }
        let mut processes: Vec<_> = by_label.into_iter().collect();
        processes.sort_unstable_by_key(|&(_, (last_seen, _))| Reverse(last_seen));
        let latest = processes.into_iter().take(most);
        latest.map(|(label, ((seen_ms, _), ids))| HolderStatus { label: label.to_owned(), seen_ms, ids }).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::allocator::{Command, Grant, HolderId, NamespaceSpec, Reply, Stamped};

    const HOUR_MS: u64 = 3_600_000;

    fn orders() -> NamespaceName {
        "orders".parse().unwrap()
    }

    /// A state with the namespace `orders`.
    fn state() -> State {
        let (mut state, spec) = (State::default(), NamespaceSpec::contiguous(1, 1_000_000, 1_000));
        state.apply(&Stamped { at_ms: 0, command: Command::CreateNamespace { name: orders(), spec } });
        state
    }

    fn grant(state: &mut State, at_ms: u64, (holder, request): (u128, u64), want: u64) -> Grant {
        let (label, holder) = (format!("node-{holder}"), HolderId(holder));
        let command = Command::Grant { namespace: orders(), want, holder, label, request };
        match state.apply(&Stamped { at_ms, command }) {
            Reply::Granted(grant) => grant,
            reply => panic!("no grant, but {reply:?}"),
        }
    }

    #[test]
    fn the_rate_counts_what_was_issued_from_the_grants_of_the_last_day() {
        let mut state = state();
        let grants = [(HOUR_MS, 1), (30 * HOUR_MS, 2), (40 * HOUR_MS, 3), (41 * HOUR_MS, 4)]
            .map(|(at_ms, request)| grant(&mut state, at_ms, (1, request), 100));
        assert_eq!(state.recent_grants(&orders()), None, "a reserved block is no rate");
        for (grant, used) in grants.iter().zip([100, 46, 4]) {
            let command = Command::Return { holder: HolderId(1), grant: grant.id, used_to: grant.range.start() + used };
            state.apply(&Stamped { at_ms: 41 * HOUR_MS, command });
        }
        let recent = RecentGrants { ids: 50, since_ms: 30 * HOUR_MS };
        assert_eq!(state.recent_grants(&orders()), Some(recent));
        assert_eq!(state.recent_grants(&NamespaceName::links()), None, "there is no such namespace");
    }

    #[test]
    fn processes_are_listed_as_long_as_they_hold_ids_the_latest_first() {
        let mut state = state();
        grant(&mut state, 1, (1, 1), 10);
        let returned = grant(&mut state, 2, (2, 1), 20);
        grant(&mut state, 3, (1, 2), 30);
        let holder = |label: &str, seen_ms, ids| HolderStatus { label: label.to_owned(), seen_ms, ids };
        assert_eq!(state.latest_holders(9), [holder("node-1", 3, 40), holder("node-2", 2, 20)]);
        assert_eq!(state.latest_holders(1), [holder("node-1", 3, 40)]);
        let command = Command::Return { holder: HolderId(2), grant: returned.id, used_to: returned.range.end() };
        state.apply(&Stamped { at_ms: 4, command });
        assert_eq!(state.latest_holders(9), [holder("node-1", 3, 40)]);
    }

    #[test]
    fn a_process_with_many_holders_is_listed_once_and_hides_no_other() {
        let mut state = state();
        grant(&mut state, 1, (1, 1), 10);
        for holder in (2..5).map(HolderId) {
            let command = Command::Grant { namespace: orders(), want: 7, holder, label: "busy".to_owned(), request: 1 };
            state.apply(&Stamped { at_ms: 2, command });
        }
        let listed: Vec<_> = state.latest_holders(2).into_iter().map(|it| (it.label, it.ids)).collect();
        assert_eq!(listed, [("busy".to_owned(), 21), ("node-1".to_owned(), 10)]);
    }
}
