//! The allocators: three machines (*seats*), each with a host, a data directory and, most of the time, a running
//! process.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use rustix::process::Signal;
use stint_allocator::remote::{RemoteAllocator, RemoteOptions};
use stint_allocator::rpc::ClusterSecret;
use stint_allocator::transport::{Connections, Dial, TcpDialer};
use stint_model::ports::coordination::{Allocator as _, ClusterStatus, MemberChange, MemberStatus};
use stint_testbed::allocator::{Member, peers};
use stint_testbed::process::Process;

use crate::network::Network;
use crate::pace::until;

/// The value of `cluster.ordered_window`: IDs for a few seconds.
pub(crate) const WINDOW: u64 = 200;
/// How many allocators there are.
pub(crate) const SEATS: usize = 3;
/// The last byte of the first allocator's IP address.
pub(crate) const FIRST_HOST: u8 = 11;
/// The index of the allocator with a small disk, for the full-disk fault.
pub(crate) const SMALL_DISK: usize = 2;

/// How long it may take until all members are up to date again.
const COMPLETE_WITHIN: Duration = Duration::from_secs(30);
/// How long a request may take.
const PATIENCE: Duration = Duration::from_secs(5);
const PORT: u16 = 7101;
const SECRET: &str = "a-secret-for-this-run-alone";

#[derive(Debug)]
pub(crate) struct Cluster {
    pub(crate) network: Network,
    pub(crate) seats: Vec<Seat>,
    stint: PathBuf,
    control: RemoteAllocator,
    last_node_id: u64,
}

/// One of the three allocator machines. It outlives the processes and members that run on it.
#[derive(Debug)]
pub(crate) struct Seat {
    pub(crate) host: u8,
    /// The member's number. It changes when the member's data was lost.
    pub(crate) node_id: u64,
    pub(crate) data: PathBuf,
    pub(crate) log: PathBuf,
    /// The allocator's environment variables, except the cluster secret.
    pub(crate) environment: Vec<(String, String)>,
    pub(crate) process: Option<Process>,
}

impl Cluster {
    /// Prepares three allocators with their data below `dir`, without starting them.
    pub(crate) fn new(network: Network, stint: PathBuf, dir: &Path, logs: &Path) -> Self {
        let addresses = (0..SEATS).map(|seat| address(&network, seat)).collect();
        let seat = |seat: usize| Seat {
            host: host(seat),
            node_id: seat as u64 + 1,
            data: dir.join(format!("disk-{}", seat + 1)).join("data"),
            log: logs.join(format!("allocator-{}.log", seat + 1)),
            environment: Vec::new(),
            process: None,
        };
        let seats = (0..SEATS).map(seat).collect();
        Self { control: client(addresses), network, seats, stint, last_node_id: SEATS as u64 }
    }

    /// A new client of the allocators with its own connections, like a node's.
    pub(crate) fn client(&self) -> RemoteAllocator {
        client((0..SEATS).map(|seat| address(&self.network, seat)).collect())
    }

    /// The allocators' addresses, as the value of `--allocators`.
    pub(crate) fn addresses(&self) -> String {
        (0..SEATS).map(|seat| address(&self.network, seat)).collect::<Vec<_>>().join(",")
    }

    /// The environment variable with the secret.
    pub(crate) fn secret() -> (String, String) {
        ("STINT_CLUSTER_SECRET".to_owned(), SECRET.to_owned())
    }

    /// The program under test.
    pub(crate) fn program(&self) -> &Path {
        &self.stint
    }

    /// The command that runs the program on a host.
    pub(crate) fn command_on(&self, host: u8, arguments: &[&str]) -> Vec<String> {
        let mut words = self.network.command_prefix(host);
        words.push(self.stint.display().to_string());
        words.extend(arguments.iter().map(|&argument| argument.to_owned()));
        words
    }

    /// Starts the allocator on the machine with the index `seat`.
    pub(crate) fn start(&mut self, seat: usize, bootstrap: bool) -> anyhow::Result<()> {
        let host = host(seat);
        let members = self.seats.iter().enumerate().map(|(at, seat)| (seat.node_id, self.address(at)));
        let [listen, admin] = [PORT, 9464].map(|port| format!("{}:{port}", self.network.address(host)));
        let Seat { node_id, data, log, environment, .. } = &self.seats[seat];
        let peers = bootstrap.then(|| peers(members));
        let member = Member { node_id: *node_id, listen: &listen, admin_listen: &admin, data, peers };
        let arguments = member.arguments(if bootstrap { &["--bootstrap"] } else { &[] });
        let arguments: Vec<_> = arguments.iter().map(String::as_str).collect();
        let window = ("STINT_CLUSTER__ORDERED_WINDOW".to_owned(), WINDOW.to_string());
        let environment: Vec<_> = environment.iter().cloned().chain([Self::secret(), window]).collect();
        let process =
            Process::start(&format!("allocator {node_id}"), &self.command_on(host, &arguments), &environment, log)?;
        self.seats[seat].process = Some(process);
        Ok(())
    }

