//! Formats the output of `stint cluster status`: the group, its members and its namespaces. The last line says whether
//! the group is healthy, or what is wrong.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use stint_api::http::ids::wire::cluster::{ClusterResponse, MemberResponse, Role};
use stint_api::http::ids::wire::namespaces::NamespaceResponse;
use stint_model::ports::coordination::Condition;
use stint_model::values::timestamp::UnixMs;

use crate::client::table::{Align, Table, printable};

/// A healthy member can lack this many log entries for a moment.
const HEALTHY_LAG: u64 = 100;
/// How many paused namespaces the status lists by name.
const NAMED: usize = 5;

pub(super) fn lines(cluster: &ClusterResponse) -> Vec<String> {
    let number = |index: Option<u64>| index.map_or_else(|| "-".to_owned(), |index| index.to_string());
    let leader = cluster.leader.map_or_else(|| "none".to_owned(), |leader| format!("node {leader}"));
    let mut lines = vec![
        format!("cluster  {}", printable(&cluster.cluster_id)),
        format!("leader   {leader} (term {}), as node {} knows it", cluster.term, cluster.node_id),
        format!("log      {}, applied {}", number(cluster.last_log_index), number(cluster.last_applied_index)),
        format!("workers  {} with a lease", cluster.worker_leases),
    ];
    lines.extend(cluster.ordered_window.map(|largest| match largest {
        0 => "windows  off: each request for ordered IDs waits for a commit".to_owned(),
        _ => format!("windows  up to {largest} ordered IDs"),
    }));
    lines.extend(cluster.exported_at_ms.map(|ms| format!("export   {}", UnixMs::from_clock(ms))));
    lines.push(String::new());
    lines.extend(members(cluster).lines());
    lines.push(String::new());
    lines.extend(namespaces(&cluster.namespaces).lines());
    lines.push(String::new());
    let names = cluster.namespaces.iter().filter(|it| it.paused && !it.retired).map(|it| printable(&it.settings.name));
    lines.extend(paused(&names.collect::<Vec<_>>()));
    lines.push(verdict(cluster));
    lines
}

fn members(cluster: &ClusterResponse) -> Table {
    let [left, right] = [Align::Left, Align::Right];
    let mut table = Table::new([("NODE", right), ("ADDRESS", left), ("ROLE", left), ("BEHIND", right), ("", left)]);
    for member in &cluster.members {
        let role = match member.role {
            Role::Voter => "voter",
            Role::Learner => "learner",
        };
        let address = if member.address.is_empty() { "-" } else { &member.address };
        let behind = member.lag.map_or_else(|| "?".to_owned(), |lag| lag.to_string());
        let notes = [
            (cluster.leader == Some(member.node_id)).then(|| "leader".to_owned()),
            member.round_trip_ms.map(|ms| format!("round trip {ms:.0$} ms", usize::from(ms < 10.0))),
            (member.leader_priority > 0).then(|| format!("priority {}", member.leader_priority)),
        ];
        let notes = notes.into_iter().flatten().collect::<Vec<_>>().join(", ");
        table.row(&[member.node_id.to_string(), address.to_owned(), role.to_owned(), behind, notes]);
    }
    table
}

