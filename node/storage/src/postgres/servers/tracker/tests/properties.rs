//! Runs the tracker against random failovers of a model cluster, and checks its guarantees after each event.
//!
//! The model imitates the steps of `Chooser`, so only the tests with real servers cover their order. Set
//! `PROPTEST_CASES` for a longer run, and `PROPTEST_RNG_SEED` for other cases.

use proptest::prelude::*;
use stint_model::health::database::{Cause, WriteBlocker};

use super::super::super::Servers;
use super::super::super::succession::{Adopts, Claim, Recorded, Succession, Used};
use super::cluster::{Cluster, Entry, SERVERS};
use super::*;

/// The numbers are those of machines, except where an address is named.
#[derive(Clone, Copy, Debug)]
enum Event {
    /// Every primary commits, the replicas replay, and the node checks all servers and chooses a primary.
    Round,
    Wait {
        seconds: u64,
    },
    Commit(usize),
    Replicate,
    Promote(usize),
    /// Points a server at another one without a rewind, which may leave it forked.
    Follow(usize, usize),
    Rewind(usize, usize),
    RollBack(usize),
    TogglePause(usize),
    ToggleSilence(usize),
    MoveAddress {
        address: usize,
        to: usize,
    },
    /// Another node starts to use this primary, and raises the register.
    OtherNodeUses(usize),
    ToggleRegister,
    ReadRegister,
    /// Begins a check, whose result arrives with the next `Check` or `Round`.
    DelayCheck {
        address: usize,
    },
    Check {
        address: usize,
    },
    Choose,
    /// A statement finds that the primary refuses connections.
    FailStatement,
    /// A lookup's connection leads to this machine, wherever the checks of the address lead.
    Lookup {
        address: usize,
        reaches: usize,
    },
}

fn event() -> impl Strategy<Value = Event> {
    (0..32, 0..SERVERS, 0..SERVERS).prop_map(|(kind, one, other)| match kind {
        0..=1 => Event::Wait { seconds: [1, 16, 31][one] },
        2 => Event::Commit(one),
        3 => Event::Replicate,
        4..=5 => Event::Promote(one),
        6 if one != other => Event::Follow(one, other),
        7..=8 if one != other => Event::Rewind(one, other),
        9 if one == other => Event::RollBack(one),
        10 => Event::TogglePause(one),
        11 => Event::ToggleSilence(one),
        12 => Event::MoveAddress { address: one, to: other },
        13 => Event::OtherNodeUses(one),
        14 if one == other => Event::ToggleRegister,
        15 => Event::ReadRegister,
        16 => Event::DelayCheck { address: one },
        17..=20 => Event::Check { address: one },
        21 => Event::Choose,
        22 if one == other => Event::FailStatement,
        23..=26 => Event::Lookup { address: one, reaches: other },
        _ => Event::Round,
    })
}

/// A check's result, and the [`Entry::writer`] of the last entry on the server that gave it.
type Answer = (Result<Check, ProbeError>, i64);

/// One node, its cluster, and what the test remembers to judge the node.
struct World {
    node: Servers,
    cluster: Cluster,
    /// The machine to which each configured address leads.
    addresses: [usize; SERVERS],
    delayed: [Option<Answer>; SERVERS],
    register: u32,
    is_register_down: bool,
    /// The fields of `Chooser` with the same names.
    used: Option<Used>,
    diverged: Option<Candidate>,
    /// The primary's log when the node chose it.
    chosen_log: Vec<Entry>,
    /// The positions that checks of the primary have reported since then, and when.
    positions: Vec<(Instant, u64)>,
    /// When the node has learned of each timeline.
    timelines: Vec<(Instant, u32)>,
    last_check: Instant,
    /// Whether a primary has lost commits in a way that nodes can't always notice (see ADR 0008).
    has_hidden_loss: bool,
}

