//! One run: the hosts, the nemesis and the invariants of one seed. It runs until all faults are fixed and every client
//! gets answers. In a run that checks liveness, the faults never end, and the clients must get answers all the same.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, UNIX_EPOCH};

use turmoil::Sim;

use crate::allocators::{AllocatorHost, Setup};
use crate::callers::{Callers, WITNESSED};
use crate::clock::SimClock;
use crate::disk::Platter;
use crate::history::{Event, History, Violation};
use crate::holders::{HolderHost, IDS, SNOWFLAKES};
use crate::invariants::progress_after_healing::{self, Progress};
use crate::invariants::{progress_with_a_majority, replicas_agree, time_follows_majority};
use crate::kinds;
use crate::nemesis::{LastingFaults, Nemesis, Relapses};
use crate::operator::Operator;
use crate::plan::{Plan, Relapse, Sickness};
use crate::random::Random;
use crate::raw::{GRANTS, RawHost};

/// The seeds from this one on check liveness.
pub(crate) const FIRST_FOR_LIVENESS: u64 = 2_000_001;
/// The seeds from this one on check the order of IDs from windows.
pub(crate) const FIRST_FOR_ORDER: u64 = 3_000_001;
/// In the seeds from this one on, a preferred member keeps failing: it restarts in the odd ones, and its disk hangs in
/// the even ones.
pub(crate) const FIRST_FOR_PRIORITY: u64 = 4_000_001;
/// One step of the simulation, which is also the resolution of the network's time.
const TICK: Duration = Duration::from_millis(4);
/// How many steps lie between two observations of the members. Every tenth observation also compares their states.
const STEPS_PER_LOOK: u64 = 6;
/// How long it may take to found and prepare the cluster.
const READY_WITHIN: Duration = Duration::from_mins(1);
/// How long it may take until all members have applied the same entries, after the last request.
const AGREED_WITHIN: Duration = Duration::from_secs(10);
/// How long nodes may take to learn of a floor. A call that began during the faults may have to time out first.
const DROPPED_WITHIN: Duration = Duration::from_secs(4);
/// By how much a correct clock may be wrong, in milliseconds.
const SKEW_MS: u64 = 100;
/// How much too fast or slow a clock may run, in parts per million.
const DRIFT_PPM: u64 = 10_000;

/// The result of a run.
#[derive(Debug)]
pub(crate) struct Outcome {
    pub(crate) violation: Option<Violation>,
    /// The number of events and their hash.
    pub(crate) trace: (u64, u64),
    pub(crate) elapsed: Duration,
}

/// The hosts of one run.
pub(crate) struct World {
    pub(crate) plan: Arc<Plan>,
    pub(crate) history: History,
    pub(crate) allocators: Vec<Arc<AllocatorHost>>,
    pub(crate) holders: Vec<Arc<HolderHost>>,
    pub(crate) operator: Arc<Operator>,
    raw_clients: Vec<Arc<RawHost>>,
    quiet: Arc<AtomicBool>,
    callers: Arc<Callers>,
}

/// Runs one seed. Every event is written to the file `trace`, if there is one.
pub(crate) fn run(seed: u64, trace: Option<&str>) -> Outcome {
    let mut random = Random::of(seed);
    let plan = Arc::new(match seed {
        ..FIRST_FOR_LIVENESS => Plan::draw(&mut random),
        FIRST_FOR_LIVENESS..FIRST_FOR_ORDER => Plan::draw_for_liveness(&mut random),
        FIRST_FOR_ORDER..FIRST_FOR_PRIORITY => Plan::draw_for_order(&mut random),
        FIRST_FOR_PRIORITY.. if seed % 2 == 1 => Plan::draw_for_priority(&mut random, Relapse::Restart),
        FIRST_FOR_PRIORITY.. => Plan::draw_for_priority(&mut random, Relapse::HungDisk),
    });
    let mut sim = turmoil::Builder::new()
        .rng_seed(random.next())
        .epoch(UNIX_EPOCH)
        .tick_duration(TICK)
        .simulation_duration(Duration::MAX)
        .min_message_latency(plan.round_trip() / 2 + Duration::from_millis(1))
        .max_message_latency(plan.round_trip() / 2 + plan.latency)
        .enable_random_order()
        .tcp_capacity(4_096)
        .build();
    let world = World::new(plan, &mut random, History::new(trace));
    world.register(&mut sim);
    let violation = match world.plan.sickness {
        Some(sickness) => world.drive_sick(&mut sim, sickness, random.fork()).err(),
        None if let Some(relapse) = world.plan.relapse => world.drive_relapses(&mut sim, relapse).err(),
        None if world.plan.has_rival_leaders => world.drive_rivals(&mut sim, Nemesis::new(&world, random.fork())).err(),
        None => world.drive(&mut sim, Nemesis::new(&world, random.fork())).err(),
    };
    let (trace, elapsed) = (world.history.trace(), sim.elapsed());
    Outcome { violation, trace, elapsed }
}

