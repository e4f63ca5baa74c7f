//! Starts three members of Stint's allocators or of etcd as processes on this machine, with their data on one disk.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use rustix::process::Signal;
use stint_testbed::free_address;
use stint_testbed::process::Process;
use tempfile::TempDir;
use tokio::time::{Instant, sleep};

use super::grpc::Etcd;

pub(crate) const SECRET: &str = "a-secret-for-benches-only";
const READY_WITHIN: Duration = Duration::from_secs(30);

/// Running members; killed when dropped.
pub(crate) struct Servers {
    pub(crate) addresses: Vec<String>,
    members: Vec<Process>,
    _dir: TempDir,
}

impl Servers {
    /// Three allocators with their default settings.
    pub(crate) fn stint() -> Result<Self> {
        let dir = tempfile::tempdir()?;
        let addresses = three_addresses();
        let peers: Vec<_> = (1..).zip(&addresses).map(|(id, address)| format!("{id}={address}")).collect();
        let peers = peers.join(",");
        let members = (1..).zip(&addresses).map(|(id, address): (u32, _)| {
            let arguments = format!(
                "allocator --bootstrap --node-id {id} --listen {address} --peers {peers} --admin-listen 127.0.0.1:0"
            );
            start(env!("CARGO_BIN_EXE_stint"), &arguments, &dir.path().join(id.to_string()))
        });
        let members = members.collect::<Result<_>>()?;
        Ok(Self { addresses, members, _dir: dir })
    }

    /// Three members of etcd with their default settings, fsync included.
    pub(crate) fn etcd() -> Result<Self> {
        let dir = tempfile::tempdir()?;
        let (addresses, peers) = (three_addresses(), three_addresses());
        let cluster: Vec<_> = (1..).zip(&peers).map(|(id, peer): (u32, _)| format!("m{id}=http://{peer}")).collect();
        let cluster = cluster.join(",");
        let members = (1..).zip(addresses.iter().zip(&peers)).map(|(id, (address, peer)): (u32, _)| {
            let arguments = format!(
                "--name m{id} --listen-client-urls http://{address} --advertise-client-urls http://{address} \
                 --listen-peer-urls http://{peer} --initial-advertise-peer-urls http://{peer} \
                 --initial-cluster {cluster} --log-level error"
            );
            start("etcd", &arguments, &dir.path().join(id.to_string()))
        });
        let members = members.collect::<Result<_>>().context("is etcd installed? `apt-get install etcd-server`")?;
        Ok(Self { addresses, members, _dir: dir })
    }

    /// The CPU time that all members have used, in seconds.
    pub(crate) fn cpu_seconds(&self) -> Result<f64> {
        self.members.iter().map(Process::cpu_seconds).sum()
    }

    /// Kills one member without a clean stop.
    pub(crate) async fn kill(&mut self, member: usize) -> Result<()> {
        self.members[member].signal(Signal::KILL)?;
        self.members[member].ended().await.map(drop)
    }
}

/// The address of etcd's leader.
pub(crate) async fn etcd_leader(servers: &Servers) -> Result<String> {
    let began = Instant::now();
    while began.elapsed() < READY_WITHIN {
        for address in &servers.addresses {
            if let Ok(mut etcd) = Etcd::connect(address).await
                && etcd.leads().await.unwrap_or(false)
                && etcd.put(b"ready", b"yes").await.is_ok()
            {
                return Ok(address.clone());
            }
        }
        sleep(Duration::from_millis(50)).await;
    }
    bail!("etcd has no leader after {} s", READY_WITHIN.as_secs())
}

fn start(program: &str, arguments: &str, data: &Path) -> Result<Process> {
    let data_dir = data.to_string_lossy();
    let words = [program].into_iter().chain(arguments.split(' ')).chain(["--data-dir", &data_dir]);
    let words: Vec<String> = words.map(str::to_owned).collect();
    let environment = [("STINT_CLUSTER_SECRET".to_owned(), SECRET.to_owned())];
    Process::start(program, &words, &environment, &data.with_extension("log"))
}

fn three_addresses() -> Vec<String> {
    std::iter::repeat_with(free_address).take(3).collect()
}
