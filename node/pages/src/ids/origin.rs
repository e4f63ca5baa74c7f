//! Where an ID comes from, in words.

use stint_api::http::html::format::{day, number, time};
use stint_idgen::allocator::{GrantFate, GrantRecord};
use stint_idgen::base62;
use stint_model::domain::timestamp::UnixMs;
use stint_model::ports::id_source::IdRun;
use stint_service::decode_ids::{DecodedId, IdState, Trace};

/// What is known about an ID.
#[derive(Debug, Default)]
pub(super) struct Origin {
    pub(super) title: String,
    pub(super) block: Option<Block>,
    /// Labels and values to display, such as `("Status", "Given out")`.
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
    /// Describes a decoded ID.
    pub(super) fn new(decoded: DecodedId) -> Self {
        let id = decoded.id;
        let mut origin = match decoded.trace {
            Trace::NotIssued => Self {
                title: "Nobody has this ID yet".to_owned(),
                facts: vec![("Status", "It will be given out later".to_owned())],
                ..Self::default()
            },
            Trace::Unknown => Self {
                title: "Not known after the restore".to_owned(),
                facts: vec![("Status", "It may have been given out after the backup".to_owned())],
                ..Self::default()
            },
            Trace::Unconfirmed => Self {
                title: "Not known at the moment".to_owned(),
                facts: vec![("Status", "No leader confirms that it is free, so it may have been given out".to_owned())],
                ..Self::default()
            },
            Trace::Granted { grant, run, state } => Self::granted(decoded.counter.unwrap_or(id), &grant, run, state),
            Trace::Forgotten { before_ms } => Self {
                title: format!("From {} or earlier", day(UnixMs::from_clock(before_ms))),
                facts: vec![("Status", "Granted or skipped. Ordered IDs and old blocks have no record".to_owned())],
                ..Self::default()
            },
            Trace::Snowflake(snowflake) => {
                let made = UnixMs::from_clock(snowflake.timestamp_ms);
                let worker = snowflake.worker.get();
                let facts = vec![("Made by", format!("Worker {worker}")), ("When", time(made))];
                Self { title: format!("Made on {}", day(made)), facts, block: None }
            }
        };
        origin.facts.extend(decoded.counter.map(|counter| ("Counter, before scrambling", number(counter))));
        origin.facts.push(("As a number", id.to_string()));
        origin.facts.push(match decoded.code {
            Some(code) => ("In short links", code),
            None => ("In letters", base62::shortest(id)),
        });
        origin
    }

    /// Describes an ID in a granted block. In a scrambled namespace, `id` and `run` are the counters before scrambling.
    fn granted(id: u64, grant: &GrantRecord, run: IdRun, state: IdState) -> Self {
        let node = if grant.label.is_empty() { "a node that is gone" } else { &grant.label };
        // Very old records have no time.
        let when = (grant.granted_at_ms > 0).then(|| UnixMs::from_clock(grant.granted_at_ms));
        let status = match (state, grant.fate) {
            (IdState::Unused, _) => "Never given out: its node stopped before using it",
            (IdState::Lost, _) => "Its node was lost. Either the ID was given out already, or it never will be",
            (IdState::Granted, GrantFate::Live) => "In use: it was given out, or will be soon",
            (IdState::Granted, _) => "Given out",
        };
        let block = format!("{node}, in block {} of {} IDs", number(grant.grant.0), number(run.count()));
        let mut facts = vec![("Given to", block), ("Status", status.to_owned())];
        facts.extend(when.map(|when| ("When", time(when))));
        let position = id.saturating_sub(run.first()) / (run.end() - run.first()).div_ceil(100);
        Self {
            title: when.map_or_else(|| format!("From {node}"), |when| format!("From {node}, on {}", day(when))),
            block: Some(Block { first: number(run.first()), last: number(run.end() - run.step()), position }),
            facts,
        }
    }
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
        let run = IdRun::new(412_608_001, 2_000, 1);
        Origin::new(DecodedId {
            id: 412_608_733,
            code: None,
            counter: None,
            trace: Trace::Granted { grant, run, state },
        })
    }

    #[test]
    fn an_id_is_traced_to_its_node_and_block() {
        let origin = granted(GrantFate::Live, IdState::Granted);
        assert_eq!(origin.title, "From shortener-2:8080, on 17 December 2026");
        let expected = [
            ("Given to", "shortener-2:8080, in block 206,305 of 2,000 IDs"),
            ("Status", "In use: it was given out, or will be soon"),
            ("When", "02:41:09 UTC, 17 December 2026"),
            ("As a number", "412608733"),
            ("In letters", "RvGNZ"),
        ];
        assert_eq!(origin.facts, expected.map(|(name, value)| (name, value.to_owned())));
        let block = origin.block.unwrap();
        assert_eq!((&*block.first, &*block.last, block.position), ("412,608,001", "412,610,000", 36));
    }

    #[test]
    fn the_status_says_whether_the_id_was_given_out() {
        let status = |fate, state| granted(fate, state).facts[1].1.clone();
        let returned = GrantFate::Returned { used_to: 412_609_000 };
        assert_eq!(status(returned, IdState::Granted), "Given out");
        assert!(status(returned, IdState::Unused).starts_with("Never given out"));
        assert!(status(GrantFate::Lost, IdState::Lost).starts_with("Its node was lost"));
    }
}
