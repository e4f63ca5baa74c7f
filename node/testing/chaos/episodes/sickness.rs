//! Gray failures: slow or hung disks, DNS timeouts and clock steps. Each lasts until the group works in spite of it.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use serde_json::json;
use stint_testbed::faults::{self, CLOCK_JUMPS, DISK_HANGS, DISK_IS_SLOW};
use stint_testbed::http::Client;
use stint_testbed::process::Process;
use tokio::time::Instant;

use super::{NOTICED_WITHIN, Plan};
use crate::cluster::{Cluster, SEATS};
use crate::pace::{until, wait};
use crate::world::{Quorum, World};
use crate::{load, say};

const SLOW_DISKS: &str = "slow disks, leader killed";
const HUNG_DISK: &str = "leader's disk hangs";
const SILENT_NAME_SERVER: &str = "silent name server, restarts";
const CORRECTED_CLOCKS: &str = "all clocks set ahead 10 min";

/// The timeout for Snowflake IDs after a clock step. The group accepts the new time after 30 s.
const FOLLOWED_WITHIN: Duration = Duration::from_secs(45);

pub(super) async fn run(world: &mut World, plan: &Plan<'_>) -> anyhow::Result<()> {
    if [SLOW_DISKS, HUNG_DISK, CORRECTED_CLOCKS].iter().any(|fault| plan.has(fault)) {
        for seat in 0..SEATS {
            fs::create_dir(faults_of(world, seat))?;
            world.cluster.seats[seat].environment = faults::environment(&faults_of(world, seat)).await;
            world.cluster.restart(seat).await?;
        }
    }
    for _ in 0..plan.others {
        if plan.has(SLOW_DISKS) {
            world.episode(SLOW_DISKS, Quorum::Kept, slow_disks).await?;
        }
        if plan.has(HUNG_DISK) {
            world.episode(HUNG_DISK, Quorum::Kept, hung_disk).await?;
        }
        if plan.has(SILENT_NAME_SERVER) && world.cluster.network.is_separate() {
            world.episode(SILENT_NAME_SERVER, Quorum::Kept, silent_name_server).await?;
        }
    }
    // Last, because the clocks stay ahead.
    if plan.has(CORRECTED_CLOCKS) {
        world.episode(CORRECTED_CLOCKS, Quorum::Kept, corrected_clocks).await?;
    }
    Ok(())
}

/// The directory whose files switch on the faults of one allocator's machine.
fn faults_of(world: &World, seat: usize) -> PathBuf {
    world.dir.join(format!("faults-{seat}"))
}

async fn slow_disks(world: &mut World) -> anyhow::Result<()> {
    let files: Vec<_> = (0..SEATS).map(|seat| faults_of(world, seat).join(DISK_IS_SLOW)).collect();
    files.iter().try_for_each(|file| fs::write(file, ""))?;
    wait_for_later_grant(world).await?;
    let leader = world.cluster.leader().await?;
    world.cluster.take(leader)?.kill().await?;
    wait_for_later_grant(world).await?;
    files.iter().try_for_each(fs::remove_file)?;
    world.cluster.start(leader, false)
}

async fn hung_disk(world: &mut World) -> anyhow::Result<()> {
    let file = faults_of(world, world.cluster.leader().await?).join(DISK_HANGS);
    fs::write(&file, "")?;
    wait_for_later_grant(world).await?;
    Ok(fs::remove_file(file)?)
}

async fn silent_name_server(world: &mut World) -> anyhow::Result<()> {
    world.names.silence_first(true);
    for seat in 0..SEATS {
        world.cluster.restart(seat).await?;
    }
    wait_for_later_grant(world).await?;
    world.names.silence_first(false);
    Ok(())
}

/// Waits until a fault has had its effect, and then until the allocators grant IDs again.
async fn wait_for_later_grant(world: &World) -> anyhow::Result<()> {
    wait(Duration::from_secs(2)).await;
    let since = Instant::now();
    until("a grant during the fault", NOTICED_WITHIN, async || since.elapsed() > world.probe.silence()).await.map(drop)
}

/// All machines have started with clocks that are behind, and NTP corrects them.
async fn corrected_clocks(world: &mut World) -> anyhow::Result<()> {
    let (node, client) = start_snowflake_node(world)?;
    let has_ids = async || {
        client.try_get("/health").await
            && client.post("/api/v1/ids", &json!({ "namespace": "snowflake" })).await.status == 200
    };
    until("a Snowflake ID", NOTICED_WITHIN, &has_ids).await?;
    (0..SEATS).try_for_each(|seat| fs::write(faults_of(world, seat).join(CLOCK_JUMPS), ""))?;
    let pause = until("a Snowflake ID with the new time", FOLLOWED_WITHIN, &has_ids).await?;
    say(&format!("         Snowflake IDs were issued again {} ms after the clocks were set", pause.as_millis()));
    node.kill().await
}

/// Starts a node on the machine of the first allocator, with its clock.
fn start_snowflake_node(world: &World) -> anyhow::Result<(Process, Client)> {
    let (cluster, seat) = (&world.cluster, &world.cluster.seats[0]);
    let [listen, admin] = [8080, 9465].map(|port| format!("{}:{port}", cluster.network.address(seat.host)));
    let flags =
        ["serve", "--ids-only", "--listen", &listen, "--admin-listen", &admin, "--allocators", &cluster.addresses()];
    let settings = [("STINT_IDS__SOURCE", "snowflake"), ("STINT_ADMIN_KEY", load::KEY)];
    let mut environment = seat.environment.clone();
    environment.extend(settings.map(|(name, value)| (name.to_owned(), value.to_owned())));
    environment.push(Cluster::secret());
    let (command, log) = (cluster.command_on(seat.host, &flags), seat.log.with_file_name("snowflake.log"));
    let node = Process::start("the Snowflake node", &command, &environment, &log)?;
    Ok((node, Client::new(format!("http://{listen}"), Some(load::KEY))))
}
