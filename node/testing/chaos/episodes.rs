//! The faults, injected one after the other under load.

mod clock;
mod disk;
mod sickness;

use std::time::Duration;

use anyhow::Context as _;
use rustix::process::Signal;

use crate::cluster::SEATS;
use crate::network::Cut;
use crate::pace::{until, wait};
use crate::world::{Quorum, World};
use crate::{Options, say};

/// How long the nodes must continue without any allocator, before the test uses up their reserved IDs.
const WITHOUT_ALLOCATORS: Duration = Duration::from_secs(4);
/// How long it may take until the nodes' reserved IDs are used up, or until IDs can be drawn again.
const NOTICED_WITHIN: Duration = Duration::from_secs(30);

/// Which faults a run injects, how often, and for how long.
#[derive(Debug)]
struct Plan<'a> {
    only: Option<&'a str>,
    /// How often faults whose effect depends on timing are repeated.
    times: u32,
    /// How often faults whose effect doesn't depend on timing are repeated.
    others: u32,
    /// How long a fault lasts: longer than a leader's lease, but too short to use up the nodes' reserved IDs.
    lasts: Duration,
}

impl Plan<'_> {
    fn has(&self, fault: &str) -> bool {
        self.only.is_none_or(|text| fault.contains(text))
    }
}

/// Runs all faults.
pub(crate) async fn run(world: &mut World, options: &Options) -> anyhow::Result<()> {
    let times = options.times();
    let lasts = Duration::from_secs(if options.short { 2 } else { 5 });
    let plan = Plan { only: options.only.as_deref(), times, others: times.div_ceil(2), lasts };
    for _ in 0..plan.others {
        quiet(world, &plan).await?;
    }
    if world.cluster.network.is_separate() {
        // Fill the disk first, while the Raft log's file must still grow. Later, the file reuses its free space.
        disk::full(world, &plan).await?;
    }
    for _ in 0..plan.times {
        kill_leader(world, &plan).await?;
        rolling_restart(world, &plan).await?;
    }
    for _ in 0..plan.others {
        kill_follower(world, &plan).await?;
        pause_leader(world, &plan).await?;
    }
    if world.cluster.network.is_separate() {
        for _ in 0..plan.others {
            cuts(world, &plan).await?;
        }
    } else {
        say("skipped: network cuts and the full disk");
    }
    for _ in 0..plan.others {
        clock::jumps(world, &plan).await?;
        disk::wiped(world, &plan).await?;
        no_quorum(world, &plan).await?;
    }
    sickness::run(world, &plan).await?;
    world.wait_until_healthy().await?;
    world.close().await
}

/// Injects no fault, to measure the delays that the machine itself causes.
async fn quiet(world: &mut World, plan: &Plan<'_>) -> anyhow::Result<()> {
    const FAULT: &str = "none";
    if !plan.has(FAULT) {
        return Ok(());
    }
    world
        .episode(FAULT, Quorum::Kept, async |_| {
            wait(plan.lasts).await;
            Ok(())
        })
        .await
}

async fn kill_leader(world: &mut World, plan: &Plan<'_>) -> anyhow::Result<()> {
    const FAULT: &str = "leader killed (SIGKILL)";
    if !plan.has(FAULT) {
        return Ok(());
    }
    let leader = world.cluster.leader().await?;
    world.episode(FAULT, Quorum::Kept, async |world| kill(world, leader).await).await
}

async fn kill_follower(world: &mut World, plan: &Plan<'_>) -> anyhow::Result<()> {
    const FAULT: &str = "follower killed (SIGKILL)";
    if !plan.has(FAULT) {
        return Ok(());
    }
    let follower = world.cluster.follower().await?;
    world.episode(FAULT, Quorum::Kept, async |world| kill(world, follower).await).await
}

/// Kills a member, lets the others continue without it for a moment, and starts it again.
async fn kill(world: &mut World, seat: usize) -> anyhow::Result<()> {
    world.cluster.take(seat)?.kill().await?;
    wait(Duration::from_secs(2)).await;
    world.cluster.start(seat, false)
}

async fn pause_leader(world: &mut World, plan: &Plan<'_>) -> anyhow::Result<()> {
    const FAULT: &str = "leader paused (SIGSTOP)";
    if !plan.has(FAULT) {
        return Ok(());
    }
    let leader = world.cluster.leader().await?;
    world
        .episode(FAULT, Quorum::Kept, async |world| {
            world.cluster.signal(leader, Signal::STOP)?;
            wait(plan.lasts).await;
            world.cluster.signal(leader, Signal::CONT)
        })
        .await
}

async fn cuts(world: &mut World, plan: &Plan<'_>) -> anyhow::Result<()> {
    let faults = [
        ("leader cut off", true, Cut::Both),
        ("leader can't receive", true, Cut::Receiving),
        ("leader can't send", true, Cut::Sending),
        ("follower cut off", false, Cut::Both),
    ];
    for (fault, leads, cut) in faults {
        if !plan.has(fault) {
            continue;
        }
        let seat = if leads { world.cluster.leader().await? } else { world.cluster.follower().await? };
        let host = world.cluster.seats[seat].host;
        world
            .episode(fault, Quorum::Kept, async |world| {
                world.cluster.network.cut(host, cut).await?;
                wait(plan.lasts).await;
                world.cluster.network.heal(host).await
            })
            .await?;
    }
    Ok(())
}

async fn rolling_restart(world: &mut World, plan: &Plan<'_>) -> anyhow::Result<()> {
    const FAULT: &str = "rolling restart (SIGTERM)";
    if !plan.has(FAULT) {
        return Ok(());
    }
    world
        .episode(FAULT, Quorum::Kept, async |world| {
            for seat in 0..SEATS {
                world.cluster.restart(seat).await?;
            }
            Ok(())
        })
        .await
}

/// All allocators fail. Nodes continue with their reserved IDs. Once those are used up, they refuse requests correctly,
/// and they recover without help when the allocators are back.
async fn no_quorum(world: &mut World, plan: &Plan<'_>) -> anyhow::Result<()> {
    const FAULT: &str = "all allocators down";
    if !plan.has(FAULT) {
        return Ok(());
    }
    world
        .episode(FAULT, Quorum::Lost, async |world| {
            for seat in 0..SEATS {
                world.cluster.take(seat)?.kill().await?;
            }
            let failed = world.ledger.failed();
            wait(WITHOUT_ALLOCATORS).await;
            let failures = world.ledger.failures(failed);
            if let Some(failure) = failures.first() {
                world.add_problem(format!("a request for IDs failed although IDs were reserved: {}", failure.answer));
            }
            world.load.draw_fast(true);
            until("every holder has used up its reserved IDs", NOTICED_WITHIN, async || {
                let failures = world.ledger.failures(failed);
                (0..world.load.drawn().len()).all(|holder| failures.iter().any(|failure| failure.holder == holder))
            })
            .await?;
            world.load.draw_fast(false);
            for seat in 0..SEATS {
                world.cluster.start(seat, false)?;
            }
            let drawn = world.load.drawn();
            let recovered = until("every holder issues IDs again", NOTICED_WITHIN, async || {
                world.load.drawn().iter().zip(&drawn).all(|(now, before)| now > before)
            });
            let recovered = recovered.await.context("after the restart of all allocators")?;
            say(&format!(
                "         every holder issued IDs again {} ms after the allocators were started",
                recovered.as_millis()
            ));
            Ok(())
        })
        .await
}
