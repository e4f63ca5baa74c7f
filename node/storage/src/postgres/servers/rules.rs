//! Decides which server a node writes to, and which servers it reads.
//!
//! The functions here compute verdicts from the [`State`]. They change nothing, and use no clock, lock, pool or log.
//! After every health check, the tracker updates the state, asks for the verdicts on all servers, and applies them. The
//! code follows the order of the rules below, and ADR 0008 has the background.
//!
//! - A *cluster* is a primary with its replicas, which all have one system identifier. A *foreign* cluster was replaced
//!   by an operator, or is only a copy.
//! - The *timeline record* is the row `timeline` in `settings`. Nodes write it on a new primary before they use that,
//!   so a replica gets it only by following that primary.
//! - The *register* is where nodes share the highest timeline that any of them has used.
//! - A *pending* primary can be read, but can't be written to yet, for example because the register doesn't answer.
//!
//! # When a node drops its primary
//!
//! [`check_primary_in_use`] gives up the primary in these cases:
//!
//! 1. **It has another role, cluster, timeline or timeline record, or is read-only.** It was demoted, or its address
//!    now leads to another server, whose history nobody has checked. If two replicas of one primary were promoted, only
//!    the record tells them apart.
//! 2. **A check fails, or two checks in a row time out.** One timeout isn't enough, because the server may only be
//!    busy, or a firewall may have dropped the connection.
//! 3. **A possible primary of its cluster, or the register, shows a higher timeline.** There has been a failover, and
//!    whatever this node still writes to the old primary is lost. This holds even if the node can't reach the new one.
//!
//! # Which servers may become the primary
//!
//! [`candidates`] considers only the servers that are configured as possible primaries, and say that they are one.
//!
//! 1. **Nothing is decided until all possible primaries have been checked.** If two claim the role, the one on the
//!    higher timeline is right, and it may be the slower one to answer.
//! 2. **A candidate belongs to the cluster of the last primary**, because any other has other data. A node that has had
//!    no primary goes by the order of its configuration, but puts foreign clusters last, and read-only servers after
//!    writable ones.
//! 3. **It is on the highest timeline on which the node has seen a primary of that cluster.** An old primary that comes
//!    back accepts writes as before. It stays out even if the newer one is down by now, or is read-only.
//! 4. **It is writable**, because every change would fail otherwise.
//! 5. **It is on a higher timeline than the primary in use.** Otherwise, the node would choose its own primary again
//!    after each check, or alternate between two servers with the same number.
//!
//! A candidate isn't the primary yet. The remaining steps need the network, so `Chooser` in `primary.rs` takes them.
//!
//! # Which servers are read
//!
//! [`read_verdicts`] judges all servers except the primary in use. The first rule that applies decides.
//!
//! 1. **Without a primary, a pending one on the highest timeline is read.** It has the newest data, and redirects must
//!    go on while the node waits to write.
//! 2. **A server is excluded if it is unchecked, has failed its last check, or belongs to another cluster.** One
//!    timeout is enough here, because other servers can answer.
//! 3. **A server that isn't in recovery is excluded if it is on an old timeline, if another primary is in use, or if it
//!    is writable.** It may have commits that the right primary lacks. But a replica that was just promoted is read on
//!    while the node takes the steps to use it, because it may be the only server left.
//! 4. **A replica must show its position in the write-ahead log (WAL).** Otherwise its lag is unknown, as on Aurora.
//! 5. **Beside a primary, a replica must have that primary's timeline record, and must not have been ahead of it.** A
//!    forked replica has commits that the primary lacks. No change record mentions them, so caches would keep such
//!    links. Its position reveals this only until the primary writes past it, but its record does so for good. If the
//!    primary's files were rolled back, the records are equal, and the position is the only sign. Without a primary,
//!    this rule doesn't apply, because an answer from another timeline is better than none.
//! 6. **A replica must not follow an older timeline, or lag more than the limit.** One that follows the old primary
//!    gets no more changes. And caches remember a change for only twice the limit, so they couldn't tell that a much
//!    older answer is outdated.
//! 7. **Of the remaining replicas, only the best are read.** Without a primary, they can have different histories, and
//!    a link would change with the server that answers. The highest record wins, then the last primary's record, and
//!    then not having been ahead.
//!
//! # Guards in other files
//!
//! These verdicts are only as fresh as the last checks, so other code guards each use of a server.
//!
//! - `Servers::primary` and `Servers::replicas_among` offer no server until the startup checks have admitted the
//!   database.
//! - `Servers::writable_primary` refuses writes while commits are stuck waiting for a standby.
//! - `Servers::report_failure` drops the primary as soon as a statement finds it read-only, or refusing connections.
//! - `Pool::new` checks the role, cluster, timeline and timeline record of each new connection for writing.
//! - `Servers::judge_answer` checks the timeline record that comes with each lookup on a replica.
//! - `Servers::check_is_current` confirms no API key or session on servers that a failover has left behind, and
//!   `Servers::replica` asks those last.
//! - `Servers::later_timeline` tells the caches of a failover while there is no primary.
//! - `Tracker::learn` marks the cluster as foreign when the register shows that an operator has adopted another
//!   database.
//! - `RoundTrips::is_distant` makes lookups prefer the primary to a distant replica.

