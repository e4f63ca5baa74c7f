//! What a seed decides before the run begins: the size of the world, and the faults of its network and clocks.

use std::collections::BTreeMap;
use std::time::Duration;

use stint_allocator::group::LEADER_PRIORITY_WAIT;
use stint_allocator::transport::Connections;
use stint_idgen::allocator::{MAX_WORKER_WAIT, NamespaceName, NamespaceSpec};

use crate::invariants::progress_after_healing;
use crate::network::address;
use crate::random::Random;

#[derive(Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "the faults are independent")]
pub(crate) struct Plan {
    /// The cluster's first members, and their addresses.
    pub(crate) founders: BTreeMap<u64, String>,
    /// The allocators' hosts: those of the first members, then spare ones.
    pub(crate) allocators: Vec<String>,
    pub(crate) holders: Vec<String>,
    pub(crate) raw_clients: Vec<String>,
    pub(crate) namespaces: Vec<(NamespaceName, NamespaceSpec)>,
    /// The longest delay of a message, unless a fault stalls its connection.
    pub(crate) latency: Duration,
    pub(crate) snapshot_every: u64,
    pub(crate) entries_kept: u64,
    /// How long the nemesis injects faults.
    pub(crate) chaos: Duration,
    /// Whether clocks may jump by an hour. If so, Snowflake IDs need not be available in time.
    pub(crate) wild_clocks: bool,
    /// If this run makes Snowflake worker IDs scarce, how many are free: only slightly more than there are clients, so
    /// that the same ones are reused all the time.
    pub(crate) workers_left: Option<u16>,
    /// Whether every crash is a power cut that hits all allocators at once. Their disks are slow then, so anything that
    /// was acknowledged too early is lost on all of them.
    pub(crate) power_cuts: bool,
    /// Whether the allocators are restored from a backup, maybe more than once.
    pub(crate) restores: bool,
    /// Whether all machines are rolled back at the end, which only a caller can reveal.
    pub(crate) ends_with_rollback: bool,
    /// Whether single members start from older copies of their disks.
    pub(crate) losses: bool,
    /// Whether the operator declares losses that never happened, and raises floors above the nodes' blocks.
    pub(crate) revocations: bool,
    /// The constant error of the first allocator's clock, in milliseconds. It must not affect any client.
    pub(crate) wrong_clock_ms: Option<i64>,
    /// The permanent fault of a run that checks liveness. That run has none of the plan's other faults.
    pub(crate) sickness: Option<Sickness>,
    /// Whether the nodes draw only ordered IDs, and the only faults are changes of the leader.
    pub(crate) has_rival_leaders: bool,
    /// The `cluster.leader_priority` of each allocator's host, and how long a preferred member must be well.
    pub(crate) priorities: BTreeMap<String, u32>,
    pub(crate) priority_wait: Duration,
    /// The only fault of a run in which the first allocator is preferred, but keeps failing.
    pub(crate) relapse: Option<Relapse>,
}

/// What happens to the preferred member once a minute.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Relapse {
    Restart,
    HungDisk,
}

/// A fault that never ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Sickness {
    /// A minority of the members has faults, and the others have none.
    Minority,
    /// Each write of each member takes this long.
    SlowDisks(Duration),
    /// Each round trip takes this long, and `cluster.round_trip` says so.
    SlowLinks(Duration),
}