impl World {
    fn new() -> Self {
        Self {
            node: Servers::watched(Arc::new(tracker())),
            cluster: Cluster::new(),
            addresses: [0, 1, 2],
            delayed: [None, None, None],
            register: 1,
            is_register_down: false,
            used: None,
            diverged: None,
            chosen_log: Vec::new(),
            positions: Vec::new(),
            timelines: Vec::new(),
            last_check: Instant::now(),
            has_hidden_loss: false,
        }
    }

    async fn apply(&mut self, event: Event) {
        tokio::time::advance(Duration::from_millis(10)).await;
        let machines = &mut self.cluster.machines;
        match event {
            Event::Round => self.round(),
            Event::Wait { seconds } => pass(seconds).await,
            Event::Commit(at) => self.cluster.commit(at),
            Event::Replicate => self.cluster.replicate(),
            Event::Promote(at) if machines[at].is_primary() => {}
            Event::Promote(at) => self.cluster.promote(at),
            Event::Follow(at, upstream) => machines[at].upstream = Some(upstream),
            Event::Rewind(at, upstream) => self.cluster.rewind(at, upstream),
            Event::RollBack(at) => self.has_hidden_loss |= self.cluster.roll_back(at),
            Event::TogglePause(at) => machines[at].is_paused ^= true,
            Event::ToggleSilence(at) => machines[at].is_silent ^= true,
            Event::MoveAddress { address, to } => self.addresses[address] = to,
            Event::OtherNodeUses(at) => drop(self.record_timeline(at, self.register, None, true)),
            Event::ToggleRegister => self.is_register_down ^= true,
            Event::ReadRegister => self.node.tracker.learn(self.register),
            Event::DelayCheck { address } => self.delayed[address] = Some(self.ask(address)),
            Event::Check { address } => self.check(address),
            Event::Choose => self.choose(),
            Event::FailStatement => self
                .node
                .tracker
                .drop_primary(&mut self.node.tracker.state(), &PrimaryLost::StatementFailed(String::new())),
            Event::Lookup { address, reaches } => self.look_up(address, reaches),
        }
        self.assert_guarantees();
    }

    fn round(&mut self) {
        (0..SERVERS).for_each(|at| self.cluster.commit(at));
        self.cluster.replicate();
        (0..SERVERS).for_each(|address| self.check(address));
        self.choose();
    }

    fn ask(&self, address: usize) -> Answer {
        let at = self.addresses[address];
        (self.cluster.check(at), self.cluster.machines[at].head().writer)
    }

    fn check(&mut self, address: usize) {
        let (check, writer) = self.delayed[address].take().unwrap_or_else(|| self.ask(address));
        let role = check.as_ref().ok().map(|check| check.role.clone());
        let is_fresh = check.as_ref().is_ok_and(|check| Some(check.at) > self.node.tracker.state().record_since);
        let had_primary = self.node.tracker.has_primary();
        let before = self.lags();
        self.node.tracker.record(address, check);
        self.last_check = Instant::now();
        if self.node.tracker.state().current == Some(address)
            && let Some(Role::Primary { position, .. }) = role
        {
            self.positions.push((Instant::now(), position));
            let is_other = writer != self.chosen_log.last().unwrap().writer;
            assert!(!(is_other && is_fresh), "the primary's address leads to another server on the same timeline");
            // The node can't judge a check that began before it chose its primary.
            self.has_hidden_loss |= is_other;
        }
        if !had_primary && self.used.is_some() {
            for pair in before.into_iter().zip(self.lags()) {
                if let (Some((was_at, old_lag)), Some((is_at, lag))) = pair {
                    assert!(was_at != is_at || lag <= old_lag, "a replica's lag has grown without a primary");
                }
            }
        }
        self.assert_guarantees();
    }

    /// The position and lag of each server that was a replica at its last check.
    fn lags(&self) -> [Option<(u64, Duration)>; SERVERS] {
        let state = self.node.tracker.state();
        std::array::from_fn(|address| match &state.seen[address].check {
            Some(Ok(Check { role: Role::Replica(progress), .. })) => {
                Some((progress.replayed, state.seen[address].lag?))
            }
            _ => None,
        })
    }