use std::time::Duration;

use super::check::{Check, Lineage, Progress, Role};
use super::lag::PrimaryView;
use super::reasons::{Exclusion, NotCandidate, PrimaryLost};
use super::server::Server;
use super::state::{ServerState, State};

/// After this many consecutive health checks have timed out, the node stops using the primary.
const MAX_SLOW_CHECKS: u32 = 2;

/// A server's index, and whether it is read.
pub(super) type ReadVerdict = (usize, Result<(), Exclusion>);

/// Whether the node may go on using its primary. Without one, there is nothing to lose.
pub(super) fn check_primary_in_use(state: &State) -> Result<(), PrimaryLost> {
    let Some((index, lineage)) = state.in_use() else { return Ok(()) };
    let seen = &state.seen[index];
    if let Some(Ok(check)) = &seen.check {
        // A check that began before this node wrote the record may have read the previous one.
        let is_fresh = state.record_since.is_none_or(|since| check.at > since);
        if check.lineage() != Some(lineage) || (is_fresh && state.record.is_contradicted_by(check.record.as_ref())) {
            return Err(PrimaryLost::Changed);
        }
        if !seen.is_writable() {
            return Err(PrimaryLost::ReadOnly);
        }
    }
    if let Some(Err(error)) = &seen.check
        && (!error.is_slow() || seen.slow_checks >= MAX_SLOW_CHECKS)
    {
        return Err(PrimaryLost::CheckFailed(error.clone()));
    }
    if lineage.timeline < state.highest_pg_timeline {
        return Err(PrimaryLost::NewerPrimary);
    }
    if state.timeline < state.newest {
        return Err(PrimaryLost::NewerInRegister);
    }
    Ok(())
}

/// A verdict on each possible primary that says it is one, in the order of the configuration.
pub(super) fn candidates(state: &State, servers: &[Server]) -> Vec<(usize, Result<Lineage, NotCandidate>)> {
    let possible = || (0..servers.len()).filter(|index| servers[*index].may_be_primary);
    if possible().any(|index| state.seen[index].check.is_none()) {
        return Vec::new();
    }
    let claims: Vec<_> = possible().filter_map(|index| Some((index, state.seen[index].lineage()?))).collect();
    let preferred = claims.iter().min_by_key(|(index, claim)| {
        let is_foreign = state.foreign.contains(&claim.system);
        let is_read_only = !state.seen[*index].is_writable();
        (is_foreign, is_read_only)
    });
    let Some((_, Lineage { system, .. })) = state.last.or(preferred.copied()) else { return Vec::new() };
    let ours = claims.iter().filter(|(_, claim)| claim.system == system);
    let highest = ours.map(|(_, claim)| claim.timeline).fold(state.highest_pg_timeline, u32::max);
    let judge = |index: usize, claim: Lineage| {
        if claim.system != system {
            return Err(NotCandidate::OtherCluster);
        }
        if claim.timeline < highest {
            return Err(NotCandidate::OldTimeline { timeline: claim.timeline, highest });
        }
        if !state.seen[index].is_writable() {
            return Err(NotCandidate::ReadOnly);
        }
        if state.in_use().is_some_and(|(_, in_use)| claim.timeline <= in_use.timeline) {
            return Err(NotCandidate::NotNewer);
        }
        Ok(claim)
    };
    claims.iter().map(|&(index, claim)| (index, judge(index, claim))).collect()
}

/// A verdict on each server except the primary in use. [`State::update_replica`] must have seen their last checks.
pub(super) fn read_verdicts(state: &State, primary: &PrimaryView<'_>) -> Vec<ReadVerdict> {
    let others = (0..state.seen.len()).filter(|index| Some(*index) != state.current);
    let mut verdicts: Vec<_> = others.map(|index| (index, check_server(state, index, primary))).collect();
    keep_best_replicas(state, &mut verdicts);
    verdicts
}