    /// Stops an allocator cleanly, starts it again, and waits until it has caught up.
    pub(crate) async fn restart(&mut self, seat: usize) -> anyhow::Result<()> {
        self.take(seat)?.terminate().await?;
        self.start(seat, false)?;
        self.wait_until_complete().await
    }

    /// The allocator's process on the machine with the index `seat`.
    pub(crate) fn running(&self, seat: usize) -> anyhow::Result<&Process> {
        self.seats[seat].process.as_ref().with_context(|| format!("no allocator is running on seat {seat}"))
    }

    /// Takes ownership of an allocator's process, so that the caller can end it.
    pub(crate) fn take(&mut self, seat: usize) -> anyhow::Result<Process> {
        self.seats[seat].process.take().with_context(|| format!("no allocator is running on seat {seat}"))
    }

    /// Sends a signal to an allocator's process.
    pub(crate) fn signal(&self, seat: usize, signal: Signal) -> anyhow::Result<()> {
        self.running(seat)?.signal(signal)
    }

    /// The status of the group, from the leader or from any member that answers.
    pub(crate) async fn status(&self) -> anyhow::Result<ClusterStatus> {
        Ok(self.control.status().await?)
    }

    /// The index of the machine on which the Raft leader runs.
    pub(crate) async fn leader(&self) -> anyhow::Result<usize> {
        let leader = self.status().await?.leader.context("the group has no leader")?;
        self.seats.iter().position(|seat| seat.node_id == leader).context("the leader is an unknown member")
    }

    /// The index of a machine on which a Raft follower runs.
    pub(crate) async fn follower(&self) -> anyhow::Result<usize> {
        Ok((self.leader().await? + 1) % SEATS)
    }

    /// Makes the allocator on the machine with the index `seat` the Raft leader.
    pub(crate) async fn make_leader(&self, seat: usize) -> anyhow::Result<()> {
        let to = self.seats[seat].node_id;
        until("the chosen member is the leader", COMPLETE_WITHIN, async || {
            let leads = self.status().await.is_ok_and(|status| status.leader == Some(to) && status.node_id == to);
            // A transfer may be refused while the group holds an election.
            leads || self.control.change_members(MemberChange::Transfer { to: Some(to) }).await.is_ok_and(|()| false)
        })
        .await
        .map(drop)
    }

    /// Waits until the group is founded.
    pub(crate) async fn wait_until_founded(&self) -> anyhow::Result<()> {
        until("the group is founded", COMPLETE_WITHIN, async || {
            self.status()
                .await
                .is_ok_and(|status| status.leader == Some(status.node_id) && status.members.len() == SEATS)
        })
        .await
        .map(drop)
    }

    /// Waits until all three members vote and have received everything that was written until now. This needs ongoing
    /// writes: without them, the leader doesn't notice immediately that a member has failed.
    pub(crate) async fn wait_until_complete(&self) -> anyhow::Result<()> {
        let mut from = None;
        until("all three allocators are up to date", COMPLETE_WITHIN, async || {
            let Ok(status) = self.status().await else { return false };
            let from = *from.get_or_insert(status.last_log_index);
            let follows = |member: &MemberStatus| member.is_voter && member.matched_index > from;
            status.leader == Some(status.node_id) && status.members.len() == SEATS && status.members.iter().all(follows)
        })
        .await
        .map(drop)
    }

    /// Returns a node ID that no member has had.
    pub(crate) const fn new_number(&mut self) -> u64 {
        self.last_node_id += 1;
        self.last_node_id
    }

    /// The `host:port` of the allocator on the machine with the index `seat`.
    pub(crate) fn address(&self, seat: usize) -> String {
        address(&self.network, seat)
    }
}

/// The last byte of the IP address of the allocator machine with the index `seat`.
pub(crate) fn host(seat: usize) -> u8 {
    FIRST_HOST + u8::try_from(seat).expect("there are three seats")
}

fn address(network: &Network, seat: usize) -> String {
    format!("{}:{PORT}", network.name(host(seat)))
}

fn client(addresses: Vec<String>) -> RemoteAllocator {
    let secret = Some(ClusterSecret::of(&Cluster::secret().1));
    let dialer: Arc<dyn Dial> = Arc::new(TcpDialer);
    let options = RemoteOptions { addresses, secret, cluster_id: None, patience: PATIENCE };
    RemoteAllocator::new(options, &dialer, &Connections::default())
}
