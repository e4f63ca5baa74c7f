//! Windows: IDs of ordered namespaces that the leader has committed in advance, and issues from its memory.
//!
//! **Invariant: the next ID of a window is above all IDs that its namespace has issued, and no command has changed the
//! namespace since the window was committed.** This holds as long as no later leader exists, which the proposer proves
//! between [`Windows::plan`] and [`Windows::answer`]. `docs/contributing/adr/0007-ordered-windows.md` has the rules.

use std::collections::{BTreeMap, BTreeSet};

use stint_idgen::IdRange;
use stint_idgen::allocator::{Command, MAX_IDS_AT_ONCE, NamespaceName, PatternAction, Reply, State};

use crate::ports::coordination::WindowStatus;

/// A namespace with at most this many IDs left can't spare gaps.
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
    /// How many IDs have passed through it. It grows only as large, so that quiet namespaces have small gaps.
    issued: u64,
}

/// How each command of a batch gets its reply.
#[derive(Debug)]
pub(super) struct Plan(Vec<Step>);

#[derive(Debug)]
enum Step {
    /// The command has nothing to do with a window.
    Commit,
    /// The window has this many IDs.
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
        // How many IDs each window has left after the earlier commands, and how many they add to it.
        let mut planned = BTreeMap::<NamespaceName, (u64, u64)>::new();
        let mut step_for = |command: &mut Command| {
            let Command::Take { namespace, count: count @ 1.. } = command else { return Step::Commit };
            let window = self.open.get(namespace);
            let largest = self.largest_for(state, namespace);
            let is_changed = || changes.contains(&Change::OfAll) || changes.contains(&Change::Of(namespace.clone()));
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
            let room = largest.min(issued).saturating_sub(*left + *added);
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
        // These come first, because a refill may replace their window.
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

    /// Closes all windows before the next batch. Their IDs are never issued.
    pub(super) const fn close_all(&mut self) {
        self.must_close = true;
    }

    pub(in crate::group) const fn answered_in(&self, term: u64) -> u64 {
        if self.term == term { self.answered } else { 0 }
    }

    /// Closes all windows if a node has seen more answers from memory than this leader remembers. Returns whether it has.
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
        if windows_are_valid && let Some(window) = self.open.get(name) {
            status.next = (window.next < window.end).then_some(window.next);
        }
        status
    }

    fn close(&mut self, changes: &BTreeSet<Change>) {
        if std::mem::take(&mut self.must_close) {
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
        // Otherwise the counters in between belong to an entry whose reply was lost.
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
    /// Comparing floors wouldn't do: a floor inside a window leaves the stored floor as it is.
    fn by(command: &Command) -> Option<Self> {
        match command {
            Command::RaiseFloor { namespace, .. }
            | Command::RaiseLimit { namespace, .. }
            | Command::UpdateNamespace { name: namespace, .. }
            | Command::Pause { namespace }
            | Command::Resume { namespace, .. } => Some(Self::Of(namespace.clone())),
            Command::SkipAhead { .. }
            | Command::Restore
            | Command::Repair
            | Command::Recover(_)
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
            | Command::ResetTime => None,
        }
    }
}

#[cfg(test)]
mod tests;
