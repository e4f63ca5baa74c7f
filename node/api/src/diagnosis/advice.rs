//! What is said about each finding: what is wrong, what to do, and where to read more.

use std::time::Duration;

use serde::Serialize;
use stint_idgen::allocator::NamespaceName;
use stint_model::health::database::{Cause, WriteBlocker};
use stint_model::health::warning::Warning;
use stint_model::ports::coordination::Condition;
use stint_service::diagnosis::{Bound, Finding};
use stint_telemetry::failing::{Failing, FailureKind};
use utoipa::ToSchema;

use crate::format::{sentence, span};

/// The section of the runbook for findings that have no alert.
const DOCTOR: &str = "start-with-stint-doctor";

/// A finding in words.
#[derive(Debug, Serialize, ToSchema)]
pub struct Advice {
    /// The kind of finding, for programs. Later versions may add kinds.
    #[schema(example = "no-primary")]
    pub kind: &'static str,
    /// What is wrong.
    pub fact: String,
    /// The error message or the figures behind the finding. It may be empty.
    pub detail: String,
    /// The next step.
    pub action: String,
    /// The section of `/docs/runbook` that says more.
    pub section: &'static str,
    /// Whether something fails or is lost, even if no feature is down. This decides how the summary begins.
    #[serde(skip)]
    pub(super) is_urgent: bool,
}

impl Advice {
    pub(super) fn new(
        kind: &'static str,
        section: &'static str,
        fact: impl Into<String>,
        action: impl Into<String>,
    ) -> Self {
        Self { kind, fact: fact.into(), detail: String::new(), action: action.into(), section, is_urgent: false }
    }

    pub(super) fn because(self, detail: &str) -> Self {
        Self { detail: detail.to_owned(), ..self }
    }