/// Whether this server is the pending primary, and still is what it was when it became that (rule 1).
pub(super) fn is_read_as_pending(state: &State, index: usize) -> bool {
    let Some((pending, lineage)) = state.pending_primary else { return false };
    let has_no_primary = state.current.is_none();
    let is_newest = lineage.timeline >= state.highest_pg_timeline;
    let is_unchanged = state.seen[index].lineage() == Some(lineage);
    pending == index && has_no_primary && is_newest && is_unchanged
}

/// Whether servers with this system identifier have the deployment's data (rule 2). Before the first primary, any
/// cluster may have it that isn't known to be foreign.
pub(super) fn is_our_cluster(state: &State, system: i64) -> bool {
    match state.last {
        Some((_, lineage)) => lineage.system == system,
        None => !state.foreign.contains(&system),
    }
}

/// Rules 1 to 6.
fn check_server(state: &State, index: usize, primary: &PrimaryView<'_>) -> Result<(), Exclusion> {
    if is_read_as_pending(state, index) {
        return Ok(());
    }
    let seen = &state.seen[index];
    let check = match &seen.check {
        None => return Err(Exclusion::NotChecked),
        Some(Err(error)) => return Err(Exclusion::CheckFailed(error.clone())),
        Some(Ok(check)) => check,
    };
    if !is_our_cluster(state, check.system) {
        return Err(Exclusion::OtherCluster);
    }
    let progress = match &check.role {
        Role::Primary { timeline, .. } => return check_other_primary(seen, *timeline, primary),
        Role::Replica(progress) => progress,
    };
    if !check.shows_log {
        return Err(Exclusion::HidesLog);
    }
    if primary.has_primary {
        check_history(seen, check, primary)?;
    }
    check_progress(progress, seen.lag.unwrap_or_default(), primary)
}

/// Rule 3, for a server that isn't in recovery and is on this timeline of Postgres.
fn check_other_primary(seen: &ServerState, timeline: u32, primary: &PrimaryView<'_>) -> Result<(), Exclusion> {
    if primary.pg_timeline.is_some_and(|newest| timeline < newest) {
        return Err(Exclusion::OldPrimary { timeline });
    }
    if primary.has_primary {
        return Err(Exclusion::SecondPrimary);
    }
    // No check shows a promotion itself. But a server that is being read, and wasn't the primary in use, came into the
    // rotation as a replica or while it couldn't be written to. The exception ends when the node refuses the server.
    let was_read = seen.exclusion.is_none();
    let was_just_promoted = was_read && !seen.was_primary && seen.refused.is_none();
    if seen.is_writable() && !was_just_promoted {
        return Err(Exclusion::UnusedPrimary);
    }
    Ok(())
}

/// Rule 5. Whole records are compared, because two promoted replicas can have the same number.
fn check_history(seen: &ServerState, check: &Check, primary: &PrimaryView<'_>) -> Result<(), Exclusion> {
    if seen.suspected_fork.is_some() {
        return Err(Exclusion::WasAhead);
    }
    if check.record.is_none() {
        return Err(Exclusion::RecordLocked);
    }
    // An older record doesn't show whether the replica lags or has forked, because both can have WAL left to replay.
    if seen.record.number() < primary.record.number() {
        return Err(Exclusion::OlderRecord { timeline: primary.record.number() });
    }
    if seen.record != primary.record {
        return Err(Exclusion::Forked { timeline: seen.record.number() });
    }
    Ok(())
}

/// Rule 6.
pub(super) fn check_progress(progress: &Progress, lag: Duration, primary: &PrimaryView<'_>) -> Result<(), Exclusion> {
    if let (Some(followed), Some(timeline)) = (progress.following, primary.pg_timeline)
        && followed < timeline
    {
        return Err(Exclusion::FollowsOlder { followed, timeline });
    }
    if lag > primary.limit {
        return Err(Exclusion::Lagging { lag, limit: primary.limit, paused: progress.paused });
    }
    Ok(())
}

/// Rule 7. A server that isn't in recovery can outrank replicas, but is never excluded here.
fn keep_best_replicas(state: &State, verdicts: &mut [ReadVerdict]) {
    let rank = |seen: &ServerState| (seen.record.number(), seen.record == state.record, seen.suspected_fork.is_none());
    let readable = verdicts.iter().filter(|(_, verdict)| verdict.is_ok());
    let Some(best) = readable.map(|(index, _)| rank(&state.seen[*index])).max() else { return };
    for (index, verdict) in verdicts {
        let seen = &state.seen[*index];
        if verdict.is_ok() && seen.is_replica() && rank(seen) < best {
            *verdict = Err(Exclusion::NotBest);
        }
    }
}
