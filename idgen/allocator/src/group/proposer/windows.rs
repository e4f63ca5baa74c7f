//! Lets the leader answer requests for ordered IDs from its memory, without a log entry for each.
//!
//! A *window* is a range of a namespace's counters that the leader has committed in advance. If a `Take` fits into the
//! window, it is answered from there. Otherwise the leader enlarges the command, commits it, and keeps the surplus in
//! the window. The log contains only ordinary commands, so the other members know nothing of windows. If the leader
//! dies, the rest of its windows becomes a gap. The next leader continues at the namespace's committed floor, which is
//! at or above the end of every window. So its IDs are higher than all that the old leader can have issued.
//!
//! The proposer handles each batch in three steps: [`Windows::plan`] decides how each command gets its reply, the
//! proposer proves that it still leads, and [`Windows::answer`] takes the IDs out of the windows. So a window answers a
//! request only if all of these hold:
//!
//! - It was committed in the current term. Otherwise another leader may have issued higher IDs in between.
//! - No command has changed the namespace since, not even one in the same batch. Otherwise a pause or a higher floor
//!   would have no effect until the window is used up.
//! - A majority has confirmed this leader after the request arrived. Otherwise a leader that is cut off would keep
//!   issuing IDs below those of its successor.
//!
//! **Invariant: the next ID of a window is above all IDs that its namespace has issued.** This holds as long as no
//! later leader exists. `docs/contributing/adr/0007-ordered-windows.md` has the full list of rules.

use std::collections::{BTreeMap, BTreeSet};

use stint_idgen::IdRange;
use stint_idgen::allocator::{Command, MAX_IDS_AT_ONCE, NamespaceName, PatternAction, Reply, State};

use crate::ports::coordination::WindowStatus;

/// A namespace with at most this many IDs left gets no window, because it can't spare the gaps.
const FEW_IDS: u64 = 1 << 32;

/// The windows of one leader. It handles one batch of commands at a time.
#[derive(Debug, Default)]
pub(in crate::group) struct Windows {
    /// The size of the largest window.
    pub(in crate::group) largest: u64,
    /// The term that has committed the windows.
    term: u64,
    open: BTreeMap<NamespaceName, Window>,
    /// Whether the next batch closes all windows. The one in progress may still need them.
    must_close: bool,
    /// How many commands were answered from memory in this term.
    answered: u64,
}

/// The counters `next..end`.
#[derive(Clone, Copy, Debug, Default)]
struct Window {
    next: u64,
    end: u64,
    /// How many IDs the window has issued. It never holds more than that in advance, so that a quiet namespace has only
    /// small gaps.
    issued: u64,
}

/// How each command of a batch gets its reply.
#[derive(Debug)]
pub(super) struct Plan(Vec<Step>);

#[derive(Debug)]
enum Step {
    /// The command has nothing to do with a window.
    Commit,
    /// The command is removed from the batch, and gets this many IDs from the window.
    FromMemory(NamespaceName, u64),
    /// The committed range goes into the window, and this many IDs come out of it.
    Refill(NamespaceName, u64),
}

/// The namespaces whose next ID or settings a command may change, other than by taking IDs.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Change {
    Of(NamespaceName),
    OfAll,
}

impl Plan {
    /// Whether any command is answered from memory, so that the proposer must prove that it still leads.
    pub(super) fn needs_confirmation(&self) -> bool {
        self.0.iter().any(|step| matches!(step, Step::FromMemory(..)))
    }
}