    /// Imitates `Chooser::try_candidates`.
    fn choose(&mut self) {
        let tracker = Arc::clone(&self.node.tracker);
        let mut candidates = tracker.candidates(&mut tracker.state());
        let diverged = self.diverged.take();
        candidates.sort_by_key(|candidate| Some(*candidate) == diverged);
        for candidate in candidates {
            let Err(cause) = self.take(&tracker, candidate, Some(candidate) == diverged) else { return };
            let mut state = tracker.state();
            state.pending_primary = None;
            match cause {
                Cause::Unconfirmed => state.set_pending(candidate),
                Cause::Rejected => self.diverged = Some(candidate),
                _ => {}
            }
            tracker.refuse(&mut state, candidate.0, WriteBlocker { cause, detail: String::new() });
        }
    }

    /// Imitates `Chooser::take`. [`Cause::Rejected`] stands for a server that has diverged.
    fn take(&mut self, tracker: &Tracker, candidate: Candidate, may_renumber: bool) -> Result<(), Cause> {
        let at = self.addresses[candidate.0];
        if self.cluster.check(at).ok().and_then(|check| check.lineage()) != Some(candidate.1) {
            return Err(Cause::Starting);
        }
        if self.used.is_none_or(|used| used.timeline != self.cluster.machines[at].timeline()) {
            tracker.state().set_pending(candidate);
            if self.is_register_down {
                return Err(Cause::Unconfirmed);
            }
            tracker.learn(self.register);
        }
        let newest = tracker.state().newest;
        let position = tracker.state().last_position();
        let last = self.used.map(|used| Used { position: used.position.max(position), ..used });
        let used = self.record_timeline(at, newest, last, may_renumber)?;
        if self.used.is_none_or(|last| last.timeline != used.timeline) {
            tracker.learn(self.register);
        }
        let mut state = tracker.state();
        if used.timeline < state.newest || !tracker.candidates(&mut state).contains(&candidate) {
            return Err(Cause::Starting);
        }
        assert!(self.used.is_none_or(|last| last.timeline <= used.timeline), "the node's timeline has fallen");
        let machine = &self.cluster.machines[at];
        tracker.use_as_primary(&mut state, candidate, used.timeline, TimelineRecord::new(Some(&machine.record())));
        self.used = Some(used);
        self.chosen_log.clone_from(&machine.log);
        self.positions.clear();
        Ok(())
    }

    /// Imitates `Chooser::record`, and raises the register.
    fn record_timeline(&mut self, at: usize, newest: u32, used: Option<Used>, renumbers: bool) -> Result<Used, Cause> {
        let machine = &self.cluster.machines[at];
        if !machine.is_primary() {
            return Err(Cause::NoPrimary);
        }
        let recorded = machine.recorded();
        let Entry { timeline: own_timeline, position, .. } = machine.head();
        let claim = Claim { own_timeline, position, recorded: &recorded, newest, used, adopts: Adopts::Nothing };
        let offset = match claim.judge() {
            Ok(Succession::Continues) => recorded.offset,
            Ok(Succession::Diverged) if renumbers => recorded.offset + 1,
            Ok(Succession::Diverged) => return Err(Cause::Rejected),
            Ok(Succession::Adopted(_)) | Err(_) => return Err(Cause::Replaced),
        };
        self.cluster.write_record(at, offset);
        let Recorded { timeline, began, .. } = self.cluster.machines[at].recorded();
        self.register = self.register.max(timeline);
        Ok(Used { timeline, began, position })
    }

    fn look_up(&self, address: usize, reaches: usize) {
        if self.node.replica_at(address).is_none() {
            return;
        }
        let machine = &self.cluster.machines[reaches];
        let is_accepted = self.node.judge_answer(address, Some(&machine.record())).is_ok();
        if is_accepted && self.node.tracker.has_primary() && !self.has_hidden_loss {
            let primary = self.chosen_log.last().unwrap().writer;
            let is_lost = |entry: &Entry| entry.has_link && entry.writer != primary && !self.chosen_log.contains(entry);
            assert!(!machine.log.iter().any(is_lost), "an answer has a commit that the primary lacks");
        }
    }

