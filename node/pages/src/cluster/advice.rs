//! What the page says about each finding: what is wrong, what to do, what happens otherwise, and where to read more.

use stint_api::http::html::format::{sentence, span};
use stint_service::cluster::{Finding, Overview};

use super::panels::{headroom, short_name, used_replicas};

/// A finding in words.
#[derive(Debug)]
pub(super) struct Advice {
    /// What is wrong.
    pub(super) fact: String,
    /// What to do now. It is empty if all is well.
    pub(super) action: &'static str,
    /// What happens otherwise.
    pub(super) reason: String,
    /// The section of the runbook that shows how.
    pub(super) section: &'static str,
}

impl Advice {
    /// Explains a finding.
    pub(super) fn about(finding: &Finding) -> Self {
        Self { fact: fact(finding), action: action(finding), reason: reason(finding), section: section(finding) }
    }

    /// One sentence about the whole cluster. The first finding is the most important one.
    pub(super) fn verdict(overview: &Overview, findings: &[Finding]) -> Self {
        let Some(worst) = findings.first() else { return Self::none(overview) };
        let advice = Self::about(worst);
        let fact =
            if worst.is_outage() { sentence(&advice.fact) } else { format!("Everything works, but {}.", advice.fact) };
        Self { fact, ..advice }
    }

    /// Says that all is well, and what may still fail.
    fn none(overview: &Overview) -> Self {
        let count = |number: usize, what: &str| match number {
            0 => None,
            1 => Some(format!("one {what}")),
            _ => Some(format!("{number} {what}s")),
        };
        let spare = [count(overview.spare_allocators(), "allocator"), count(used_replicas(overview), "replica")];
        let spare = spare.into_iter().flatten().collect::<Vec<_>>().join(" and ");
        let reason = if spare.is_empty() {
            "But no server may fail, because there is no spare one.".to_owned()
        } else {
            format!("Even if {spare} failed, nobody would notice.")
        };
        Self { fact: "All is well.".to_owned(), action: "", reason, section: "" }
    }
}

fn fact(finding: &Finding) -> String {
    let text = match finding {
        Finding::GrantedTwice => "IDs may have been given out twice",
        Finding::NoDatabase => "links can’t be followed: no database answers",
        Finding::ReadOnly { is_embedded: true } => "nobody can make links: the database can’t be written",
        Finding::ReadOnly { is_embedded: false } => "nobody can make links: there is no database that takes writes",
        Finding::NoNewIds { .. } if finding.is_outage() => "nobody can make links: the allocators are down",
        Finding::NoNewIds { .. } => "the allocators are down",
        Finding::FewIds { namespace, lasts } => {
            let what = if namespace.is_links() { "new links" } else { namespace.as_str() };
            let end = if lasts.is_zero() { "now".to_owned() } else { format!("in {}", headroom(*lasts)) };
            return format!("on this node, the IDs for {what} run out {end}");
        }
        Finding::AllocatorsDown { names, .. } => return format!("{} down", subject(names)),
        Finding::AllocatorsBehind(names) | Finding::ReplicasBehind(names) => {
            return format!("{} behind", subject(names));
        }
        Finding::ReplicasUnused(names) => return format!("{} not in use", subject(names)),
        Finding::Paused { first, more: 0 } => return format!("the namespace {first} is paused after a restore"),
        Finding::Paused { first, more } => {
            return format!("the namespaces {first} and {more} more are paused after a restore");
        }
        Finding::TimeAhead(by) => return format!("the allocators’ time is {} ahead of their clocks", span(*by)),
        Finding::WrongClock(name) => return format!("the clock of {} differs from the others", short_name(name)),
        Finding::RedisDown => "Redis is down",
        Finding::FewWorkerIds(pool) => {
            return format!(
                "{} of {} worker IDs in the pool {} are blocked",
                pool.blocked,
                pool.workers.size(),
                pool.name
            );
        }
    };
    text.to_owned()
}

const fn action(finding: &Finding) -> &'static str {
    match finding {
        Finding::GrantedTwice => "Restart nothing yet.",
        Finding::NoDatabase => "Start the database.",
        Finding::ReadOnly { is_embedded: true } => "Free some space on its disk.",
        Finding::ReadOnly { is_embedded: false } => "Start the primary, or promote a replica.",
        Finding::NoNewIds { .. } => "Start the allocators now.",
        Finding::FewIds { .. } => "Don’t restart this node.",
        Finding::AllocatorsDown { .. } => "Start what is down.",
        Finding::AllocatorsBehind(_) => "Check the disk and the connection.",
        Finding::ReplicasUnused(_) => "Check whether it runs.",
        Finding::ReplicasBehind(_) => "Look for long queries there.",
        Finding::Paused { .. } => "Find the highest ID in use, and resume above it.",
        Finding::TimeAhead(_) => "Check the clocks, then reset the time.",
        Finding::WrongClock(_) => "Correct the clock.",
        Finding::RedisDown => "Start it again.",
        Finding::FewWorkerIds(_) => "Look for services that restart again and again.",
    }
}

