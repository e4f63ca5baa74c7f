//! The tables of `/ui/cluster`: one for each kind of server, with unhealthy servers first.

use std::time::Duration;

use indexmap::IndexMap;
use stint_api::diagnosis::{Verdict, headroom, short_name};
use stint_api::http::html::format::{number, rounded, span};
use stint_idgen::allocator::HolderStatus;
use stint_model::domain::database::Replica;
use stint_service::cluster::{Contact, Member, MemberState, Overview, ReservedIds};

/// How many rows a table shows.
const LISTED: usize = 10;

/// The status of a row, ordered from worst to best.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Level {
    Bad,
    Warn,
    Good,
}

/// The table for one kind of server, such as the allocators.
#[derive(Debug)]
pub(super) struct Panel {
    pub(super) title: &'static str,
    /// What these servers do.
    pub(super) purpose: &'static str,
    /// The titles of the two columns after the name.
    pub(super) state: &'static str,
    pub(super) value: &'static str,
    pub(super) rows: Vec<Row>,
    /// How many rows are left out.
    pub(super) more: usize,
}

/// A row of a table.
#[derive(Debug)]
pub(super) struct Row {
    pub(super) name: String,
    /// The icon of the state, if it has one.
    pub(super) level: Option<Level>,
    pub(super) state: String,
    pub(super) value: String,
}

impl From<&Verdict> for Level {
    fn from(verdict: &Verdict) -> Self {
        match verdict {
            Verdict::Fail => Self::Bad,
            Verdict::Warn => Self::Warn,
            Verdict::Pass => Self::Good,
        }
    }
}

impl Level {
    /// The name of the icon, and the class that has the colour.
    pub(super) const fn icon(self) -> &'static str {
        match self {
            Self::Bad => "bad",
            Self::Warn => "warn",
            Self::Good => "good",
        }
    }
}

impl Row {
    fn new(name: &str, level: Level, state: impl Into<String>, value: impl Into<String>) -> Self {
        let name = if name.is_empty() { "This process" } else { short_name(name) };
        Self { name: name.to_owned(), level: Some(level), state: state.into(), value: value.into() }
    }
}

/// The tables for the servers that this deployment has.
pub(super) fn panels(overview: &Overview, now_ms: u64) -> Vec<Panel> {
    let panel = |title, purpose, state, value, mut rows: Vec<Row>| {
        rows.sort_by_key(|row| row.level);
        let more = rows.len().saturating_sub(LISTED);
        rows.truncate(LISTED);
        Panel { title, purpose, state, value, rows, more }
    };
    let panels = [
        panel("Allocators", "give out blocks of IDs", "State", "Behind", allocators(overview)),
        panel("Reserved IDs", "of this node, and how long they last", "State", "Last for", reserved(overview)),
        panel("Postgres", "keeps the links", "State", "Behind", databases(overview)),
        panel("Redis", "makes it fast; Stint works without it", "State", "", redis(overview)),
        panel("Nodes", "that hold IDs", "IDs", "Asked for more", nodes(overview, now_ms)),
    ];
    panels.into_iter().filter(|panel| !panel.rows.is_empty()).collect()
}

fn allocators(overview: &Overview) -> Vec<Row> {
    let members = overview.members();
    if members.is_empty()
        && let Some(contact) = &overview.contact
    {
        let state = if matches!(contact, Contact::Rejected(_)) { "Refused" } else { "No answer" };
        return vec![Row::new("All", Level::Bad, state, "–")];
    }
    let row = |Member { name, is_voter, state }: Member| match state {
        MemberState::Leads => Row::new(&name, Level::Good, "Leader", "–"),
        MemberState::Follows { behind } => {
            let role = if is_voter { "Member" } else { "Joins" };
            let entries = if behind == 0 { "–".to_owned() } else { format!("{} entries", number(behind)) };
            Row::new(&name, Level::Good, role, entries)
        }
        MemberState::Silent { silence } => {
            Row::new(&name, Level::Bad, "No answer", silence.map_or_else(|| "–".to_owned(), span))
        }
        MemberState::Unknown => Row::new(&name, Level::Warn, "Not known", "–"),
    };
    members.into_iter().map(row).collect()
}

fn reserved(overview: &Overview) -> Vec<Row> {
    let row = |reserved: &ReservedIds| {
        let (level, state) = if reserved.are_few() { (Level::Warn, "Few") } else { (Level::Good, "Enough") };
        Row::new(reserved.namespace.as_str(), level, state, headroom(reserved.lasts))
    };
    overview.reserved.iter().map(row).collect()
}

fn databases(overview: &Overview) -> Vec<Row> {
    let Some(database) = &overview.database else { return Vec::new() };
    let (level, state) =
        if database.write_blocker.is_none() { (Level::Good, "Primary") } else { (Level::Warn, "Primary, no writes") };
    let primary = database.primary.iter().map(|server| Row::new(server, level, state, "–"));
    let replica = |replica: &Replica| {
        let (level, state) = match (replica.is_reachable, replica.exclusion.is_none()) {
            (false, _) => (Level::Bad, "No connection"),
            // If this node can't write to the Postgres primary, it lists the primary among the replicas, without a lag.
            (true, true) if replica.lag.is_none() => (Level::Warn, "Only read"),
            (true, false) => (Level::Warn, "Not in use"),
            (true, true) if replica.is_behind() => (Level::Warn, "Replica"),
            (true, true) => (Level::Good, "Replica"),
        };
        // If the server doesn't answer, its last known lag is outdated.
        let lag = replica.lag.filter(|lag| replica.is_reachable && lag.as_secs() > 0);
        Row::new(&replica.server, level, state, lag.map_or_else(|| "–".to_owned(), span))
    };
    primary.chain(database.replicas.iter().map(replica)).collect()
}

fn redis(overview: &Overview) -> Vec<Row> {
    let (good, bad) = ((Level::Good, "Ready"), (Level::Bad, "No answer"));
    let state = overview.redis.as_ref().map(|answer| if answer.is_ok() { good } else { bad });
    state.into_iter().map(|(level, state)| Row::new("Redis", level, state, "")).collect()
}

/// Older allocators list a process once for each of its namespaces. Here it is listed once.
fn nodes(overview: &Overview, now_ms: u64) -> Vec<Row> {
    let mut nodes: IndexMap<&str, HolderStatus> = IndexMap::new();
    for holder in overview.allocators.iter().flat_map(|status| &status.activity.holders) {
        nodes.entry(&holder.label).and_modify(|node| node.ids += holder.ids).or_insert_with(|| holder.clone());
    }
    let row = |node: HolderStatus| {
        let silence = Duration::from_millis(now_ms.saturating_sub(node.seen_ms));
        Row { name: node.label, level: None, state: rounded(node.ids), value: format!("{} ago", span(silence)) }
    };
    nodes.into_values().map(row).collect()
}
