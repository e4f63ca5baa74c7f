//! Where an ID comes from, in words. They claim no more than the table in `docs/ids/id-audit.md`.

use stint_api::format::number;
use stint_api::http::site::zone::Zone;
use stint_idgen::allocator::{GrantFate, GrantRecord};
use stint_idgen::base62;
use stint_idgen::snowflake::Snowflake;
use stint_model::ids::periods::is_dated;
use stint_model::ids::ports::id_source::IdRun;
use stint_model::ports::coordination::NamespaceReport;
use stint_model::values::timestamp::UnixMs;
use stint_service::ids::decode::{DecodedId, IdState, Trace};

const UNKNOWN: &str = "Unknown whether it was issued";
const NOT_ISSUED: &str = "Nobody has this ID";
/// A Snowflake ID that was made just now can be this far ahead of this node's clock.
const CLOCK_ERROR_MS: u64 = 60_000;

/// What is known about an ID.
#[derive(Debug, Default)]
pub(super) struct Origin {
    /// Whether the ID was issued.
    pub(super) title: &'static str,
    /// Why.
    pub(super) reason: &'static str,
    pub(super) block: Option<Block>,
    /// Labels and values to display, such as `("As a number", "42")`.
    pub(super) facts: Vec<(&'static str, String)>,
}

/// The block of IDs to which an ID belongs.
#[derive(Debug)]
pub(super) struct Block {
    pub(super) first: String,
    pub(super) last: String,
    /// Where the ID lies in the block, in percent.
    pub(super) position: u64,
}

impl Origin {
    /// Describes a decoded ID. Snowflake IDs and lost tenants have no `namespace`.
    pub(super) fn new(decoded: DecodedId, namespace: Option<&NamespaceReport>, now_ms: u64, zone: &Zone) -> Self {
        let (id, plain) = (decoded.id, decoded.counter.unwrap_or(decoded.id));
        let periodic = namespace.and_then(|it| it.shape.as_ref()?.periodic());
        let mut origin = match decoded.trace {
            _ if periodic.is_some_and(|periodic| !is_dated(periodic, id)) => {
                Self::saying("Not an ID of this namespace", "Its IDs are a real date, followed by a counter from 1 on.")
            }
            Trace::NotIssued if namespace.is_some_and(|it| it.retired) => {
                Self::saying(NOT_ISSUED, "The namespace is retired, and issues nothing unless an admin reinstates it.")
            }
            Trace::NotIssued if periodic.is_none() && namespace.is_some_and(|it| is_beyond_quota(it, plain)) => {
                Self::saying(NOT_ISSUED, "It lies beyond the namespace’s limit, which an admin can raise.")
            }
            Trace::NotIssued => Self::saying(NOT_ISSUED, "It may be issued later, or never."),
            Trace::Unknown => Self::saying(UNKNOWN, "The restored backup lacks it, but it may have been issued since."),
            Trace::Unconfirmed => Self::saying(UNKNOWN, "At the moment, no leader confirms that it is still free."),
            Trace::Granted { grant, run, state } => Self::granted(plain, &grant, run, state, zone),
            Trace::Forgotten { .. } if namespace.is_some_and(|it| it.status.ordered) => {
                Self::saying(UNKNOWN, "It was granted or skipped. Stint keeps no record of ordered IDs.")
            }
            Trace::Forgotten { .. } => {
                Self::saying(UNKNOWN, "It was skipped, or the record of its block is too old or was lost in a restore.")
            }
            Trace::Snowflake(snowflake) => Self::snowflake(snowflake, now_ms, zone),
        };
        origin.facts.extend(decoded.counter.map(|counter| ("Counter, before scrambling", number(counter))));
        origin.facts.push(("As a number", id.to_string()));
        origin.facts.push(match decoded.code {
            Some(code) => ("In short links", code),
            None => ("In letters", base62::shortest(id)),
        });
        origin
    }

    fn saying(title: &'static str, reason: &'static str) -> Self {
        Self { title, reason, ..Self::default() }
    }