impl Windows {
    /// Removes the commands that the windows can answer, and enlarges those that must refill one. No ID leaves a window
    /// yet, so a batch that fails needs no cleanup.
    pub(super) fn plan(&mut self, term: u64, state: &State, commands: &mut Vec<Command>) -> Plan {
        if self.term != term {
            *self = Self { largest: self.largest, term, ..Self::default() };
        }
        let changes: BTreeSet<_> = commands.iter().filter_map(Change::by).collect();
        self.close(&changes);
        // For each namespace: how many IDs its window has `left` after the batch's earlier commands, and how many their
        // refills have `added`. The added IDs can't answer a command of this batch, because the refill may still be
        // held back or refused.
        let mut planned = BTreeMap::<NamespaceName, (u64, u64)>::new();
        let mut step_for = |command: &mut Command| {
            let Command::Take { namespace, count: count @ 1.. } = command else { return Step::Commit };
            let window = self.open.get(namespace);
            let largest = self.largest_for(state, namespace);
            let is_changed = || changes.contains(&Change::OfAll) || changes.contains(&Change::Of(namespace.clone()));
            // If the batch changes the namespace, it must not open a window, which could hold IDs from before the
            // change. And while a window is open, even the largest request passes through it: if that request were
            // committed on its own, later small requests would get lower IDs than it did.
            if window.is_none() && (largest == 0 || is_changed()) {
                return Step::Commit;
            }
            let Window { next, end, issued } = window.copied().unwrap_or_default();
            let wanted = *count;
            let (left, added) = planned.entry(namespace.clone()).or_insert((end - next, 0));
            if wanted <= *left {
                *left -= wanted;
                return Step::FromMemory(namespace.clone(), wanted);
            }
            // The window is too small, so the command is committed, and asks for more than it needs. All its IDs go
            // into the window and `wanted` come out, so the window grows by the `advance`. `room` is how far the window
            // would otherwise stay below its target size after this batch.
            //
            // For example, a window has issued 400 IDs and has 30 left, and 50 are wanted. The room is 370, so the
            // command takes 420 IDs, and the window has 400 afterwards.
            let target = largest.min(issued);
            let room = target.saturating_sub(*left + *added);
            // The enlarged command must stay within the limit for a single command.
            let advance = room.min(MAX_IDS_AT_ONCE.saturating_sub(wanted));
            *added += advance;
            *count += advance;
            Step::Refill(namespace.clone(), wanted)
        };
        let steps: Vec<_> = commands.iter_mut().map(&mut step_for).collect();
        let mut of_command = steps.iter();
        commands.retain(|_| !matches!(of_command.next(), Some(Step::FromMemory(..))));
        Plan(steps)
    }

    /// The replies to all commands of the batch. `replies` has those to the commands that [`Self::plan`] has left.
    pub(super) fn answer(&mut self, plan: &Plan, mut replies: impl Iterator<Item = Reply>) -> Vec<Reply> {
        // The answers from memory come first, because a refill may replace the IDs that the plan has counted on. So IDs
        // can be out of order within a batch. No caller can tell, because all its requests were open at the same time.
        let mut from_memory = Vec::new();
        for step in &plan.0 {
            if let Step::FromMemory(namespace, count) = step {
                from_memory.push(self.open.get_mut(namespace).expect("only a plan closes windows").take(*count));
                self.answered += 1;
            }
        }
        let mut from_memory = from_memory.into_iter();
        let reply_for = |step: &Step| match step {
            Step::Commit => replies.next(),
            Step::FromMemory(..) => from_memory.next(),
            Step::Refill(namespace, count) => replies.next().map(|reply| match reply {
                Reply::Taken(range) => self.open.entry(namespace.clone()).or_default().refill(range).take(*count),
                other => other,
            }),
        };
        plan.0.iter().filter_map(reply_for).collect()
    }

    /// Makes the next [`Self::plan`] close all windows, whose remaining IDs then become a gap. A batch that is already
    /// planned still gets its IDs from them.
    pub(super) const fn close_all(&mut self) {
        self.must_close = true;
    }

    pub(in crate::group) const fn answered_in(&self, term: u64) -> u64 {
        if self.term == term { self.answered } else { 0 }
    }

    /// Closes all windows if a node has seen more answers from memory in `term` than this leader remembers, and returns
    /// whether it has.
    ///
    /// This happens if the leader's machine returns to a snapshot that includes its memory. The log shows no loss then,
    /// because answers from memory write nothing. But the windows are back at an earlier position, and would issue the
    /// same IDs again.
    pub(in crate::group) const fn notice_rollback(&mut self, term: u64, answered: u64) -> bool {
        let is_rolled_back = self.term == term && self.answered < answered;
        if is_rolled_back {
            self.answered = answered;
            self.close_all();
        }
        is_rolled_back
    }

