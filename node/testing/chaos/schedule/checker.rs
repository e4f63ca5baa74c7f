//! The rules on safety. They see only what callers and the operator see.
//!
//! - No ID is issued twice, and ordered IDs rise. The only exception is the time between a rollback and the moment at
//!   which Stint must know of it. IDs from a client's own reserve are excused until the client was restarted.
//! - Even in that time, a witness gets no ID from before the rollback, unless a node without a leader issues its
//!   reserve.
//! - The group recovers only after a loss.
//! - IDs keep their namespace's stride and `max`.
//! - No process exits by itself, except a member whose history a rollback has lost.

#[cfg(test)]
mod tests;

use std::collections::{HashMap, HashSet};
use std::fmt::Display;
use std::time::Duration;

use super::catalog::{Form, SENTINEL, prefix_of};
use super::history::{Answer, Call, Event, Proof};

/// A broken rule.
#[derive(Debug)]
pub(super) struct Broken {
    pub(super) rule: String,
    pub(super) namespace: Option<String>,
    /// When the answer arrived that the last one contradicts.
    pub(super) earlier: Option<Duration>,
}

#[derive(Debug, Default)]
pub(super) struct Checker {
    /// By the name of a namespace, or the prefix of a pattern.
    forms: HashMap<String, Form>,
    namespaces: HashMap<String, Issued>,
    snapshots_at: Option<Duration>,
    /// The callers whose tokens name an entry that is later than the snapshots.
    witnesses: HashSet<String>,
    /// The loss that hasn't been repaired yet.
    loss: Option<Loss>,
}

#[derive(Clone, Copy, Debug)]
enum Loss {
    Recognized,
    Rollback { at: Duration, known_at: Option<Duration> },
}

/// What callers have got from one namespace.
#[derive(Debug, Default)]
struct Issued {
    /// When each ID first arrived.
    arrivals: HashMap<u64, Duration>,
    /// Each time at which the highest ID rose, with that ID.
    highest: Vec<(Duration, u64)>,
    /// The `max` that holds now, if the operator has changed it.
    max: Option<u64>,
    /// The highest `max` that the operator has ever requested.
    highest_max: u64,
}

impl Checker {
    pub(super) fn check(&mut self, now: Duration, event: &Event) -> Result<(), Broken> {
        match event {
            Event::Note(_) => {}
            Event::Defined { name, form } => drop(self.forms.insert(name.clone(), *form)),
            Event::MaxRequested { namespace, max } => {
                let current = self.max_of(namespace);
                let issued = self.namespaces.entry(namespace.clone()).or_default();
                issued.max = Some(current.max(*max));
                issued.highest_max = issued.highest_max.max(current).max(*max);
            }
            Event::MaxConfirmed { namespace, max } => {
                self.namespaces.entry(namespace.clone()).or_default().max = Some(*max);
            }
            Event::SnapshotsTaken => {
                self.snapshots_at = Some(now);
                self.witnesses.clear();
            }
            Event::RolledBack => self.lose(Loss::Rollback { at: now, known_at: None }),
            Event::RecoveryBegun => self.lose(Loss::Recognized),
            Event::LossKnown => {
                if let Some(Loss::Rollback { known_at, .. }) = &mut self.loss {
                    *known_at = Some(now);
                }
            }
            Event::Repaired => self.loss = None,
            Event::Exited { process, last_line } => {
                let may_have_lost_history = matches!(self.loss, Some(Loss::Rollback { .. }));
                if !(may_have_lost_history && last_line.contains("different histories")) {
                    return Err(Broken { rule: format!("{process} has exited"), namespace: None, earlier: None });
                }
            }
            Event::Call(call) => return self.check_call(now, call),
        }
        Ok(())
    }

    pub(super) fn ids_of(&self, namespace: &str) -> Vec<u64> {
        self.namespaces.get(namespace).map_or_default(|issued| issued.arrivals.keys().copied().collect())
    }

    fn lose(&mut self, loss: Loss) {
        self.loss = Some(loss);
        self.snapshots_at = None;
        // The loss may have undone a lower `max`.
        for issued in self.namespaces.values_mut().filter(|issued| issued.max.is_some()) {
            issued.max = Some(issued.highest_max);
        }
    }

    fn form_of(&self, namespace: &str) -> Form {
        let defined = self.forms.get(namespace).or_else(|| self.forms.get(prefix_of(namespace)?));
        defined.copied().unwrap_or_default()
    }