    /// Describes an ID in a granted block. In a scrambled namespace, `id` and `run` are the counters before scrambling.
    fn granted(id: u64, grant: &GrantRecord, run: IdRun, state: IdState, zone: &Zone) -> Self {
        let (title, reason) = match (state, grant.fate) {
            (IdState::Unused, _) => ("Never issued", "Its node gave up the block before this ID. Nobody will get it."),
            (IdState::Lost, _) => (UNKNOWN, "Its node never reported on the block. If it wasn’t, it never will be."),
            (IdState::Granted, GrantFate::Live) => {
                (UNKNOWN, "Its node hasn’t reported on the block. It may still be using it, or it may have crashed.")
            }
            (IdState::Granted, _) => ("Issued", "Its node has reported it as used."),
        };
        let node = if grant.label.is_empty() { "a node that is gone" } else { &grant.label };
        let mut facts = vec![
            ("Block", format!("Number {}, with {} IDs", number(grant.grant.0), number(run.count()))),
            ("Block granted to", node.to_owned()),
        ];
        // Very old records have no time.
        if grant.granted_at_ms > 0 {
            facts.push(("Block granted at", zone.time(UnixMs::from_clock(grant.granted_at_ms))));
        }
        let position = id.saturating_sub(run.first()) / (run.end() - run.first()).div_ceil(100);
        let block = Block { first: number(run.first()), last: number(run.end() - run.step()), position };
        Self { title, reason, block: Some(block), facts }
    }

    fn snowflake(parts: Snowflake, now_ms: u64, zone: &Zone) -> Self {
        let said = if parts.timestamp_ms > now_ms + CLOCK_ERROR_MS {
            Self::saying(
                "Its time is in the future",
                "It may be mistyped, or come from a generator with another epoch.",
            )
        } else {
            Self::saying(UNKNOWN, "Stint keeps no record of Snowflake IDs. This is what the number itself says.")
        };
        let facts = vec![
            ("Time in the ID", zone.time(UnixMs::from_clock(parts.timestamp_ms))),
            ("Worker ID", parts.worker.get().to_string()),
        ];
        Self { facts, ..said }
    }
}

/// Whether the quota ends before this ID, which hasn't been granted.
fn is_beyond_quota(NamespaceReport { status, .. }: &NamespaceReport, id: u64) -> bool {
    status.spec.quota.is_some() && status.spec.counter(id) >= Some(status.floor + status.left())
}

#[cfg(test)]
mod tests {
    use stint_idgen::IdRange;
    use stint_idgen::allocator::{GrantId, HolderId};

    use super::*;

    fn granted(fate: GrantFate, state: IdState) -> Origin {
        let grant = GrantRecord {
            grant: GrantId(206_305),
            range: IdRange::new(412_608_001, 412_610_001).unwrap(),
            holder: HolderId(1),
            label: "shortener-2:8080".to_owned(),
            granted_at_ms: 1_797_475_269_000,
            fate,
        };
        let trace = Trace::Granted { grant, run: IdRun::new(412_608_001, 2_000, 1), state };
        Origin::new(
            DecodedId { id: 412_608_733, code: None, counter: None, trace },
            None,
            0,
            &Zone(jiff::tz::TimeZone::UTC),
        )
    }

    #[test]
    fn an_id_is_traced_to_its_node_and_block() {
        let origin = granted(GrantFate::Live, IdState::Granted);
        let expected = [
            ("Block", "Number 206,305, with 2,000 IDs"),
            ("Block granted to", "shortener-2:8080"),
            ("Block granted at", "02:41:09 UTC, 17 December 2026"),
            ("As a number", "412608733"),
            ("In letters", "RvGNZ"),
        ];
        assert_eq!(origin.facts, expected.map(|(name, value)| (name, value.to_owned())));
        let block = origin.block.unwrap();
        assert_eq!((&*block.first, &*block.last, block.position), ("412,608,001", "412,610,000", 36));
    }

    #[test]
    fn only_a_report_tells_whether_the_id_was_issued() {
        let returned = GrantFate::Returned { used_to: 412_609_000 };
        assert_eq!(granted(returned, IdState::Granted).title, "Issued");
        assert_eq!(granted(returned, IdState::Unused).title, "Never issued");
        assert_eq!(granted(GrantFate::Live, IdState::Granted).title, UNKNOWN);
        assert_eq!(granted(GrantFate::Lost, IdState::Lost).title, UNKNOWN);
    }
}