    /// The window of a namespace, for the leader of `term`.
    pub(in crate::group) fn status(&self, term: u64, state: &State, name: &NamespaceName) -> WindowStatus {
        let mut status = WindowStatus::default();
        status.largest = self.largest_for(state, name);
        let windows_are_valid = self.term == term && !self.must_close;
        if windows_are_valid
            && let Some(window) = self.open.get(name)
            && window.next < window.end
        {
            status.next = Some(window.next);
        }
        status
    }

    fn close(&mut self, changes: &BTreeSet<Change>) {
        if self.must_close {
            self.must_close = false;
            self.open.clear();
        }
        for change in changes {
            match change {
                Change::Of(namespace) => drop(self.open.remove(namespace)),
                Change::OfAll => self.open.clear(),
            }
        }
    }

    /// The size of the largest window that a namespace may have.
    fn largest_for(&self, state: &State, name: &NamespaceName) -> u64 {
        if self.largest == 0 {
            return 0;
        }
        let is_plainly_ordered = state.is_ordered(name) && !state.is_compact(name) && state.shape(name).is_none();
        if !is_plainly_ordered {
            return 0;
        }
        let Some(namespace) = state.namespace(name) else { return 0 };
        let left = namespace.spec.counter_limit().saturating_sub(namespace.floor);
        let can_spare_gaps = left > FEW_IDS && namespace.spec.quota.is_none();
        if can_spare_gaps { namespace.spec.max_block.min(self.largest) } else { 0 }
    }
}

impl Window {
    fn refill(&mut self, range: IdRange) -> &mut Self {
        // The range normally continues the window. If it doesn't, the counters in between belong to an entry whose
        // reply was lost. A window is a single range, so its old IDs are then dropped, and become a gap.
        if range.start() != self.end {
            self.next = range.start();
        }
        self.end = range.end();
        self
    }

    fn take(&mut self, count: u64) -> Reply {
        assert!(count <= self.end - self.next, "the plan has counted the window's IDs");
        self.next += count;
        self.issued += count;
        Reply::Taken(IdRange::new(self.next - count, self.next).expect("at least one ID is wanted"))
    }
}

impl Change {
    /// The windows that a command closes. This goes by the kind of command, because comparing the state before and
    /// after it would miss a change: a new floor inside a window is below the stored floor, and leaves that as it is.
    fn by(command: &Command) -> Option<Self> {
        match command {
            Command::RaiseFloor { namespace, .. }
            | Command::RaiseLimit { namespace, .. }
            | Command::LowerLimit { namespace, .. }
            | Command::SetRetired { namespace, .. }
            | Command::UpdateNamespace { name: namespace, .. }
            | Command::RevokeBelow { namespace, .. }
            | Command::Pause { namespace }
            | Command::Resume { namespace, .. } => Some(Self::Of(namespace.clone())),
            Command::SkipAhead { .. }
            | Command::Restore
            | Command::Repair
            | Command::Recover(_)
            | Command::RecoverFrom { .. }
            | Command::Import(_)
            | Command::Pattern {
                action: PatternAction::RaiseFloor(_) | PatternAction::Pause | PatternAction::Resume(_),
                ..
            } => Some(Self::OfAll),
            // A namespace with a window exists already, and refuses all requests for IDs but `Take`.
            Command::Pattern { action: PatternAction::Create { .. } | PatternAction::SetMaxNamespaces(_), .. }
            | Command::Create { .. }
            | Command::CreateNamespace { .. }
            | Command::CreateOrderedNamespace { .. }
            | Command::CreateShapedNamespace { .. }
            | Command::BeginNamespace { .. }
            | Command::Take { .. }
            | Command::TakeCompact { .. }
            | Command::TakeInPeriod { .. }
            | Command::TakeScrambled { .. }
            | Command::Grant { .. }
            | Command::GrantScrambled { .. }
            | Command::Return { .. }
            | Command::LeaseWorker { .. }
            | Command::RenewWorker { .. }
            | Command::ReleaseWorker { .. }
            | Command::Pool { .. }
            | Command::MoveEpoch { .. }
            | Command::RaiseTimeline { .. }
            | Command::AdmitMember { .. }
            | Command::ImportFrom { .. }
            | Command::NoteExport
            | Command::ResetTime => None,
        }
    }
}

#[cfg(test)]
mod tests;