fn reason(finding: &Finding) -> String {
    let text = match finding {
        Finding::GrantedTwice => {
            "Links are safe, but other IDs may have two owners. Save the logs and the audit first."
        }
        Finding::NoDatabase => "Until then, this node can’t do anything else.",
        Finding::ReadOnly { .. } => "Links that exist still work.",
        Finding::NoNewIds { links_last } => {
            let last = links_last.filter(|last| !last.is_zero());
            let end = last.map_or_else(String::new, |last| format!("New links stop in {}. ", headroom(last)));
            return format!("{end}Leave the other nodes running: a restart loses the IDs that they have reserved.");
        }
        Finding::FewIds { .. } => {
            "It probably gets no new IDs, and a restart would lose the rest. A limit may have been reached."
        }
        Finding::AllocatorsDown { spare: 0, links_last, .. } => {
            let end = links_last.map_or_else(
                || "there are no new IDs".to_owned(),
                |last| format!("new links stop {} later", headroom(last)),
            );
            return format!("If another one fails, {end}. Leave the others alone until all run again.");
        }
        Finding::AllocatorsDown { .. } => "Nobody notices, even if another one fails.",
        Finding::AllocatorsBehind(_) => "Until it has caught up, an allocator can’t stand in for another one.",
        Finding::ReplicasUnused(_) => "Until then, the other servers do its work.",
        Finding::ReplicasBehind(_) => "It can wait until morning.",
        Finding::Paused { .. } => "Stint doesn’t know which IDs were given out, so it gives out no more.",
        Finding::TimeAhead(_) => "Until then, new leases give no Snowflake IDs. Other IDs still work.",
        Finding::WrongClock(_) => "Nobody notices, as long as most clocks are right.",
        Finding::RedisDown => "Until then, the database has more to do.",
        Finding::FewWorkerIds(_) => "When all are blocked, new processes can’t make Snowflake IDs.",
    };
    text.to_owned()
}

/// The sections of `docs/runbook.md`.
const fn section(finding: &Finding) -> &'static str {
    match finding {
        Finding::GrantedTwice => "stintauditviolation",
        Finding::NoDatabase => "stintredirectsfailing",
        Finding::ReadOnly { is_embedded: true } => "stintcreatesfailing",
        Finding::ReadOnly { is_embedded: false } => "stintnoprimary",
        Finding::NoNewIds { .. } => "stintnoleader",
        Finding::FewIds { .. } => "stintidheadroomlow",
        Finding::AllocatorsDown { .. } => "stintquorumatrisk",
        Finding::AllocatorsBehind(_) => "stintmemberbehind",
        Finding::ReplicasUnused(_) => "stintreplicaout",
        Finding::ReplicasBehind(_) => "stintreplicalag",
        Finding::Paused { .. } => "stintnamespacepaused",
        Finding::TimeAhead(_) => "stinttimeahead",
        Finding::WrongClock(_) => "stintclockwrong",
        Finding::RedisDown => "stintredisdown",
        Finding::FewWorkerIds(_) => "stintworkeridslow",
    }
}

/// The names of servers, with the verb.
fn subject(names: &[String]) -> String {
    let verb = if names.len() == 1 { "is" } else { "are" };
    let names: Vec<_> = names.iter().map(|name| short_name(name)).collect();
    format!("{} {verb}", names.join(" and "))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn every_finding_leads_to_a_section_of_the_runbook() {
        let (names, links_last) = (vec!["allocator-3:7101".to_owned()], Some(Duration::from_mins(9)));
        let findings = [
            Finding::GrantedTwice,
            Finding::NoDatabase,
            Finding::ReadOnly { is_embedded: true },
            Finding::ReadOnly { is_embedded: false },
            Finding::NoNewIds { links_last },
            Finding::FewIds { namespace: "orders".parse().unwrap(), lasts: Duration::ZERO },
            Finding::AllocatorsDown { names: names.clone(), spare: 0, links_last },
            Finding::AllocatorsBehind(names.clone()),
            Finding::ReplicasUnused(names.clone()),
            Finding::ReplicasBehind(names),
            Finding::Paused { first: "orders".parse().unwrap(), more: 0 },
            Finding::TimeAhead(Duration::from_hours(8)),
            Finding::WrongClock("allocator-3:7101".to_owned()),
            Finding::RedisDown,
            Finding::FewWorkerIds(stint_idgen::allocator::State::default().worker_pools(0).pools.remove(0)),
        ];
        let runbook = std::fs::read_to_string("../../docs/runbook.md").unwrap().to_lowercase();
        for finding in findings {
            let section = Advice::about(&finding).section;
            assert!(runbook.contains(&format!("\n## {section}\n")), "{finding:?}: {section}");
        }
    }

    #[test]
    fn the_page_says_what_happens_if_another_allocator_fails() {
        let names = ["a:7101", "b:7101"].map(str::to_owned).into();
        let links_last = Some(Duration::from_mins(9));
        let advice = Advice::about(&Finding::AllocatorsDown { names, spare: 0, links_last });
        assert_eq!(advice.fact, "a and b are down");
        assert!(advice.reason.contains("new links stop 9 minutes later"), "{advice:?}");
    }
}