impl World {
    fn new(plan: Arc<Plan>, random: &mut Random, history: History) -> Self {
        let quiet = Arc::new(AtomicBool::new(false));
        history.record(&Event::Note(format!("{plan:?}")));
        let clock = |random: &mut Random| SimClock::new(random.around_zero(DRIFT_PPM), random.around_zero(SKEW_MS));
        let allocators: Vec<_> = (plan.allocators.iter())
            .map(|name| AllocatorHost::new(name, clock(random), &plan, &history, random.fork()))
            .collect();
        if let Some(offset_ms) = plan.wrong_clock_ms {
            allocators[0].clock.step_to(offset_ms);
        }
        for (host, node_id) in allocators.iter().zip(plan.founders.keys().copied()) {
            let platter = Platter::empty(node_id, random.fork(), &history);
            if let Some(Sickness::SlowDisks(delay)) = plan.sickness {
                platter.add_delay(delay);
            }
            host.set_up(Some(Setup { node_id, platter, bootstrap: true, may_give_up: false }));
        }
        let callers = Arc::default();
        let holders = (plan.holders.iter())
            .map(|name| HolderHost::new(name, clock(random), &plan, &history, &quiet, &callers, random.fork()))
            .collect();
        let raw_clients =
            plan.raw_clients.iter().map(|name| RawHost::new(name, &plan, &history, &quiet, random.fork())).collect();
        let operator = Operator::new(&plan, &history, random.fork());
        Self { plan, history, allocators, holders, operator, raw_clients, quiet, callers }
    }

    fn register(&self, sim: &mut Sim<'_>) {
        for host in &self.allocators {
            let program = Arc::clone(host);
            sim.host(host.name.as_str(), move || Arc::clone(&program).run());
        }
        let program = Arc::clone(&self.operator);
        sim.host("operator", move || Arc::clone(&program).run());
        for host in &self.holders {
            let program = Arc::clone(host);
            sim.host(host.name.as_str(), move || Arc::clone(&program).run());
        }
        for host in &self.raw_clients {
            let program = Arc::clone(host);
            sim.host(host.name.as_str(), move || Arc::clone(&program).run());
        }
    }

    /// Runs everything, from founding the cluster to the final checks.
    fn drive(&self, sim: &mut Sim<'_>, mut nemesis: Nemesis) -> Result<(), Violation> {
        self.until(sim, READY_WITHIN, "the cluster is ready", |_, _| self.operator.is_ready())?;
        let calm_at = sim.elapsed() + self.plan.chaos;
        self.until(sim, Duration::MAX, "the nemesis stops", |sim, _| {
            nemesis.work(self, sim);
            sim.elapsed() >= calm_at
        })?;
        nemesis.heal(self, sim);
        self.operator.allow_resuming();
        let mut progress = Progress::expect(sim.elapsed(), self.plan.served_within(), self.expected_answers());
        self.until(sim, Duration::MAX, "every client has received an answer", |sim, _| {
            nemesis.finish_member_change(self, sim);
            if let Some(who) = progress.overdue(sim.elapsed()) {
                self.history.violate(progress_after_healing::NAME, who);
            }
            // After a recovery, a new worker lease begins a minute later. Waiting for that would make the runs long.
            let now = sim.elapsed();
            let is_excused = |what| what == SNOWFLAKES && self.has_recovered();
            let served = |host: &str, what| if is_excused(what) { Some(now) } else { self.history.served(host, what) };
            progress.note(served) && !nemesis.is_operating()
        })?;
        if self.plan.revocations {
            self.draw_after_revocations(sim)?;
        }
        self.quiet.store(true, Ordering::Relaxed);
        let voters = nemesis.members();
        self.until(sim, AGREED_WITHIN, "all members have applied the same entries", |_, looked| {
            looked && self.agree(&voters)
        })?;
        // The lowest, because an election may have begun already.
        let term = self.terms().min();
        if let Some(platter) = nemesis.roll_back_a_follower(self, sim) {
            // A preferred member may take the lead at this very moment. It doesn't know what the follower had
            // acknowledged, and only sends it the missing entries.
            self.until(sim, AGREED_WITHIN, "the follower's loss is noticed", |_, looked| {
                platter.is_copy() || (looked && self.terms().max() > term)
            })?;
            self.until(sim, AGREED_WITHIN, "the follower has caught up", |_, looked| {
                looked && !platter.is_copy() && self.agree(&voters)
            })?;
        }
        self.history.end();
        if self.plan.ends_with_rollback {
            self.roll_back_everything(sim)?;
        }
        self.history.violation().map_or(Ok(()), Err)
    }