    pub(super) fn about(finding: &Finding) -> Self {
        match finding {
            Finding::Database(write_blocker) => Self::about_database(write_blocker),
            Finding::RolledBack(rollback) => Self::about_rollback(rollback),
            Finding::GrantedTwice => Self::new(
                "granted-twice",
                "stintauditviolation",
                "IDs may have been given out twice",
                "Restart nothing yet: save the logs and the audit first. Links are safe.",
            ),
            Finding::CannotStart(error) => Self::new(
                "cannot-start",
                DOCTOR,
                "a node with these settings doesn’t start",
                "Correct what the error names. Until then, don’t restart nodes that are running.",
            )
            .because(error),
            Finding::Rejected(error) => Self::new(
                "allocators-reject",
                DOCTOR,
                "the allocators and this node don’t accept each other",
                "Give this node the allocators’ STINT_CLUSTER_SECRET and cluster.id, and matching settings in \
                 cluster.tls. Renew any certificate that has expired.",
            )
            .because(error),
            Finding::NoNewIds { links_last, error } => {
                let last = links_last.filter(|last| !last.is_zero());
                let end = last.map_or_default(|last| format!(" New links stop in {}.", headroom(last)));
                let cure = "Start them, or repair their disks or the network.";
                let action = format!("{cure}{end} Don’t restart nodes: they would lose their IDs.");
                Self::new("allocators-down", "stintnoleader", "most allocators are down or out of reach", action)
                    .because(error)
            }
            Finding::AllocatorsNeverReached(error) => Self::new(
                "allocators-down",
                "stintnoleader",
                "no allocator has answered at the addresses in cluster.allocators",
                "If a host or port there is wrong, correct it and restart this node. Otherwise start the allocators, \
                 or repair the network. If they run but are empty, mount their volumes; only a new cluster needs \
                 `stint cluster init`. Leave nodes that still work running.",
            )
            .because(error),
            Finding::OwnAllocatorStopped(error) => Self::new(
                "allocator-stopped",
                DOCTOR,
                "the embedded allocator has stopped",
                "Check that its disk works and has free space. If this finding stays, restart Stint.",
            )
            .because(error),
            Finding::LeaseEnds => Self::new(
                "lease-ends",
                "stintsnowflakeleaselow",
                "Snowflake IDs, and new links that use them, stop within a minute",
                "Bring the allocators back.",
            ),
            Finding::UsedUp { first, bound, more } => Self::new(
                "namespace-used-up",
                "stintnamespacenearlyused",
                format!("{} used up", namespaces(first, *more)),
                match bound {
                    Bound::Quota => format!("If {first} needs more IDs, raise its quota with `stint namespaces set`."),
                    Bound::Max => format!("If {first} needs more IDs, widen your columns, then raise its `max`."),
                    Bound::Digits => format!("If {first} needs more IDs, create another namespace with more digits."),
                } + if *more > 0 { " `stint namespaces list` shows the others." } else { "" },
            ),
            Finding::PeriodFull { first, more } => Self::new(
                "period-full",
                "stintnamespacenearlyused",
                format!("{} out of IDs for the current period", namespaces(first, *more)),
                "Wait for a later period, or create another namespace with more digits.",
            ),
            Finding::PatternFull(prefix) => Self::new(
                "pattern-full",
                "stintnamespacenearlyused",
                format!("the pattern {prefix}* has no room for new names"),
                "Raise its limit with `stint patterns set --max-namespaces`, or set it to 0 to close the pattern.",
            ),
            Finding::LossyFailover(failover) => {
                let Warning { problem, remedy, is_urgent } = failover.warning();
                Self { is_urgent, ..Self::new("lossy-failover", "stintprimarychanged", problem, sentence(&remedy)) }
            }
            Finding::SecondPrimary(server) => Self::new(
                "second-primary",
                "stintprimarychanged",
                format!("{} accepts writes, although it isn’t the primary in use", short_name(server)),
                "Keep the nodes away from it. Dump it, in case it has changes that the primary lacks. Only then rebuild it \
                 as a replica.",
            ),
            Finding::NoWorkerId(error) => Self::new(
                "no-worker-id",
                "stintsnowflakeleaselow",
                "this node can’t make Snowflake IDs",
                "Check its clock, and whether the pool has a free worker ID.",
            )
            .because(error),
            Finding::NoLinkKeys => Self::new(
                "no-link-keys",
                "stintidheadroomlow",
                "this node gets no IDs for new links",
                "Repair the server that ids.source names. The node’s log has its error.",
            ),
            Finding::FewIds { namespace, lasts } => {
                let what = if namespace.is_links() { "new links" } else { namespace.as_str() };
                let end = if lasts.is_zero() { "now".to_owned() } else { format!("in {}", headroom(*lasts)) };
                Self::new(
                    "few-ids",
                    "stintidheadroomlow",
                    format!("on this node, the IDs for {what} run out {end}"),
                    "Check for a pause or a reached quota. Don’t restart this node: it would lose the rest.",
                )
            }
            Finding::AllocatorsDown { names, spare, links_last } => {
                let next = match (spare, links_last) {
                    (0, Some(last)) => format!("new links stop {} later", headroom(*last)),
                    (0, None) => "there are no new IDs".to_owned(),
                    _ => "nobody notices yet".to_owned(),
                };
                let cure = "Start what is down, or repair its disk or network, and leave the others alone.";
                let action = format!("{cure} If another one fails, {next}.");
                Self::new("allocator-down", "stintquorumatrisk", format!("{} down", allocators(names)), action)
            }
            Finding::AllocatorsLackCpuTime(names) => Self::new(
                "allocator-lacks-cpu",
                "stintprocessstalls",
                format!("{} short of CPU time", allocators(names)),
                "Raise the CPU limit, or take other work off that machine. Until then, its disk and network look slow too.",
            ),
            Finding::NoClusterStatus(error) => Self::new(
                "no-cluster-status",
                DOCTOR,
                "this node can’t get the allocators’ status, so their problems may be missing here",
                "Check whether new connections to the allocators fail, as with a full conntrack table or too many open \
                 files. Don’t restart this node until they work.",
            )
            .because(error),
            Finding::AllocatorsBehind(names) => Self::new(
                "allocator-behind",
                "stintmemberbehind",
                format!("{} behind", allocators(names)),
                "Check the disk and the connection. An allocator that is behind can’t stand in for another one.",
            ),
            Finding::AllocatorsOneWay(names) => Self::new(
                "allocator-one-way",
                "stintquorumatrisk",
                format!("{} unable to connect to the leader", allocators(names)),
                "Check the firewall and the name servers there. A node that reaches no other allocator gets no new IDs.",
            ),
            Finding::AllocatorsDistant(ms) => Self::new(
                "allocators-distant",
                "stintelectionsfrequent",
                "the allocators are too far apart for their timeouts, so a failover may fail",
                if *ms > Condition::MAX_ROUND_TRIP_MS {
                    "Move the allocators closer together: no value of cluster.round_trip is long enough.".to_owned()
                } else {
                    format!(
                        "Set cluster.round_trip to {ms}ms on all allocators and nodes, and restart them one at a time."
                    )
                },
            ),
            Finding::PatternPaused { prefix, compact } => Self::new(
                "pattern-paused",
                "stintnamespacepaused",
                format!("the pattern {prefix}* is paused after a restore, so its new namespaces get no IDs"),
                if *compact {
                    format!(
                        "Write each tenant and its highest ID to a file. Then run \
                         `stint patterns set '{prefix}*' --resume --highest-ids FILE --complete`, first with `--dry-run`."
                    )
                } else {
                    format!(
                        "Find the highest ID in use in all its namespaces. Then name a higher one with \
                         `stint patterns set '{prefix}*' --resume --floor ID`."
                    )
                },
            ),
            Finding::Paused { first, more } => {
                let which = namespaces(first, *more);
                Self::new(
                    "namespace-paused",
                    "stintnamespacepaused",
                    format!("{which} paused after a restore"),
                    "Resume above the highest ID in use. If the IDs are scrambled, get the floor from \
                     `stint namespaces counters` instead. See “Resume a namespace” in docs/running/backup.md.",
                )
            }
            Finding::MayFoundAgain(names) => Self::new(
                "may-found-again",
                DOCTOR,
                "the allocators would found a second group, and repeat IDs, if all their volumes were missing",
                "Remove --bootstrap or --bootstrap-once from their command lines. With the Helm chart, restart them once, \
                 so that they read the recorded cluster.id.",
            )
            .because(&names.join(", ")),
            Finding::TimeAhead(by) => Self::new(
                "time-ahead",
                "stinttimeahead",
                format!("the allocators’ time is {} ahead of their clocks", span(*by)),
                "Check the clocks, then reset the time.",
            ),
            Finding::WrongClock(name) => Self::new(
                "wrong-clock",
                "stintclockwrong",
                format!("the clock of {} differs from the others", short_name(name)),
                "Correct the clock. Nobody notices, as long as most clocks are right.",
            ),
            Finding::LittleSpace { name, free_bytes } => {
                let whose = if name.is_empty() { "the data directory" } else { short_name(name) };
                Self::new(
                    "little-space",
                    "stintallocatordiskfilling",
                    format!("the disk of {whose} has only {} MB free", free_bytes / 1_000_000),
                    "Free some space, or enlarge the disk. Delete nothing in the data directory. If a database on the same \
                     disk fails, a failover won’t help.",
                )
            }
            Finding::ReplicaUnused { server, error } => Self::new(
                "replica-unused",
                "stintreplicaout",
                format!("the replica {} is not in use", short_name(server)),
                "If it was the primary before a failover, keep the nodes away from it, dump it, and then rebuild it as a \
                 replica. Otherwise start or repair it.",
            )
            .because(error),
            Finding::FormerPrimary { server, error } => Self::new(
                "replica-unused",
                "stintprimarychanged",
                format!("the former primary {} is not in use", short_name(server)),
                "Don’t start it where nodes reach it: it would be a second primary. Dump it, in case it has changes that \
                 the primary lacks. Only then rebuild it as a replica.",
            )
            .because(error),
            Finding::RequestsFail(all) => {
                let each: Vec<_> =
                    all.iter().map(|it| format!("{} ({} of {})", it.name, it.failures, it.attempts)).collect();
                Self::about_failing("requests-fail", format!("requests fail for {}", each.join(", ")), all)
            }
            Finding::TasksFail(all) => {
                let jobs: Vec<_> = all.iter().map(|task| &*task.name).collect();
                Self::about_failing("task-fails", format!("this node can’t {}", jobs.join(", or ")), all)
            }
            Finding::WorkDropped(loss, count) => super::losses::advice(*loss, *count),
            Finding::StatisticsLate(by) => Self::new(
                "statistics-late",
                "stintstatisticslate",
                format!("statistics are {} late", span(*by)),
                "Ask each node whether it fails to count clicks. If none does, check the primary for locks and load.",
            ),
            Finding::ClockOffset(ms) => {
                let by = span(Duration::from_millis(ms.unsigned_abs()));
                Self::new(
                    "node-clock",
                    DOCTOR,
                    format!("this node’s clock is {by} {} the database’s", if *ms > 0 { "ahead of" } else { "behind" }),
                    "Correct the wrong clock. The node’s clock decides when links expire, and the day of its clicks.",
                )
            }
            Finding::OldSnapshot(holder) => Self::new(
                "old-snapshot",
                DOCTOR,
                "an old snapshot keeps Postgres from reusing space",
                "If it belongs to a dump, let that finish. Otherwise end the transaction, or drop the slot.",
            )
            .because(holder),
            Finding::ReplicaBehind(server) => Self::new(
                "replica-behind",
                "stintreplicalag",
                format!("the replica {} is behind", short_name(server)),
                "Look for long queries there, and check its disk.",
            ),
            Finding::NoSpareStandby => Self::new(
                "no-spare-replica",
                "stintreplicaout",
                "no synchronous replica is spare",
                "Leave the running ones alone: new links stop if one fails. If one hangs, they have stopped already.",
            ),
            Finding::FewConnections(budget) => Self::new(
                "few-connections",
                "stintdatabaseconnectionslow",
                "the database has too few connections for busy nodes",
                "Raise max_connections or the role’s limit, or lower database.pool_size.",
            )
            .because(&budget.to_string()),
            Finding::RedisDown(error) => Self::new(
                "redis-down",
                "stintredisdown",
                "Redis can’t be used",
                "Start it, or correct REDIS_URL. Until then, the database has more to do.",
            )
            .because(error),
            Finding::FewWorkerIds(pool) => Self::new(
                "few-worker-ids",
                "stintworkeridslow",
                format!("{} of {} worker IDs in the pool {} are blocked", pool.blocked, pool.workers.size(), pool.name),
                "Look for services that restart again and again.",
            ),
            Finding::Certificate(port, problem) => super::certificates::advice(*port, problem),
            Finding::Warning(warning) => Self {
                is_urgent: warning.is_urgent,
                ..Self::new("warning", DOCTOR, &warning.problem, sentence(&warning.remedy))
            },
        }
    }

