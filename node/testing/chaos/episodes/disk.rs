//! Faults of one member's disk: it is full, or the volume is lost.

use std::io::Write as _;
use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;

use super::Plan;
use crate::cluster::{Cluster, SMALL_DISK};
use crate::network::finish;
use crate::pace::{until, wait};
use crate::world::{Quorum, World};

/// How long a member may take to exit because of its full disk, or to join the group.
const DONE_WITHIN: Duration = Duration::from_secs(20);

/// The leader's disk is full. It gives up leadership, logs the reason, and recovers once there is space.
pub(super) async fn full(world: &mut World, plan: &Plan<'_>) -> anyhow::Result<()> {
    const FAULT: &str = "leader's disk full";
    if !plan.has(FAULT) {
        return Ok(());
    }
    world.wait_until_healthy().await?;
    world.cluster.make_leader(SMALL_DISK).await?;
    world
        .episode(FAULT, Quorum::Kept, async |world| {
            let disk = world.cluster.seats[SMALL_DISK]
                .data
                .parent()
                .context("the data directory has no parent directory")?
                .to_owned();
            let filler = disk.join("filler");
            fill(&filler)?;
            let mut member = world.cluster.take(SMALL_DISK)?;
            until("the member with the full disk exits", DONE_WITHIN, async || member.has_ended()).await?;
            let log = std::fs::read_to_string(&world.cluster.seats[SMALL_DISK].log)?;
            if !log.contains("No space left on device") {
                world.add_problem(format!("{FAULT}: the allocator's log does not report it"));
            }
            wait(plan.lasts).await;
            std::fs::remove_file(&filler)?;
            world.cluster.start(SMALL_DISK, false)
        })
        .await
}

/// Writes until the disk is full.
fn fill(filler: &Path) -> anyhow::Result<()> {
    let mut file = std::fs::File::create(filler)?;
    for size in [1 << 16, 1] {
        let zeros = vec![0; size];
        while file.write_all(&zeros).is_ok() {}
    }
    Ok(())
}

/// A member's volume is lost. Founding a group again is refused, and the error says what to do instead, which must
/// work.
pub(super) async fn wiped(world: &mut World, plan: &Plan<'_>) -> anyhow::Result<()> {
    const FAULT: &str = "follower's volume wiped";
    if !plan.has(FAULT) {
        return Ok(());
    }
    let seat = world.cluster.follower().await?;
    world
        .episode(FAULT, Quorum::Kept, async |world| {
            world.cluster.take(seat)?.kill().await?;
            let data = world.cluster.seats[seat].data.clone();
            std::fs::remove_dir_all(&data)?;
            world.cluster.start(seat, true)?;
            let status = world.cluster.take(seat)?.ended().await?;
            let lost = world.cluster.seats[seat].node_id;
            let log = std::fs::read_to_string(&world.cluster.seats[seat].log)?;
            let told =
                format!("run `stint cluster remove {lost}`, start this node with a --node-id that was never used");
            if status.success() || !log.contains(&told) {
                world.add_problem(format!(
                    "{FAULT}: --bootstrap was not refused with instructions for the repair ({status})"
                ));
            }
            // Does what the error message said.
            run_stint_cluster(world, &format!("remove {lost}")).await?;
            std::fs::remove_dir_all(&data)?;
            let node_id = world.cluster.new_number();
            world.cluster.seats[seat].node_id = node_id;
            world.cluster.start(seat, false)?;
            let address = world.cluster.address(seat);
            let added = format!("add {node_id}={address}");
            until("the new member is added", DONE_WITHIN, async || run_stint_cluster(world, &added).await.is_ok())
                .await
                .map(drop)
        })
        .await
}

/// Runs `stint cluster …` as an operator would.
async fn run_stint_cluster(world: &World, words: &str) -> anyhow::Result<()> {
    let (stint, allocators) = (world.cluster.program().display().to_string(), world.cluster.addresses());
    let mut line = vec![stint, "cluster".to_owned()];
    line.extend(words.split(' ').map(str::to_owned));
    line.extend(["--allocators".to_owned(), allocators]);
    finish(&line, Some(Cluster::secret())).await
}