/// The table of namespaces. A pattern's namespaces are summed in one row, and only get their own rows if paused.
fn namespaces(namespaces: &[NamespaceResponse]) -> Table {
    let numbers = ["FROM", "TO", "FLOOR", "GRANTED", "LIVE", "USED", "RETURNED", "LOST"];
    let [from, to, floor, granted, live, used, returned, lost] = numbers.map(|name| (name, Align::Right));
    let mut table = Table::new([("NAMESPACE", Align::Left), from, to, floor, granted, live, used, returned, lost]);
    let mut patterns = BTreeMap::<&str, [u128; 5]>::new();
    for n in namespaces {
        let NamespaceResponse { granted, live, used, returned, lost, .. } = *n;
        if let Some(pattern) = n.pattern.as_deref() {
            let sums = patterns.entry(pattern).or_default();
            for (sum, count) in sums.iter_mut().zip([granted, live, used, returned, lost]) {
                *sum += u128::from(count);
            }
            if !n.paused {
                continue;
            }
        }
        let [from, to, floor, granted, live, used, returned, lost] =
            [n.settings.counter.start, n.settings.counter.limit, n.floor, granted, live, used, returned, lost]
                .map(|count| count.to_string());
        table.row(&[n.settings.name.clone(), from, to, floor, granted, live, used, returned, lost]);
    }
    for (pattern, sums) in patterns {
        let [name, from, to, floor] = [pattern, "-", "-", "-"].map(str::to_owned);
        let [granted, live, used, returned, lost] = sums.map(|sum| sum.to_string());
        table.row(&[name, from, to, floor, granted, live, used, returned, lost]);
    }
    table
}

/// The last line. It says whether the group is healthy, or lists the problems, the worst first.
fn verdict(cluster: &ClusterResponse) -> String {
    let of_role = |role| cluster.members.iter().filter(move |member| member.role == role);
    let voters = of_role(Role::Voter).count();
    let mut problems = Vec::new();
    if cluster.audit_violations > 0 {
        problems.push(format!(
            "the audit found {} contradictions: IDs may have been granted twice; see GET /api/v1/ids/audit",
            cluster.audit_violations
        ));
    }
    if cluster.leader.is_none() {
        let majority = voters / 2 + 1;
        problems.push(format!(
            "there is no leader, so nodes get no new IDs: {majority} of {voters} voters must run and reach each other"
        ));
    }
    if let Some(error) = &cluster.commit_error {
        problems.push(format!("the group commits nothing, so nodes get no new IDs ({})", printable(error)));
    }
    if cluster.is_leaders_view() {
        problems.extend(trailing_voters(&of_role(Role::Voter).collect::<Vec<_>>(), cluster.node_id));
        let trailing = of_role(Role::Learner).filter(|learner| is_behind(learner));
        problems.extend(trailing.map(|learner| format!("learner {} {}", learner.node_id, condition(learner))));
    } else {
        let recovering = cluster.members.iter().filter(|member| member.recovering);
        problems.extend(recovering.map(|member| format!("node {} {}", member.node_id, condition(member))));
    }
    problems.extend(cluster.members.iter().filter(|member| member.cannot_call_leader).map(|member| {
        format!("node {} can't connect to the leader (check its firewall and name servers)", member.node_id)
    }));
    problems.extend(wrong_clocks(cluster));
    if voters > 0 && voters.is_multiple_of(2) {
        problems
            .push(format!("use an odd number of voters: {voters} survive no more failures than {} would", voters - 1));
    }
    // This alone stops nothing, but it comes first, because it can cause all the other problems.
    let starved = cluster.members.iter().filter(|member| member.lacks_cpu_time);
    let causes: Vec<_> =
        starved.map(|member| format!("node {} is short of CPU time (check its CPU limit)", member.node_id)).collect();
    match (problems.is_empty(), voters) {
        (false, _) => format!("UNHEALTHY: {}", [causes, problems].concat().join("; ")),
        (true, _) if !causes.is_empty() => format!("healthy, but {}", causes.join("; ")),
        // Scripts wait for "healthy" after each restart, also while they roll out that setting.
        (true, _) if let Some(ms) = cluster.needed_round_trip_ms => {
            format!("healthy, but the members are too far apart for a safe failover: {}", round_trip_advice(ms))
        }
        (true, 1) => "healthy, but if the only voter fails, nodes get no new IDs".to_owned(),
        (true, _) if !cluster.is_leaders_view() => {
            format!(
                "healthy as far as node {} knows; only the leader knows whether the others are up to date",
                cluster.node_id
            )
        }
        (true, _) => format!("healthy: the group survives the loss of {} of its {voters} voters", (voters - 1) / 2),
    }
}