    /// Takes snapshots of all allocators, lets one caller draw, and starts all machines again from the snapshots.
    fn roll_back_everything(&self, sim: &mut Sim<'_>) -> Result<(), Violation> {
        let snapshots: Vec<_> = self.allocators.iter().map(|host| host.setup().as_ref().map(Setup::snapshot)).collect();
        self.callers.is_alone.store(true, Ordering::Relaxed);
        let all_draw = |sim: &mut Sim<'_>| {
            let began = sim.elapsed();
            self.until(sim, self.plan.served_within(), "the witness has got IDs from every node", |_, _| {
                self.plan.holders.iter().all(|host| self.history.served(host, WITNESSED) > Some(began))
            })
        };
        all_draw(sim)?;
        self.history.record(&Event::Note("roll back all machines".to_owned()));
        let hosts = || self.plan.allocators.iter().chain(self.plan.clients()).map(String::as_str);
        hosts().chain(["operator"]).for_each(|host| sim.crash(host));
        for (host, snapshot) in self.allocators.iter().zip(snapshots) {
            host.set_up(snapshot);
        }
        hosts().for_each(|host| sim.bounce(host));
        all_draw(sim)
    }

    /// Gives the nodes the time to learn of all floors, and lets each draw again.
    fn draw_after_revocations(&self, sim: &mut Sim<'_>) -> Result<(), Violation> {
        let calm_at = sim.elapsed() + DROPPED_WITHIN;
        self.until(sim, Duration::MAX, "the nodes have learned of all floors", |sim, _| sim.elapsed() >= calm_at)?;
        self.history.record(&Event::Calm);
        self.until(sim, AGREED_WITHIN, "every node has drawn again", |_, _| {
            self.plan.holders.iter().all(|host| self.history.served(host, kinds::QUIET) > Some(calm_at))
        })
    }

    fn has_recovered(&self) -> bool {
        self.allocators.iter().any(|host| host.has_recovered())
    }

    /// Runs a cluster whose leaders replace each other.
    fn drive_rivals(&self, sim: &mut Sim<'_>, mut nemesis: Nemesis) -> Result<(), Violation> {
        // A leader that is cut off can't commit other requests, and those for ordered IDs would wait behind them.
        self.quiet.store(true, Ordering::Relaxed);
        self.until(sim, READY_WITHIN, "the cluster is ready", |_, _| self.operator.is_ready())?;
        let calm_at = sim.elapsed() + self.plan.chaos;
        self.until(sim, Duration::MAX, "the nemesis stops", |sim, _| {
            nemesis.replace_leaders(self, sim);
            sim.elapsed() >= calm_at
        })?;
        nemesis.heal(self, sim);
        self.until(sim, self.plan.served_within(), "every node has received ordered IDs", |_, _| {
            self.plan.holders.iter().all(|host| self.history.served(host, kinds::ORDERED[0]) > Some(calm_at))
        })?;
        self.history.violation().map_or(Ok(()), Err)
    }

    /// Runs a cluster whose faults never end.
    fn drive_sick(&self, sim: &mut Sim<'_>, sickness: Sickness, random: Random) -> Result<(), Violation> {
        self.until(sim, READY_WITHIN, "the cluster is ready", |_, _| self.operator.is_ready())?;
        let (began, expected) = (sim.elapsed(), self.expected_answers());
        let mut faults = LastingFaults::begin(self, sim, sickness, random);
        let longest = progress_with_a_majority::longest_pause(sickness);
        self.until(sim, Duration::MAX, "the run ends", |sim, looked| {
            faults.go_on(sim);
            if looked {
                progress_with_a_majority::check(&self.history, &expected, began..sim.elapsed(), longest);
            }
            looked && sim.elapsed() >= began + 2 * longest
        })?;
        self.history.end();
        self.history.violation().map_or(Ok(()), Err)
    }

    /// Runs a cluster for ten minutes, in which its preferred member must get the lead, but not again and again.
    fn drive_relapses(&self, sim: &mut Sim<'_>, relapse: Relapse) -> Result<(), Violation> {
        self.until(sim, READY_WITHIN, "the cluster is ready", |_, _| self.operator.is_ready())?;
        let end = sim.elapsed() + Duration::from_mins(10);
        let mut relapses = Relapses::new(relapse, sim.elapsed());
        self.until(sim, Duration::MAX, "the run ends", |sim, looked| {
            if looked {
                relapses.go_on(self, sim);
            }
            sim.elapsed() >= end
        })?;
        let terms = relapses.terms_led;
        if !(2..=3).contains(&terms.len()) {
            self.history.violate("hand_overs_back_off", format!("the preferred member has led in the terms {terms:?}"));
        }
        self.history.violation().map_or(Ok(()), Err)
    }

    /// Steps until a condition holds or an invariant is violated.
    fn until(
        &self,
        sim: &mut Sim<'_>,
        within: Duration,
        what: &str,
        mut holds: impl FnMut(&mut Sim<'_>, bool) -> bool,
    ) -> Result<(), Violation> {
        let deadline = sim.elapsed().saturating_add(within);
        for step in 1_u64.. {
            sim.step().expect("no host's program ends with an error");
            self.history.set_now(sim.elapsed());
            let looks = step.is_multiple_of(STEPS_PER_LOOK);
            if looks {
                self.look(sim.elapsed(), step.is_multiple_of(10 * STEPS_PER_LOOK));
            }
            if let Some(violation) = self.history.violation() {
                return Err(violation);
            }
            if holds(sim, looks) {
                break;
            }
            if sim.elapsed() > deadline {
                self.history.violate(replicas_agree::NAME, format!("timed out after {within:?}, waiting for: {what}"));
            }
        }
        self.history.violation().map_or(Ok(()), Err)
    }

    /// Observes every member.
    fn look(&self, now: Duration, with_state: bool) {
        for found in self.allocators.iter().filter_map(|host| host.observe(with_state)) {
            if !self.plan.wild_clocks {
                time_follows_majority::check(&self.history, now, &found);
            }
            self.history.record(&Event::Found(found));
        }
    }

    /// Whether these members have applied the same entries. If so, their states are compared.
    fn agree(&self, members: &BTreeSet<u64>) -> bool {
        let found = self.allocators.iter().filter_map(|host| host.observe(true));
        let found: Vec<_> = found.filter(|member| members.contains(&member.node_id)).collect();
        let agree = found.len() == members.len() && found.iter().all(|member| member.applied == found[0].applied);
        if agree {
            for member in found {
                self.history.record(&Event::Found(member));
            }
        }
        agree
    }

    fn terms(&self) -> impl Iterator<Item = u64> {
        self.allocators.iter().filter_map(|host| host.observe(false)).map(|member| member.term)
    }

    /// Which clients must receive what at the end.
    fn expected_answers(&self) -> BTreeSet<(String, &'static str)> {
        let mut expected_answers = BTreeSet::new();
        for name in &self.plan.holders {
            expected_answers.insert((name.clone(), IDS));
            expected_answers.insert((name.clone(), kinds::ORDERED[0]));
            // A node whose clock is well into the next day refuses periodic IDs, which begin with the date.
            let available = kinds::ALL.into_iter().filter(|kind| *kind != kinds::PERIODIC || !self.plan.wild_clocks);
            expected_answers.extend(available.map(|kind| (name.clone(), kind)));
            if !self.plan.wild_clocks {
                expected_answers.insert((name.clone(), SNOWFLAKES));
            }
        }
        expected_answers.extend(self.plan.raw_clients.iter().map(|name| (name.clone(), GRANTS)));
        expected_answers
    }
}
