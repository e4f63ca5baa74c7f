//! The tables of `/ui/cluster`: one for each kind of server. A long table has the unhealthy servers first.

use std::time::Duration;

use indexmap::IndexMap;
use stint_api::diagnosis::{Verdict, headroom, short_name};
use stint_api::format::{number, rounded, span};
use stint_api::http::site::zone::Zone;
use stint_idgen::allocator::HolderStatus;
use stint_model::health::certificate::{CertificateProblem, ServedCertificate, TlsPort};
use stint_model::health::database::Replica;
use stint_model::ports::coordination::Condition;
use stint_model::values::timestamp::UnixMs;
use stint_service::diagnosis::{Contact, Member, MemberState, Overview, ReservedIds};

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
    /// A sentence below the table.
    pub(super) note: Option<String>,
    /// Whether the rows are namespaces, and link to their pages.
    pub(super) lists_namespaces: bool,
}

/// A row of a table.
#[derive(Debug)]
pub(super) struct Row {
    pub(super) name: String,
    /// A second line below the name.
    pub(super) detail: Option<String>,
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
        Self { name: name.to_owned(), detail: None, level: Some(level), state: state.into(), value: value.into() }
    }
}

/// The tables for the servers that this deployment has.
pub(super) fn panels(overview: &Overview, now_ms: u64, zone: &Zone) -> Vec<Panel> {
    let panel = |title, purpose, state, value, mut rows: Vec<Row>| {
        // A short table keeps its order, so that rows don't jump while somebody watches a failover.
        if rows.len() > LISTED {
            rows.sort_by_key(|row| row.level);
        }
        let more = rows.len().saturating_sub(LISTED);
        rows.truncate(LISTED);
        Panel { title, purpose, state, value, rows, more, note: None, lists_namespaces: false }
    };
    let tenants = Some(overview.tenants_with_ids).filter(|count| *count > 0);
    let panels = [
        Panel {
            note: [leadership(overview, zone), windows(overview)]
                .into_iter()
                .flatten()
                .reduce(|all, next| all + " " + &next),
            ..panel("Allocators", "give out blocks of IDs", "State", "Behind", allocators(overview))
        },
        Panel {
            lists_namespaces: true,
            note: tenants.map(|count| format!("Namespaces of patterns with reserved IDs: {}.", number(count as u64))),
            ..panel("Reserved IDs", "of this node, and how long they last", "State", "Last for", reserved(overview))
        },
        panel("Postgres", "keeps the links", "State", "Behind", databases(overview)),
        panel("Redis", "makes it fast; Stint works without it", "State", "", redis(overview)),
        panel("Nodes", "with live blocks, also crashed ones", "IDs", "Asked for more", nodes(overview, now_ms)),
        panel("Certificates", "that this node presents", "State", "Expires in", certificates(overview)),
    ];
    panels.into_iter().filter(|panel| !panel.rows.is_empty() || panel.note.is_some()).collect()
}

fn allocators(overview: &Overview) -> Vec<Row> {
    let (members, term) = match &overview.allocators {
        Some(status) => (overview.members(), status.term),
        None => (overview.last_known.clone(), 0),
    };
    let silence = if matches!(overview.contact, Some(Contact::Rejected(_))) { "Refused" } else { "No answer" };
    let row = |member: Member| {
        let (level, state, behind) = match member.state {
            _ if member.number.is_some_and(|number| overview.condition.stuck.contains(&number)) => {
                (Level::Bad, "Stores nothing".to_owned(), None)
            }
            MemberState::Leads if overview.is_leader_silent() => (Level::Warn, "Leader, no answer".to_owned(), None),
            MemberState::Leads => (Level::Good, format!("Leader in term {}", number(term)), None),
            MemberState::Follows { behind } => {
                let role = if member.is_voter { "Follower" } else { "Joins" };
                let unit = if behind == 1 { "entry" } else { "entries" };
                (Level::Good, role.to_owned(), (behind > 0).then(|| format!("{} {unit}", number(behind))))
            }
            MemberState::Silent { silence } => (Level::Bad, "No answer".to_owned(), silence.map(span)),
            MemberState::Unreachable => (Level::Bad, silence.to_owned(), None),
            MemberState::Leaderless => (Level::Warn, "Has no leader".to_owned(), None),
            MemberState::Unknown => (Level::Warn, "Not known".to_owned(), None),
        };
        let row = Row::new(&member.name, level, state, behind.as_deref().unwrap_or("–"));
        let version = member.version.map_or_default(|version| format!(", version {version}"));
        match member.number {
            Some(number) => {
                let detail = Some(row.name + &version + &place(&overview.condition, number));
                Row { name: format!("Member {number}"), detail, ..row }
            }
            None => row,
        }
    };
    members.into_iter().map(row).collect()
}