    /// Advice for failing requests or tasks. Errors with a known cause get a specific action, all others a general
    /// action.
    fn about_failing(kind: &'static str, mut fact: String, all: &[Failing]) -> Self {
        // These words are Postgres's own. Only the text of its errors gets here.
        const CURES: [(&str, &str); 3] = [
            ("permission denied", "Grant what is missing. `stint doctor` without --server prints the statement."),
            ("lock timeout", "Look for locks and long transactions in pg_stat_activity."),
            ("no equivalent in encoding", "Dump the database, and restore it into one with the encoding UTF8."),
        ];
        // Failures are reported for a minute after the last one, unless successes show that they are over.
        const STILL_FAILING: Duration = Duration::from_secs(5);
        let since_last = all.iter().map(|failing| failing.since_last).min().unwrap_or_default();
        if since_last >= STILL_FAILING {
            fact = format!("{fact}; the last failure was {} ago", span(since_last));
        }
        let error = all.first().map_or("", |failing| &failing.last_error);
        if all.first().is_some_and(|failing| failing.last_kind == FailureKind::Abandoned) {
            let cure = "Search the logs of this node and the allocators for slow statements, disks and stalls.";
            return Self::new(kind, DOCTOR, fact, cure).because(error);
        }
        let known = CURES.into_iter().find(|(words, _)| error.contains(words));
        let cure = known.map_or("Repair what the error names. The node’s log has more.", |(_, cure)| cure);
        Self::new(kind, DOCTOR, fact, cure).because(error)
    }

