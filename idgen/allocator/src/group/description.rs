//! What people want to know about the members: their versions, their nodes' labels, whether they lack CPU time, and
//! since when the leader leads. No decision depends on it.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;

use super::Group;
use crate::ports::coordination::Condition;

/// How long a member's report that it lacks CPU time is believed. Such a member misses most polls, so the usual few
/// seconds would be too short. But once it has died, the report must not hide that for long.
const CPU_REPORT_LASTS: Duration = Duration::from_secs(20);

#[derive(Debug, Default)]
pub(super) struct Description {
    label: OnceLock<String>,
    cpu_check: OnceLock<fn() -> bool>,
    may_found_again: AtomicBool,
    /// The last term in which this member has led, and when it first noticed that, in Unix milliseconds.
    leadership: Mutex<Option<(u64, u64)>>,
}

impl Group {
    /// Says that the node with this label in the records of grants runs in this member's process.
    pub fn use_label(&self, label: String) {
        self.description.label.get_or_init(|| label);
    }

    pub(crate) fn label(&self) -> Option<String> {
        self.description.label.get().cloned()
    }

    /// Sets the function that says whether this process lacks CPU time. To the other members, that looks like a slow
    /// disk or network, so this member tells them.
    pub fn use_cpu_check(&self, lacks_cpu_time: fn() -> bool) {
        self.description.cpu_check.get_or_init(|| lacks_cpu_time);
    }

    pub(crate) fn lacks_cpu_time(&self) -> bool {
        self.description.cpu_check.get().is_some_and(|check| check())
    }

    /// Records whether this member's settings would let it found another group, if its data were lost.
    pub(crate) fn note_bootstrap_flag(&self, may_found_again: bool) {
        self.description.may_found_again.store(may_found_again, Ordering::Relaxed);
    }

    /// If this member leads, returns the time of the first call in its term.
    pub(super) fn note_leadership(&self) -> Option<u64> {
        let term = self.leading()?;
        let mut leadership = self.description.leadership.lock();
        leadership.take_if(|(noted, _)| *noted != term);
        let (_, since_ms) = leadership.get_or_insert_with(|| (term, self.clock.unix_ms()));
        Some(*since_ms)
    }

    pub(super) fn describe_members(&self, condition: &mut Condition) {
        let own = (self.identity.node_id, env!("CARGO_PKG_VERSION").to_owned(), self.label());
        let others = self.poller.last_answers().into_iter().map(|hello| (hello.node_id, hello.version, hello.label));
        for (member, version, label) in others.chain([own]) {
            condition.versions.insert(member, version);
            if let Some(label) = label {
                condition.labels.insert(member, label);
            }
        }
        let priorities = condition.versions.keys().map(|&member| (member, self.priority_of(member)));
        condition.leader_priorities = priorities.filter(|(_, priority)| *priority > 0).collect();
        condition.leads_since_ms = self.note_leadership();
        let founding = self.poller.current().into_iter().filter(|hello| hello.may_found_again);
        condition.may_found_again = founding.map(|hello| hello.node_id).collect();
        if self.description.may_found_again.load(Ordering::Relaxed) {
            condition.may_found_again.insert(self.identity.node_id);
        }
        let starved = self.poller.answered_within(CPU_REPORT_LASTS).into_iter().filter(|hello| hello.lacks_cpu_time);
        condition.lacking_cpu_time = starved.map(|hello| hello.node_id).collect();
        if self.lacks_cpu_time() {
            condition.lacking_cpu_time.insert(self.identity.node_id);
        }
    }
}
