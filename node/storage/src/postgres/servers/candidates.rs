//! Which servers may become the primary, according to their last checks.

use stint_model::domain::database::WriteBlocker;

use super::check::{Lineage, Role};
use super::reasons::NotCandidate;
use super::tracker::{Candidate, State, Tracker};

impl Tracker {
    /// Records why a server is not used as the primary. Logs the reason if it is a new one.
    pub(super) fn refuse(&self, state: &mut State, index: usize, why: WriteBlocker) {
        let refused = &mut state.seen[index].refused;
        if refused.as_ref() != Some(&why) {
            tracing::warn!(server = %self.servers[index].name, why = %why.detail, "a database server is not used as the primary");
            *refused = Some(why);
        }
    }
}

impl State {
    /// The servers that may replace the current primary, in the order of the configuration. There are none until every
    /// server that may be the primary was checked: if two say they are, the one on the higher timeline is right, and it
    /// may answer later.
    pub(super) fn candidates(&mut self, tracker: &Tracker) -> Vec<Candidate> {
        let possible = || (0..tracker.servers.len()).filter(|index| tracker.servers[*index].may_be_primary);
        if !possible().all(|index| self.seen[index].check.is_some()) {
            return Vec::new();
        }
        let claims: Vec<(usize, Lineage, bool)> = possible().filter_map(|index| self.claim(index)).collect();
        // Before the first primary is chosen, only the order of the configuration says which of two database clusters
        // is right.
        let first = claims.iter().min_by_key(|(_, claim, writable)| (self.foreign.contains(&claim.system), !writable));
        let known = self.last.map(|(_, lineage)| lineage.system);
        let Some(system) = known.or(first.map(|(_, claim, _)| claim.system)) else { return Vec::new() };
        let ours = claims.iter().filter(|(_, claim, _)| claim.system == system);
        let highest = ours.map(|(_, claim, _)| claim.timeline).max().unwrap_or(0).max(self.highest);
        let in_use = self.current.and(self.last).map(|(_, lineage)| lineage.timeline);
        let mut candidates = Vec::new();
        for (index, claim, writable) in claims {
            match objection(claim, writable, system, highest, in_use).map(NotCandidate::write_blocker) {
                None => candidates.push((index, claim)),
                Some(Some(why)) => tracker.refuse(self, index, why),
                Some(None) => {}
            }
        }
        candidates
    }

    /// If the server at `index` says it is a primary: the index, its cluster and timeline, and whether it accepts
    /// writes.
    fn claim(&self, index: usize) -> Option<(usize, Lineage, bool)> {
        let check = self.seen[index].check.as_ref()?.as_ref().ok()?;
        let writable = matches!(check.role, Role::Primary { writable: true, .. });
        Some((index, check.lineage()?, writable))
    }
}

/// Why a server can't be the primary, according to its last check.
fn objection(claim: Lineage, writable: bool, system: i64, highest: u32, in_use: Option<u32>) -> Option<NotCandidate> {
    if claim.system != system {
        return Some(NotCandidate::OtherCluster);
    }
    if claim.timeline < highest {
        return Some(NotCandidate::OldTimeline { timeline: claim.timeline, highest });
    }
    if !writable {
        return Some(NotCandidate::ReadOnly);
    }
    if in_use.is_some_and(|timeline| claim.timeline <= timeline) {
        return Some(NotCandidate::NotNewer);
    }
    None
}