    fn assert_guarantees(&mut self) {
        let confirms_keys = self.node.check_is_current().is_ok();
        let tracker = &self.node.tracker;
        let rotation = tracker.rotation();
        let state = tracker.state();
        if self.timelines.last().is_none_or(|(_, last)| *last < state.newest) {
            self.timelines.push((Instant::now(), state.newest));
        }
        // The node reassesses its servers at each check, so time that has passed since the last one doesn't count.
        let age = |at: Instant| self.last_check.saturating_duration_since(at);
        let Some(primary) = state.current else {
            let best = rotation.iter().map(|replica| state.seen[replica.index].record.number()).max();
            let is_superseded = |best| self.timelines.iter().any(|(at, known)| *known > best && age(*at) >= LIMIT);
            assert!(!(confirms_keys && best.is_some_and(is_superseded)), "superseded servers confirm API keys");
            return;
        };
        assert!(confirms_keys);
        assert!(tracker.servers[primary].may_be_primary, "the primary is configured as a replica");
        assert!(state.timeline >= state.newest, "the primary is below the highest known timeline");
        for replica in rotation.iter() {
            let Some(Ok(Check { role: Role::Replica(progress), record, .. })) = &state.seen[replica.index].check else {
                panic!("a server that is no replica is read beside the primary");
            };
            assert_eq!(record.as_ref(), Some(&state.record), "a replica with another record is read");
            let lags = self.positions.iter().any(|(at, position)| *position > progress.replayed && age(*at) > LIMIT);
            assert!(!lags, "a replica that lags too far is read");
        }
    }

    /// Ends all faults as an operator would, and expects the node to use the newest primary and both its replicas.
    async fn recover(&mut self) {
        let is_newest = |at: &usize| {
            let machine = &self.cluster.machines[*at];
            machine.is_primary()
                && machine.head().timeline == self.cluster.highest
                && machine.timeline() >= self.register
        };
        let newest = (0..SERVERS).find(is_newest);
        let primary = newest.unwrap_or(0);
        if newest.is_none() {
            let highest = self.cluster.highest.max(self.register);
            while self.cluster.machines[primary].head().timeline <= highest {
                self.cluster.promote(primary);
            }
        }
        self.addresses = [primary, (primary + 1) % SERVERS, (primary + 2) % SERVERS];
        self.addresses[1..].iter().for_each(|at| self.cluster.rewind(*at, primary));
        for machine in &mut self.cluster.machines {
            machine.is_paused = false;
            machine.is_silent = false;
        }
        self.is_register_down = false;
        // The writes pass all positions that any server has had.
        self.cluster.append(primary, 1_000);
        self.apply(Event::ReadRegister).await;
        for _ in 0..5 {
            self.apply(Event::Round).await;
        }
        let status = self.node.status();
        assert_eq!(status.primary.as_deref(), Some("one:5432"), "{status:?}");
        assert_eq!(self.node.tracker.rotation().len(), 2, "{status:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_address_that_moves_between_two_promoted_replicas_is_noticed() {
    let mut world = World::new();
    let move_to = |to| Event::MoveAddress { address: 0, to };
    let failover = [Event::Round, Event::Promote(1), Event::Promote(2), move_to(1), Event::Round, Event::Round];
    for event in failover.into_iter().chain([move_to(2), Event::Check { address: 0 }]) {
        world.apply(event).await;
    }
    assert!(!world.node.tracker.has_primary());
    world.recover().await;
}

proptest! {
    #[test]
    fn a_node_keeps_its_guarantees_through_any_failovers(events in prop::collection::vec(event(), 0..60)) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
        runtime.block_on(async {
            let mut world = World::new();
            for event in events {
                world.apply(event).await;
            }
            world.recover().await;
        });
    }
}
