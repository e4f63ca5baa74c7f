//! The operator: creates the namespaces, changes their settings, retires worker IDs, and changes the members when the
//! nemesis tells it to. After the last fault, it ends the pause of the periodic namespace.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::future::{join, join_all, join5};
use parking_lot::Mutex;
use stint_idgen::allocator::{Command, HolderId, MAX_WORKER_LEASE, NamespaceSpec, Refusal, Reply, Setting};
use stint_idgen::snowflake::WORKERS;
use stint_model::ports::coordination::{Allocator, MemberChange};
use tokio::time::{sleep, timeout};

use crate::history::{Event, History};
use crate::holders::allocators;
use crate::kinds;
use crate::plan::Plan;
use crate::random::Random;

/// How long a change may take before the operator tries again.
const CHANGED_WITHIN: Duration = Duration::from_secs(4);
/// The number of concurrent commands.
const AT_ONCE: usize = 100;
/// Half of the smallest skip of a recovery.
const SKIPPED_AT_LEAST: u64 = 1 << 27;
/// A quota that no run reaches.
const AMPLE_QUOTA: u64 = 1 << 48;

/// The operator's machine and its tasks.
pub(crate) struct Operator {
    plan: Arc<Plan>,
    history: History,
    random: Random,
    ready: AtomicBool,
    may_resume: AtomicBool,
    orders: Mutex<Orders>,
}

#[derive(Default)]
struct Orders {
    last: u64,
    waiting: VecDeque<(u64, MemberChange)>,
    outcomes: BTreeMap<u64, Result<(), String>>,
}

impl Operator {
    pub(crate) fn new(plan: &Arc<Plan>, history: &History, random: Random) -> Arc<Self> {
        let (plan, history) = (Arc::clone(plan), history.clone());
        let (ready, may_resume) = (AtomicBool::new(false), AtomicBool::new(false));
        Arc::new(Self { plan, history, random, ready, may_resume, orders: Mutex::default() })
    }

    /// Whether the cluster is prepared as the plan says.
    pub(crate) fn is_ready(&self) -> bool {
        self.ready.load(Ordering::Relaxed)
    }

    /// Lets the operator resume the namespaces that a restore has paused. No restore may follow, or a delayed command
    /// could resume a namespace below IDs that were issued since.
    pub(crate) fn allow_resuming(&self) {
        self.may_resume.store(true, Ordering::Relaxed);
    }

    /// Requests a change of members. Returns a number for [`Self::outcome`].
    pub(crate) fn order(&self, change: MemberChange) -> u64 {
        let mut orders = self.orders.lock();
        orders.last += 1;
        let number = orders.last;
        orders.waiting.push_back((number, change));
        number
    }

    /// The result of a requested change, once it is known.
    pub(crate) fn outcome(&self, number: u64) -> Option<Result<(), String>> {
        self.orders.lock().outcomes.remove(&number)
    }

    pub(crate) async fn run(self: Arc<Self>) -> turmoil::Result {
        let (mut random, connections) = (self.random.clone(), self.plan.connections());
        let allocator = allocators(&self.plan, &mut random, &connections);
        for (name, spec) in &self.plan.namespaces {
            submit_until_answered(&allocator, Command::CreateNamespace { name: name.clone(), spec: *spec }).await;
        }
        for command in kinds::create(&self.plan, &mut random) {
            submit_until_answered(&allocator, command).await;
        }
        if self.plan.revocations {
            let spec = NamespaceSpec::contiguous(kinds::TENANT_IDS.start, kinds::TENANT_IDS.end, 60);
            let name = kinds::name(kinds::ENDING[0]);
            submit_until_answered(&allocator, Command::CreateOrderedNamespace { name, spec }).await;
        }
        if let Some(left) = self.plan.workers_left {
            self.take_workers(&allocator, left).await;
        }
        self.ready.store(true, Ordering::Relaxed);
        let settings = join_all([0, 1].map(|field| self.raise_setting(&allocator, field, random.fork())));
        let revoking = self.revoke(&allocator, random.fork());
        let mut for_ends = random.clone();
        let ends = join_all(kinds::ENDING.map(|name| self.end(&allocator, name, for_ends.fork())));
        join5(
            join(revoking, ends),
            self.change_members(&allocator),
            self.resume(&allocator),
            self.raise_floors(&allocator, random),
            settings,
        )
        .await;
        Ok(())
    }

    /// Carries out the orders; never returns.
    async fn change_members(&self, allocator: &dyn Allocator) {
        loop {
            let next = self.orders.lock().waiting.pop_front();
            let Some((number, change)) = next else {
                sleep(Duration::from_millis(20)).await;
                continue;
            };
            let changed = timeout(CHANGED_WITHIN, allocator.change_members(change.clone())).await;
            let outcome = match changed {
                Ok(outcome) => outcome.map_err(|error| error.to_string()),
                Err(_) => Err("timed out".to_owned()),
            };
            self.history.record(&Event::Note(format!("{change:?}: {outcome:?}")));
            self.orders.lock().outcomes.insert(number, outcome);
        }
    }

    /// Whenever a restore has paused the periodic or the compact namespace, resumes it above its issued IDs; never
    /// returns.
    async fn resume(&self, allocator: &dyn Allocator) {
        for namespace in [kinds::PERIODIC, kinds::COMPACT].map(kinds::name).into_iter().cycle() {
            sleep(Duration::from_millis(125)).await;
            if self.may_resume.load(Ordering::Relaxed)
                && let Ok(Some(found)) = allocator.namespace(&namespace).await
                && found.paused
            {
                let floor = found.status.floor.max(self.history.end_of(&namespace));
                let reply = allocator.submit(Command::Resume { namespace: namespace.clone(), floor }).await;
                self.history.record(&Event::Note(format!("resume at {floor}: {:?}", reply.ok())));
            }
        }
    }