impl Plan {
    pub(crate) fn draw(random: &mut Random) -> Self {
        let size = if random.chance(70) { 3 } else { 5 };
        let named = |what: &str, count: u64| (1..=count).map(|number| format!("{what}-{number}")).collect::<Vec<_>>();
        let allocators = named("allocator", if size == 3 && random.chance(50) { 5 } else { size + 1 });
        let founders = (1..=size).zip(allocators.iter().map(|host| address(host))).collect();
        let (holders, raw_clients) = (named("holder", random.between(2..=3)), named("raw", 2));
        let clients = u16::try_from(holders.len() + raw_clients.len()).expect("there are at most five clients");
        let workers_left = if random.chance(20) { Some(clients + u16::from(random.chance(50))) } else { None };
        let namespaces = named("names", random.between(1..=3)).into_iter().map(|name| {
            let name = name.parse().expect("the name is plain");
            let start = random.between(0..=1_000);
            (name, NamespaceSpec::contiguous(start, 1 << 40, random.between(5..=60)))
        });
        let mut plan = Self {
            founders,
            allocators,
            namespaces: namespaces.collect(),
            holders,
            raw_clients,
            latency: random.ms(4..=30),
            snapshot_every: random.between(20..=200),
            entries_kept: random.between(0..=20),
            chaos: random.ms(5_000..=10_000),
            wild_clocks: random.chance(20),
            workers_left,
            power_cuts: random.chance(20),
            restores: random.chance(25),
            ends_with_rollback: random.chance(50),
            losses: random.chance(40),
            revocations: random.chance(60),
            wrong_clock_ms: random.chance(40).then(|| random.around_zero(8 * 3_600_000)),
            sickness: None,
            has_rival_leaders: false,
            priorities: BTreeMap::new(),
            // Far below the real wait, so that hand-overs meet the other faults.
            priority_wait: random.ms(300..=2_000),
            relapse: None,
        };
        if random.chance(60) {
            plan.priorities = plan.allocators.iter().map(|host| (host.clone(), *random.pick(&[0, 1, 2]))).collect();
        }
        // No restores together with large clock jumps: after a restore, a worker ID's next lease begins at once by the
        // allocators' clocks, so these must be about right.
        plan.restores &= !plan.wild_clocks;
        plan.losses &= !plan.restores;
        // A restore would lose what the operator was told.
        plan.revocations &= !plan.restores && !plan.wild_clocks;
        plan
    }

    /// A plan whose faults never end.
    pub(crate) fn draw_for_liveness(random: &mut Random) -> Self {
        let sickness = Some(match random.between(1..=10) {
            // A write is two fsyncs.
            1..=2 => Sickness::SlowDisks(2 * random.ms(60..=200)),
            3 => Sickness::SlowLinks(random.ms(100..=300)),
            _ => Sickness::Minority,
        });
        Self {
            sickness,
            revocations: false,
            wild_clocks: false,
            workers_left: None,
            wrong_clock_ms: None,
            ..Self::draw(random)
        }
    }

    /// A plan that checks the order of IDs from windows.
    pub(crate) fn draw_for_order(random: &mut Random) -> Self {
        let chaos = Duration::from_secs(20);
        Self { has_rival_leaders: true, revocations: false, chaos, workers_left: None, ..Self::draw(random) }
    }

    /// A plan in which the first allocator is preferred, but keeps failing. It has few clients, because it runs long.
    pub(crate) fn draw_for_priority(random: &mut Random, relapse: Relapse) -> Self {
        let mut plan = Self { relapse: Some(relapse), workers_left: None, wrong_clock_ms: None, ..Self::draw(random) };
        plan.priorities = [(plan.allocators[0].clone(), 1)].into();
        plan.priority_wait = LEADER_PRIORITY_WAIT;
        plan.allocators.truncate(3);
        plan.founders.retain(|node_id, _| *node_id <= 3);
        plan.holders.truncate(1);
        plan.revocations = false;
        plan.raw_clients.clear();
        plan
    }

    /// The shortest round trip.
    pub(crate) const fn round_trip(&self) -> Duration {
        if let Some(Sickness::SlowLinks(round_trip)) = self.sickness { round_trip } else { Duration::ZERO }
    }

    /// The connections of a new process.
    pub(crate) fn connections(&self) -> Connections {
        Connections::with_round_trip(self.round_trip())
    }

    pub(crate) const fn is_crowded(&self) -> bool {
        self.workers_left.is_some()
    }

    /// How soon every client must receive answers after all faults have ended. If Snowflake worker IDs are scarce, a
    /// worker ID's next lease begins where the last one ends. That can be as far in the future as the allocators allow.
    pub(crate) fn served_within(&self) -> Duration {
        let wait = if self.is_crowded() { MAX_WORKER_WAIT } else { Duration::ZERO };
        progress_after_healing::WITHIN + wait
    }

    /// The addresses of all allocators.
    pub(crate) fn addresses(&self) -> Vec<String> {
        self.allocators.iter().map(|host| address(host)).collect()
    }

    /// All hosts except the allocators.
    pub(crate) fn clients(&self) -> impl Iterator<Item = &String> {
        self.holders.iter().chain(&self.raw_clients)
    }
}
