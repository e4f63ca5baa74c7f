//! No ID is above a confirmed `max`, whether it was issued before or after the change. A retired namespace issues
//! nothing: an ordered one at once, and any other once the nodes have had the time to learn of it.

use std::collections::BTreeMap;
use std::time::Duration;

use stint_idgen::allocator::NamespaceName;

use super::Invariant;
use crate::history::Event;

#[derive(Default)]
pub(crate) struct EndsHold {
    /// Only the namespaces whose change has begun since the last restore, which may have lost an earlier one.
    namespaces: BTreeMap<NamespaceName, End>,
}

#[derive(Default)]
struct End {
    limit: Option<u64>,
    /// One past the highest ID that was issued.
    issued: u64,
    is_retired: bool,
    /// The processes whose current request for ordered IDs began while the namespace was retired.
    must_fail: Vec<u64>,
    is_known_to_all: bool,
}

impl Invariant for EndsHold {
    fn name(&self) -> &'static str {
        "ends_hold"
    }

    fn event(&mut self, _now: Duration, event: &Event) -> Result<(), String> {
        match *event {
            Event::Ends { ref namespace } => {
                let end = self.namespaces.entry(namespace.clone()).or_default();
                *end = End { limit: end.limit, issued: end.issued, ..End::default() };
            }
            Event::Retired { ref namespace } if let Some(end) = self.namespaces.get_mut(namespace) => {
                end.is_retired = true;
            }
            Event::Limited { ref namespace, limit } if let Some(end) = self.namespaces.get_mut(namespace) => {
                end.limit = Some(limit);
                return end.check(namespace);
            }
            Event::WantsOrdered { process, ref namespace }
                if let Some(end) = self.namespaces.get_mut(namespace).filter(|end| end.is_retired) =>
            {
                end.must_fail.push(process);
            }
            Event::Calm => self.namespaces.values_mut().for_each(|end| end.is_known_to_all = end.is_retired),
            Event::Drew { process, ref namespace, range } if let Some(end) = self.namespaces.get_mut(namespace) => {
                if end.is_known_to_all || end.must_fail.contains(&process) {
                    return Err(format!("process {process} issued {range:?} of `{namespace}`, which is retired"));
                }
                end.issued = end.issued.max(range.end());
                return end.check(namespace);
            }
            _ => {}
        }
        Ok(())
    }
}

impl End {
    fn check(&self, namespace: &NamespaceName) -> Result<(), String> {
        match self.limit {
            Some(limit) if self.issued > limit => {
                Err(format!("`{namespace}` ends below {limit}, but has issued {}", self.issued - 1))
            }
            _ => Ok(()),
        }
    }
}