    /// Until the faults end, sets floors just above the issued IDs of an ordered namespace, often inside its window.
    async fn raise_floors(&self, allocator: &dyn Allocator, mut random: Random) {
        while !self.may_resume.load(Ordering::Relaxed) {
            let namespace = kinds::name(kinds::ORDERED[1]);
            let floor = self.history.end_of(&namespace) + random.between(1..=9);
            let raise = Command::RaiseFloor { namespace: namespace.clone(), floor };
            if let Ok(Reply::Floor(_)) = allocator.submit(raise).await {
                self.history.record(&Event::FloorRaised { namespace, floor });
            }
            sleep(random.ms(500..=2_500)).await;
        }
    }

    /// Until the faults end, makes the nodes drop their blocks, by a floor or by declaring a loss.
    async fn revoke(&self, allocator: &dyn Allocator, mut random: Random) {
        let quiet = kinds::name(kinds::QUIET);
        sleep(random.ms(1_000..=4_000)).await;
        while self.plan.revocations && !self.may_resume.load(Ordering::Relaxed) {
            let floor = self.history.end_of(&quiet).max(kinds::TENANT_IDS.start) + 1_000;
            let plain = self.plan.namespaces.iter().map(|(name, _)| name).chain([&quiet]);
            let skipped: Vec<_> =
                plain.map(|name| (name.clone(), self.history.end_of(name) + SKIPPED_AT_LEAST)).collect();
            if random.chance(30) {
                if let Ok(Reply::Skipped) = allocator.submit(Command::Restore).await {
                    for (namespace, floor) in skipped {
                        self.history.record(&Event::Revoked { namespace, floor, by_recovery: true });
                    }
                }
            } else if let Ok(Reply::Floor(_)) =
                allocator.submit(Command::RaiseFloor { namespace: quiet.clone(), floor }).await
            {
                self.history.record(&Event::Revoked { namespace: quiet.clone(), floor, by_recovery: false });
            }
            sleep(random.ms(1_000..=4_000)).await;
        }
    }

    /// Until the faults end, retires and reinstates a namespace, and lowers its `max`, sometimes to its issued IDs.
    async fn end(&self, allocator: &dyn Allocator, name: &str, mut random: Random) {
        let namespace = kinds::name(name);
        let retirement = |retired| Setting::Retirement { name: namespace.clone(), retired };
        let limit = |limit| Setting::Limit { name: namespace.clone(), limit };
        while self.plan.revocations && !self.may_resume.load(Ordering::Relaxed) {
            sleep(random.ms(300..=2_000)).await;
            let Ok(Some(found)) = allocator.namespace(&namespace).await else { continue };
            self.history.record(&Event::Ends { namespace: namespace.clone() });
            if random.chance(30) {
                let room = if random.chance(30) { random.between(0..=100) } else { 1 << 45 };
                let lower = limit(self.history.end_of(&namespace) + room);
                if let Ok(Reply::Namespace { spec, .. }) =
                    allocator.replace(limit(found.status.spec.limit), lower).await
                {
                    self.history.record(&Event::Limited { namespace: namespace.clone(), limit: spec.limit });
                }
            } else if let Ok(Reply::Namespace { .. }) =
                allocator.replace(retirement(found.retired), retirement(!found.retired)).await
                && !found.retired
                && !self.may_resume.load(Ordering::Relaxed)
            {
                self.history.record(&Event::Retired { namespace: namespace.clone() });
            }
        }
    }

    /// Until the faults end, raises the quota or the block size of a namespace by one, and leaves the other as it is.
    async fn raise_setting(&self, allocator: &dyn Allocator, field: usize, mut random: Random) {
        let setting = |quota, max_block| Setting::Namespace { name: kinds::name(kinds::SCRAMBLED), quota, max_block };
        let mut known = (None, 1);
        while !self.may_resume.load(Ordering::Relaxed) {
            let mut values = [known.0.unwrap_or(AMPLE_QUOTA), known.1];
            values[field] += 1;
            self.history.record(&Event::RaisesSetting { field });
            match allocator.replace(setting(known.0, known.1), setting(Some(values[0]), values[1])).await {
                Ok(Reply::Refused(Refusal::SettingChanged(Setting::Namespace { quota, max_block, .. }))) => {
                    known = (quota, max_block);
                    continue;
                }
                Ok(Reply::Namespace { spec, .. }) => {
                    known = (spec.quota, spec.max_block);
                    self.history.record(&Event::SettingRaised { field, values });
                }
                _ => {}
            }
            sleep(random.ms(200..=2_000)).await;
        }
    }

    /// Leases worker IDs for longer than any run, until only `left` are free.
    async fn take_workers(&self, allocator: &dyn Allocator, left: u16) {
        let duration_ms = u64::try_from(MAX_WORKER_LEASE.as_millis()).expect("it is an hour");
        let commands: Vec<_> = (0..u128::from(WORKERS - left))
            .map(|number| {
                let (holder, label) = (HolderId(number), "crowd".to_owned());
                Command::LeaseWorker { holder, label, request: 1, duration_ms }
            })
            .collect();
        for some in commands.chunks(AT_ONCE) {
            join_all(some.iter().map(|command| submit_until_answered(allocator, command.clone()))).await;
        }
    }
}

/// Retries a command until it is answered.
async fn submit_until_answered(allocator: &dyn Allocator, command: Command) {
    while allocator.submit(command.clone()).await.is_err() {
        sleep(Duration::from_millis(50)).await;
    }
}