    /// Advice for a database that accepts no writes. It suggests promoting a replica only if the primary doesn't
    /// answer, because a promotion while the primary runs loses data.
    fn about_database(WriteBlocker { cause, detail }: &WriteBlocker) -> Self {
        let (fact, action) = match cause {
            // `weigh_promotion` adds what to do if it is lost.
            Cause::NoPrimary => ("no primary of the database answers", "Start the primary, or repair the network."),
            Cause::NoStandby => {
                ("the primary waits for a synchronous replica", "Start a replica. Leave the primary alone: it works.")
            }
            Cause::DiskFull => ("the primary’s disk is full", "Free some space there, or enlarge the disk."),
            Cause::Unconfirmed => (
                "this node can’t confirm that the primary is the newest one",
                "Repair its connection to the allocators, or to Redis if you have none. The primary works.",
            ),
            Cause::ReadOnly => (
                "the primary is read-only",
                "Turn off default_transaction_read_only. Managed services turn it on when the disk is full.",
            ),
            Cause::NoConnection => (
                "the database has no free connection",
                "End sessions of other programs, raise max_connections, or lower database.pool_size.",
            ),
            Cause::Rejected => {
                ("this node may not use the database", "Correct what the error names. A failover won’t help.")
            }
            Cause::WritesTimeOut => (
                "the last new links timed out in the database",
                "Look for locks and long transactions in pg_stat_activity, and check the primary’s disk.",
            ),
            Cause::TooSlow => (
                "the primary doesn’t answer in time",
                "Check whether it or this node is overloaded, and the network. Fail over only if the primary is lost.",
            ),
            Cause::Replaced => (
                "the only primary that answers was replaced in a failover",
                "Stop it. Start the newer primary, and check that DATABASE_URL names that one.",
            ),
            Cause::Starting => ("this node is still checking the database", "Look again in some seconds."),
            Cause::Embedded => ("the embedded database fails", "Check that its disk works and has free space."),
        };
        let section = match cause {
            Cause::NoPrimary | Cause::TooSlow | Cause::Replaced => "stintnoprimary",
            Cause::WritesTimeOut => "stintcreatesslow",
            _ => "stintwritesblocked",
        };
        Self::new(cause.name(), section, fact, action).because(detail)
    }
}