fn round_trip_advice(needed_ms: u64) -> String {
    if needed_ms > Condition::MAX_ROUND_TRIP_MS {
        return "no value of cluster.round_trip is long enough".to_owned();
    }
    format!("set cluster.round_trip to {needed_ms}ms on all allocators and nodes")
}

fn wrong_clocks(cluster: &ClusterResponse) -> Vec<String> {
    let wrong = cluster.members.iter().filter_map(|member| {
        let ms = member.clock_offset_ms.filter(|ms| ms.unsigned_abs() > Condition::CLOCK_TOLERANCE_MS)?;
        let side = if ms > 0 { "ahead of" } else { "behind" };
        Some(format!("the clock of node {} is {} {side} the others", member.node_id, span(ms.unsigned_abs())))
    });
    let ahead = (cluster.time_ahead_ms > Condition::CLOCK_TOLERANCE_MS).then(|| {
        format!(
            "the group's time is {} ahead of its clocks, so worker leases begin too late: if the clocks are right, run \
             `stint cluster reset-time`",
            span(cluster.time_ahead_ms)
        )
    });
    wrong.chain(ahead).collect()
}

/// The warning after a transfer, if a priority will undo it.
pub(super) fn preferred_voter(cluster: &ClusterResponse) -> Option<String> {
    let leader = cluster.members.iter().find(|member| cluster.leader == Some(member.node_id))?;
    let voters = cluster.members.iter().filter(|member| member.role == Role::Voter);
    let best =
        voters.max_by_key(|voter| voter.leader_priority).filter(|it| it.leader_priority > leader.leader_priority)?;
    Some(format!(
        "node {} has a higher cluster.leader_priority, so it takes the lead once it has been well for 30 s, or longer \
         if it has lost the lead before or the members run different releases",
        best.node_id
    ))
}

/// A time such as `7h 59m 48s`.
pub(super) fn span(ms: u64) -> String {
    format!("{:#}", jiff::SignedDuration::from_secs((ms.saturating_add(500) / 1_000).cast_signed()))
}

/// The line about paused namespaces, if there are any.
pub(super) fn paused(names: &[String]) -> Option<String> {
    let first = names.chunks(NAMED).next()?.join(", ");
    let more = if names.len() > NAMED { format!(" and {} more", names.len() - NAMED) } else { String::new() };
    Some(format!("PAUSED: {first}{more}; see \"Resume a namespace\" in docs/running/backup.md"))
}

/// If voters lag behind or are unreachable, says how many more can fail.
fn trailing_voters(voters: &[&MemberResponse], leader: u64) -> Option<String> {
    let trailing: Vec<_> =
        voters.iter().filter(|voter| (voter.node_id != leader || voter.stuck) && is_behind(voter)).collect();
    let described: Vec<_> =
        trailing.iter().map(|voter| format!("voter {} {}", voter.node_id, condition(voter))).collect();
    let up_to_date = voters.len() - trailing.len();
    let tolerable = match up_to_date.checked_sub(voters.len() / 2 + 1) {
        None => "too few voters are up to date, so nodes may get no new IDs".to_owned(),
        Some(0) => "the group survives no further failure".to_owned(),
        Some(1) => "the group survives only one further failure".to_owned(),
        Some(more) => format!("the group survives only {more} further failures"),
    };
    (!trailing.is_empty()).then(|| format!("{tolerable}: {}", described.join(", ")))
}

fn is_behind(member: &MemberResponse) -> bool {
    member.lag.is_none_or(|lag| lag > HEALTHY_LAG)
}

fn condition(member: &MemberResponse) -> String {
    match member.lag {
        _ if member.recovering => "may have lost entries, and needs the other members to catch up".to_owned(),
        _ if member.stuck => "runs but takes no entries (check its disk and its log)".to_owned(),
        None => "doesn't answer".to_owned(),
        Some(lag) => format!("is {lag} entries behind"),
    }
}
