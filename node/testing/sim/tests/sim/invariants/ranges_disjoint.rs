//! No ID of a namespace is granted twice. Each grant starts above all grants that were complete before its request
//! began.

use std::collections::BTreeMap;
use std::time::Duration;

use stint_idgen::IdRange;
use stint_idgen::allocator::{HolderId, NamespaceName, Reply};

use super::Invariant;
use crate::history::Event;

#[derive(Default)]
pub(crate) struct RangesDisjoint {
    namespaces: BTreeMap<NamespaceName, Given>,
    /// For each request: the end of the highest range that was complete when the request began.
    asked: BTreeMap<(HolderId, u64), u64>,
}

/// What was issued from one namespace.
#[derive(Default)]
struct Given {
    /// The ranges without overlaps: start → (end, receiver).
    ranges: BTreeMap<u64, (u64, String)>,
    highest: u64,
}

impl Given {
    fn give(&mut self, range: IdRange, to: String) -> Result<(), String> {
        let before = self.ranges.range(..range.end()).next_back();
        if let Some((start, (end, whom))) = before.filter(|(_, (end, _))| *end > range.start()) {
            return Err(format!("{range:?} goes to {to}, and {start}..{end} went to {whom}"));
        }
        self.highest = self.highest.max(range.end());
        self.ranges.insert(range.start(), (range.end(), to));
        Ok(())
    }
}

impl Invariant for RangesDisjoint {
    fn name(&self) -> &'static str {
        "ranges_disjoint"
    }

    fn outlives_a_restore(&self) -> bool {
        true
    }

    fn event(&mut self, _now: Duration, event: &Event) -> Result<(), String> {
        match event {
            Event::Asked { holder, request, namespace } => {
                let complete = self.namespaces.get(namespace).map_or(0, |given| given.highest);
                self.asked.insert((*holder, *request), complete);
                Ok(())
            }
            Event::Answered { holder, request, reply: Reply::Granted(grant) } => {
                // Repeated answers are checked by `retries_idempotent`.
                let Some(complete) = self.asked.remove(&(*holder, *request)) else { return Ok(()) };
                let given = self.namespaces.entry(grant.namespace.clone()).or_default();
                given.give(grant.range, format!("request {request} of {holder:?}"))?;
                if grant.range.start() < complete {
                    return Err(format!(
                        "{:?} was granted, although everything below {complete} was granted before",
                        grant.range
                    ));
                }
                Ok(())
            }
            Event::Drew { process, namespace, range } => {
                self.namespaces.entry(namespace.clone()).or_default().give(*range, format!("process {process}"))
            }
            _ => Ok(()),
        }
    }
}