/// A server's address without the usual port.
pub fn short_name(address: &str) -> &str {
    [":7101", ":5432"].into_iter().find_map(|port| address.strip_suffix(port)).unwrap_or(address)
}

/// Formats how long the IDs in a node's memory will last at the current rate. Nodes don't measure more than a day.
pub fn headroom(lasts: Duration) -> String {
    if lasts >= Duration::from_hours(24) { "a day or more".to_owned() } else { span(lasts) }
}

/// The subject and verb of a sentence, such as "the namespaces orders and 2 more are".
fn namespaces(first: &NamespaceName, more: usize) -> String {
    if more == 0 { format!("the namespace {first} is") } else { format!("the namespaces {first} and {more} more are") }
}

/// The subject and verb of a sentence, such as "the allocators a and b are".
fn allocators(names: &[String]) -> String {
    let list = names.iter().map(|name| short_name(name)).collect::<Vec<_>>().join(" and ");
    if names.len() == 1 { format!("the allocator {list} is") } else { format!("the allocators {list} are") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_that_may_be_over_say_when_the_last_one_was() {
        let fact = |seconds| {
            let failing = Failing {
                purpose: stint_telemetry::failing::Purpose::Ids,
                name: "POST /api/v1/ids".to_owned(),
                failures: 3,
                attempts: 3,
                last_error: "no leader".to_owned(),
                last_kind: FailureKind::Error,
                since_last: Duration::from_secs(seconds),
            };
            Advice::about(&Finding::RequestsFail(vec![failing])).fact
        };
        assert_eq!(fact(0), "requests fail for POST /api/v1/ids (3 of 3)");
        assert_eq!(fact(40), "requests fail for POST /api/v1/ids (3 of 3); the last failure was 40 seconds ago");
    }

    #[test]
    fn every_section_that_is_named_here_is_in_the_runbook() {
        let runbook = std::fs::read_to_string("../../docs/runbook.md").unwrap();
        let runbook = runbook.to_lowercase().replace(' ', "-").replace('`', "");
        let is_alert = |text: &&str| text.len() > 5 && text.starts_with("stint") && !text.contains('_');
        let alerts: Vec<_> =
            concat!(include_str!("losses.rs"), include_str!("advice.rs")).split('"').filter(is_alert).collect();
        assert!(alerts.len() > 15, "{alerts:?}");
        for section in alerts.into_iter().chain([DOCTOR]) {
            assert!(runbook.contains(&format!("\n##-{section}\n")), "{section}");
        }
    }

    #[test]
    fn the_advice_says_what_happens_if_another_allocator_fails() {
        let names = ["a:7101", "b:7101"].map(str::to_owned).into();
        let links_last = Some(Duration::from_mins(9));
        let advice = Advice::about(&Finding::AllocatorsDown { names, spare: 0, links_last });
        assert_eq!(advice.fact, "the allocators a and b are down");
        assert!(advice.action.contains("new links stop 9 minutes later"), "{advice:?}");
    }
}
