//! The tables of the page: one for each kind of server, with what is wrong first.

use std::time::Duration;

use indexmap::IndexMap;
use stint_api::http::html::format::{number, rounded, span};
use stint_idgen::allocator::HolderStatus;
use stint_service::cluster::{Member, MemberState, Overview, Replica, ReservedIds};

/// How many rows a table shows.
const LISTED: usize = 10;
const DAY: Duration = Duration::from_hours(24);

/// The status of a row, ordered from worst to best.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Level {
    Bad,
    Warn,
    Good,
}

/// A table.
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

/// A server's address without the usual port.
pub(super) fn short_name(address: &str) -> &str {
    [":7101", ":5432"].into_iter().find_map(|port| address.strip_suffix(port)).unwrap_or(address)
}

/// How long reserved IDs last. Nodes don't measure more than a day.
pub(super) fn headroom(lasts: Duration) -> String {
    if lasts >= DAY { "a day or more".to_owned() } else { span(lasts) }
}

/// How many replicas are read.
pub(super) fn used_replicas(overview: &Overview) -> usize {
    overview.database.replicas.iter().filter(|replica| replica.is_used).count()
}

/// The tables for the servers that this deployment has.
pub(super) fn panels(overview: &Overview) -> Vec<Panel> {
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
        panel("Nodes", "that hold IDs", "IDs", "Asked for more", nodes(overview)),
    ];
    panels.into_iter().filter(|panel| !panel.rows.is_empty()).collect()
}

fn allocators(overview: &Overview) -> Vec<Row> {
    let members = overview.members();
    if members.is_empty() && overview.has_allocators {
        return vec![Row::new("All", Level::Bad, "No answer", "–")];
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
    let database = &overview.database;
    let primary = database.primary.iter().map(|server| Row::new(server, Level::Good, "Primary", "–"));
    let replica = |replica: &Replica| {
        let (level, state) = match (replica.is_reachable, replica.is_used) {
            (false, _) => (Level::Bad, "No answer"),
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
    let state = overview.redis.map(|answers| if answers { good } else { bad });
    state.into_iter().map(|(level, state)| Row::new("Redis", level, state, "")).collect()
}

/// The allocators list a process once for each kind of ID that it gives out. Here it is listed once.
fn nodes(overview: &Overview) -> Vec<Row> {
    let mut nodes: IndexMap<&str, HolderStatus> = IndexMap::new();
    for holder in overview.allocators.iter().flat_map(|status| &status.activity.holders) {
        nodes.entry(&holder.label).and_modify(|node| node.ids += holder.ids).or_insert_with(|| holder.clone());
    }
    let now_ms = u64::try_from(overview.at.get()).unwrap_or_default();
    let row = |node: HolderStatus| {
        let silence = Duration::from_millis(now_ms.saturating_sub(node.seen_ms));
        Row { name: node.label, level: None, state: rounded(node.ids), value: format!("{} ago", span(silence)) }
    };
    nodes.into_values().map(row).collect()
}