    fn max_of(&self, namespace: &str) -> u64 {
        let changed = self.namespaces.get(namespace).and_then(|issued| issued.max);
        changed.unwrap_or_else(|| self.form_of(namespace).max)
    }

    fn check_call(&mut self, now: Duration, call: &Call) -> Result<(), Broken> {
        let ids = match &call.answer {
            Answer::Ids(ids) => ids,
            // Each recovery pauses this namespace, and nothing else does.
            Answer::Refused(why) if call.namespace == SENTINEL && why.contains("paused") && self.loss.is_none() => {
                return Err(broken(call, "the group has recovered without a loss", None));
            }
            Answer::Refused(_) | Answer::Failed(_) => return Ok(()),
        };
        for &id in ids {
            self.check_form(call, id)?;
            self.check_order(call, id)?;
            self.check_is_new(call, id)?;
            let issued = self.namespaces.entry(call.namespace.clone()).or_default();
            issued.arrivals.entry(id).or_insert(now);
        }
        let issued = self.namespaces.entry(call.namespace.clone()).or_default();
        if let Some(&highest) = ids.iter().max()
            && issued.highest.last().is_none_or(|&(_, known)| highest > known)
        {
            issued.highest.push((now, highest));
        }
        // Each ID of a compact namespace has its own log entry, which the answer's token names.
        let follows_snapshots = self.snapshots_at.is_some_and(|at| call.began > at);
        if follows_snapshots && call.namespace == SENTINEL && matches!(call.proof, Proof::Sent | Proof::Checked) {
            self.witnesses.insert(call.caller.clone());
        }
        Ok(())
    }

    fn check_form(&self, call: &Call, id: u64) -> Result<(), Broken> {
        let Form { stride, remainder, .. } = self.form_of(&call.namespace);
        if id % stride != remainder {
            return Err(broken(call, format!("{id} isn't {remainder} above a multiple of {stride}"), None));
        }
        let max = self.max_of(&call.namespace);
        if id > max {
            return Err(broken(call, format!("{id} is above the max, {max}"), None));
        }
        Ok(())
    }

    fn check_order(&self, call: &Call, id: u64) -> Result<(), Broken> {
        let Some(issued) = self.namespaces.get(&call.namespace) else { return Ok(()) };
        if !self.form_of(&call.namespace).is_ordered || self.is_excused(call) {
            return Ok(());
        }
        let before_call = issued.highest.partition_point(|&(at, _)| at < call.began);
        match issued.highest[..before_call].last() {
            Some(&(at, highest)) if id <= highest => {
                Err(broken(call, format!("{id} was requested after {highest} had been issued"), Some(at)))
            }
            _ => Ok(()),
        }
    }

    fn check_is_new(&self, call: &Call, id: u64) -> Result<(), Broken> {
        let first = self.namespaces.get(&call.namespace).and_then(|issued| issued.arrivals.get(&id));
        let Some(&first) = first else { return Ok(()) };
        if !self.is_excused(call) {
            return Err(broken(call, format!("{id} was issued twice"), Some(first)));
        }
        let is_from_before_rollback = matches!(self.loss, Some(Loss::Rollback { at, .. }) if first < at);
        if is_from_before_rollback && self.is_witness_with_leader(call) {
            return Err(broken(call, format!("a witness has got {id} a second time"), Some(first)));
        }
        Ok(())
    }

    /// Whether a rollback can have made this call's IDs repeat.
    fn is_excused(&self, call: &Call) -> bool {
        let Some(Loss::Rollback { known_at, .. }) = self.loss else { return false };
        call.proof == Proof::FromReserve || known_at.is_none_or(|known_at| call.began < known_at)
    }

    /// Whether the call has brought proof of the rollback to a node with a leader. Ordered IDs always need one.
    fn is_witness_with_leader(&self, call: &Call) -> bool {
        let had_leader = match call.proof {
            Proof::Checked => true,
            Proof::Sent => self.form_of(&call.namespace).is_ordered,
            Proof::None | Proof::FromReserve => false,
        };
        had_leader && self.witnesses.contains(&call.caller)
    }
}

fn broken(call: &Call, rule: impl Display, earlier: Option<Duration>) -> Broken {
    Broken { rule: format!("{}: {rule}", call.namespace), namespace: Some(call.namespace.clone()), earlier }
}