/// A member's round trip from the member that has made the status, and its priority, each after a comma.
fn place(condition: &Condition, member: u64) -> String {
    let round_trip =
        condition.round_trip_ms(member).map(|ms| format!(", round trip {ms:.0$}\u{a0}ms", usize::from(ms < 10.0)));
    let priority = condition.leader_priorities.get(&member).map(|priority| format!(", priority\u{a0}{priority}"));
    round_trip.into_iter().chain(priority).collect()
}

fn leadership(overview: &Overview, zone: &Zone) -> Option<String> {
    let leader = overview.allocators.as_ref()?.leader?;
    let since = zone.time(UnixMs::from_clock(overview.condition.leads_since_ms?));
    Some(format!("Member {leader} has led since {since}."))
}

fn windows(overview: &Overview) -> Option<String> {
    overview.condition.ordered_window.map(|largest| match largest {
        0 => "Windows are off: each request for ordered IDs waits for a commit.".to_owned(),
        _ => format!("Windows: the leader commits up to {} IDs of an ordered namespace in advance.", number(largest)),
    })
}

fn reserved(overview: &Overview) -> Vec<Row> {
    let row = |reserved: &ReservedIds| {
        let is_cut_off = reserved.from_allocators && overview.contact != Some(Contact::Works);
        let are_few = reserved.are_few() || reserved.lasts.is_zero() || (is_cut_off && reserved.end_soon());
        let (level, state) = if are_few { (Level::Warn, "Few") } else { (Level::Good, "Enough") };
        Row::new(reserved.namespace.as_str(), level, state, headroom(reserved.lasts))
    };
    let mut all: Vec<_> = overview.reserved.iter().collect();
    let is_long = all.len() > LISTED;
    all.sort_by_key(|&reserved| (is_long.then_some(reserved.lasts), &reserved.namespace));
    all.into_iter().map(row).collect()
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

fn certificates(overview: &Overview) -> Vec<Row> {
    let row = |certificate: &ServedCertificate| {
        let name = match certificate.port {
            TlsPort::Https => "HTTPS",
            TlsPort::Resp => "Redis port",
            TlsPort::Cluster => "Cluster",
        };
        let (level, state) = match certificate.problems().first() {
            Some(CertificateProblem::Expired { .. }) => return Row::new(name, Level::Bad, "Expired", "–"),
            Some(CertificateProblem::NotValidUntil(_)) => (Level::Bad, "Not valid yet"),
            Some(CertificateProblem::NotForServers) => (Level::Warn, "Not for servers"),
            Some(CertificateProblem::ExpiresIn(_)) => (Level::Warn, "Ends soon"),
            Some(CertificateProblem::Refused(_)) => (Level::Warn, "New files refused"),
            Some(CertificateProblem::SpareExpired(_)) => {
                return Row::new(name, Level::Warn, "A signer has expired", "–");
            }
            Some(CertificateProblem::AuthoritiesDiffer(_)) => (Level::Warn, "Authorities changed"),
            None => (Level::Good, "Valid"),
        };
        Row::new(name, level, state, span(certificate.time_left()))
    };
    overview.certificates.iter().map(row).collect()
}

/// Holders with the same label are one node.
fn nodes(overview: &Overview, now_ms: u64) -> Vec<Row> {
    let mut nodes: IndexMap<&str, HolderStatus> = IndexMap::new();
    for holder in overview.allocators.iter().flat_map(|status| &status.activity.holders) {
        nodes.entry(&holder.label).and_modify(|node| node.ids += holder.ids).or_insert_with(|| holder.clone());
    }
    if nodes.len() <= LISTED {
        nodes.sort_unstable_keys();
    }
    let members = overview.members();
    let row = |node: HolderStatus| {
        let member = members.iter().find(|member| member.label.as_ref() == Some(&node.label));
        let silence = Duration::from_millis(now_ms.saturating_sub(node.seen_ms));
        Row {
            name: node.label,
            detail: member.and_then(|member| member.number).map(|number| format!("Member {number}")),
            level: None,
            state: rounded(node.ids),
            value: format!("{} ago", span(silence)),
        }
    };
    nodes.into_values().map(row).collect()
}
