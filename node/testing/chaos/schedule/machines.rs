//! The processes of a schedule, with their disks. Each member is reached through a proxy, which can delay or cut its
//! connections.

use std::fmt;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context as _;
use fastrand::Rng;
use rustix::process::Signal;
use stint_testbed::allocator::peers;
use stint_testbed::free_port;
use stint_testbed::postgres::Postgres;
use stint_testbed::process::Process;
use stint_testbed::tcp_proxy::TcpProxy;

use super::callers::{ADMIN_KEY, Server};
use super::commands::{self, loopback};
use super::history::{Event, History};
use crate::cluster::Cluster;
use crate::network::finish;
use crate::sandbox::ENDS_WITH_ITS_PARENT;

/// The number of the first member. There is room below it, so that the operator can try a lower one.
const FIRST_NUMBER: u64 = 101;
const CODE_KEY: &str = "000102030405060708090a0b0c0d0e0f";
/// The file of API keys, on each machine's disk.
const KEYS_FILE: &str = "keys.jsonl";
/// The file by which Stint tells its data from a copy.
const MARKER: &str = "data/raft/original";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Layout {
    ServingMembers,
    SeparateNodes,
    Shorteners,
    Dev,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Setup {
    pub(super) layout: Layout,
    members: usize,
    /// What each round trip to a member takes in addition.
    pub(super) delay: Duration,
    /// The value of `cluster.ordered_window`.
    window: u64,
    /// The value of `ids.min_block`.
    pub(super) min_block: u64,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Ports {
    pub(super) rpc: u16,
    pub(super) admin: u16,
    pub(super) http: u16,
    pub(super) resp: u16,
}

pub(super) enum Role {
    Member { number: u64, proxy: TcpProxy },
    Node,
    Dev,
}

pub(super) struct Machine {
    pub(super) name: String,
    pub(super) role: Role,
    ports: Ports,
    /// The directory that stands for its disk.
    disk: PathBuf,
    has_snowflakes: bool,
    process: Option<Process>,
}

pub(super) struct Machines {
    pub(super) setup: Setup,
    pub(super) all: Vec<Machine>,
    pub(super) stint: PathBuf,
    pub(super) dir: PathBuf,
    /// The value of `--peers`.
    founders: String,
    last_number: u64,
    postgres: Option<Postgres>,
    history: History,
}

impl Setup {
    /// Any five seeds in a row have all layouts.
    pub(super) fn of(seed: u64, random: &mut Rng) -> Self {
        let (layout, members) = match seed % 5 {
            0 => (Layout::ServingMembers, 3),
            1 => (Layout::ServingMembers, 5),
            2 => (Layout::SeparateNodes, if random.u8(..4) == 0 { 5 } else { 3 }),
            3 => (Layout::Shorteners, 3),
            _ => (Layout::Dev, 0),
        };
        let is_delayed = members > 0 && random.u8(..3) > 0;
        let delay = Duration::from_millis(if is_delayed { random.u64(2..=40) } else { 0 });
        let window = if random.bool() { random.u64(10..500) } else { 0 };
        let min_block = if random.bool() { random.u64(5..50) } else { 1_000 };
        Self { layout, members, delay, window, min_block }
    }

    pub(super) const fn has_database(self) -> bool {
        matches!(self.layout, Layout::Shorteners | Layout::Dev)
    }
}

impl fmt::Display for Setup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { layout, members, delay, window, min_block } = self;
        match layout {
            Layout::ServingMembers => write!(f, "{members} members that serve IDs"),
            Layout::SeparateNodes => write!(f, "{members} members and 3 nodes"),
            Layout::Shorteners => write!(f, "{members} members and 2 shorteners"),
            Layout::Dev => write!(f, "stint dev"),
        }?;
        write!(f, ", a delay of {} ms, windows of {window}, blocks from {min_block}", delay.as_millis())
    }
}

impl Machine {
    pub(super) const fn number(&self) -> Option<u64> {
        if let Role::Member { number, .. } = self.role { Some(number) } else { None }
    }

    pub(super) const fn proxy(&self) -> Option<&TcpProxy> {
        if let Role::Member { proxy, .. } = &self.role { Some(proxy) } else { None }
    }

    /// The address at which other processes call this member.
    pub(super) fn address(&self) -> Option<String> {
        self.proxy().map(|proxy| loopback(proxy.port()))
    }

    pub(super) const fn is_running(&self) -> bool {
        self.process.is_some()
    }

    pub(super) fn server(&self) -> Server {
        let Ports { admin, http, resp, .. } = self.ports;
        Server::new(&self.name, &loopback(http), loopback(resp), &loopback(admin), self.has_snowflakes)
    }

    fn log(&self) -> PathBuf {
        self.disk.with_extension("log")
    }

    fn snapshot(&self) -> PathBuf {
        self.disk.with_extension("snapshot")
    }
}

impl Machines {
    /// Prepares the machines of a setup, without starting Stint.
    pub(super) async fn new(setup: Setup, stint: &Path, dir: &Path, history: History) -> anyhow::Result<Self> {
        let mut machines = Self {
            setup,
            all: Vec::new(),
            stint: stint.to_owned(),
            dir: dir.to_owned(),
            founders: String::new(),
            last_number: FIRST_NUMBER - 1,
            postgres: (setup.layout == Layout::Shorteners).then(Postgres::start),
            history,
        };
        fs::write(machines.keys_file(), "")?;
        for _ in 0..setup.members {
            let number = machines.new_number();
            machines.add_member(number).await?;
        }
        machines.choose_founders();
        let nodes = match setup.layout {
            Layout::SeparateNodes => 3,
            Layout::Shorteners => 2,
            Layout::ServingMembers | Layout::Dev => 0,
        };
        for _ in 0..nodes {
            machines.add("node", Role::Node, new_ports())?;
        }
        if setup.layout == Layout::Dev {
            machines.add("dev", Role::Dev, new_ports())?;
        }
        Ok(machines)
    }

    /// Adds a machine for a member with an empty disk, and returns its index.
    pub(super) async fn add_member(&mut self, number: u64) -> anyhow::Result<usize> {
        let ports = new_ports();
        let proxy = TcpProxy::to(ports.rpc).await;
        proxy.slow_down(self.setup.delay);
        self.add("member", Role::Member { number, proxy }, ports)
    }

    fn add(&mut self, kind: &str, role: Role, ports: Ports) -> anyhow::Result<usize> {
        let index = self.all.len();
        let name = format!("{kind}-{index}");
        let has_snowflakes = match self.setup.layout {
            Layout::ServingMembers => true,
            // A node with Snowflake IDs calls the leader as soon as it starts, and on a shortener they replace the link
            // keys. So only the second node has them.
            Layout::SeparateNodes | Layout::Shorteners => index == self.setup.members + 1,
            Layout::Dev => false,
        };
        self.all.push(Machine { disk: self.dir.join(&name), name, role, ports, has_snowflakes, process: None });
        self.wipe(index)?;
        Ok(index)
    }

    pub(super) const fn new_number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }

    /// Lets the present members found the next group.
    pub(super) fn choose_founders(&mut self) {
        self.founders = peers(self.all.iter().filter_map(|machine| machine.number().zip(machine.address())));
    }

    /// The value of `--allocators`.
    pub(super) fn allocators(&self) -> String {
        let addresses: Vec<_> = self.all.iter().filter_map(Machine::address).collect();
        addresses.join(",")
    }

    pub(super) fn members(&self) -> Vec<usize> {
        self.indexes(|role| matches!(role, Role::Member { .. }))
    }

    pub(super) fn separate_nodes(&self) -> Vec<usize> {
        self.indexes(|role| matches!(role, Role::Node))
    }

    /// The machines that have the allocators' data.
    pub(super) fn with_data(&self) -> Vec<usize> {
        self.indexes(|role| !matches!(role, Role::Node))
    }

    /// The machines that answer callers.
    pub(super) fn serving(&self) -> Vec<usize> {
        let members_serve = self.setup.layout == Layout::ServingMembers;
        self.indexes(|role| members_serve || !matches!(role, Role::Member { .. }))
    }

    pub(super) fn servers(&self) -> Vec<Server> {
        self.serving().into_iter().map(|index| self.all[index].server()).collect()
    }

    fn indexes(&self, has: impl Fn(&Role) -> bool) -> Vec<usize> {
        (0..self.all.len()).filter(|&index| has(&self.all[index].role)).collect()
    }

    /// The variables that all processes and commands have.
    pub(super) fn secrets(&self) -> Vec<(String, String)> {
        let mut secrets = vec![Cluster::secret(), ("STINT_ADMIN_KEY".to_owned(), ADMIN_KEY.to_owned())];
        if let Some(postgres) = &self.postgres {
            secrets.push(("DATABASE_URL".to_owned(), postgres.url("postgres")));
            secrets.push(("STINT_CODE_KEY".to_owned(), CODE_KEY.to_owned()));
        }
        secrets
    }

    /// The command line that starts a machine's process.
    pub(super) fn start_command(&self, index: usize) -> String {
        let Machine { role, ports, disk, has_snowflakes, .. } = &self.all[index];
        let layout = self.setup.layout;
        let data = disk.join("data");
        match role {
            Role::Member { number, .. } => {
                commands::start_member(*number, *ports, &data, &self.founders, layout == Layout::ServingMembers)
            }
            Role::Node => {
                let source = if *has_snowflakes { "snowflake" } else { "raft" };
                commands::start_node(*ports, &self.allocators(), source, layout == Layout::Shorteners)
            }
            Role::Dev => commands::start_dev(*ports, &data),
        }
    }

    /// Starts a machine's process, unless it runs.
    pub(super) fn start(&mut self, index: usize) -> anyhow::Result<()> {
        if self.all[index].is_running() {
            return Ok(());
        }
        self.start_with(index, &self.start_command(index))
    }

    pub(super) fn start_all(&mut self) -> anyhow::Result<()> {
        (0..self.all.len()).try_for_each(|index| self.start(index))
    }

    pub(super) fn start_with(&mut self, index: usize, command: &str) -> anyhow::Result<()> {
        let machine = &self.all[index];
        let mut settings = vec![
            ("STINT_CLUSTER__ORDERED_WINDOW", self.setup.window.to_string()),
            ("STINT_IDS__MIN_BLOCK", self.setup.min_block.to_string()),
            // Short reserves run out during the schedule, so that nodes keep requesting blocks.
            ("STINT_IDS__HEADROOM", "2s".to_owned()),
            ("STINT_HTTP__DRAIN_DELAY", "0s".to_owned()),
            ("STINT_RESP__LISTEN", loopback(machine.ports.resp)),
            ("STINT_AUTH__KEYS_PATH", machine.disk.join(KEYS_FILE).display().to_string()),
        ];
        if self.setup.layout == Layout::ServingMembers {
            settings.push(("STINT_IDS__SOURCE", "snowflake".to_owned()));
            settings.push(("STINT_CLUSTER__ALLOCATORS", self.allocators()));
        }
        let mut environment = self.secrets();
        environment.extend(settings.into_iter().map(|(name, value)| (name.to_owned(), value)));
        let mut words: Vec<String> = ENDS_WITH_ITS_PARENT.map(str::to_owned).into();
        words.push(self.stint.display().to_string());
        words.extend(command.split(' ').map(str::to_owned));
        self.history.note(format!("start {}", machine.name));
        self.all[index].process = Some(Process::start(&machine.name, &words, &environment, &machine.log())?);
        Ok(())
    }

    /// Cuts the power of these machines, all at once.
    pub(super) async fn kill(&mut self, indexes: &[usize]) -> anyhow::Result<()> {
        self.note_exits();
        self.signal(indexes, Signal::KILL)?;
        for &index in indexes {
            if let Some(mut process) = self.all[index].process.take() {
                process.ended().await?;
                self.history.note(format!("killed {}", self.all[index].name));
            }
        }
        Ok(())
    }

    /// Stops a process with SIGTERM. Without a majority, it may have to cut its work short, so any exit code will do.
    pub(super) async fn stop(&mut self, index: usize) -> anyhow::Result<()> {
        self.note_exits();
        let Some(mut process) = self.all[index].process.take() else { return Ok(()) };
        self.history.note(format!("stop {}", self.all[index].name));
        process.signal(Signal::TERM)?;
        process.ended().await.map(drop)
    }

    pub(super) fn signal(&self, indexes: &[usize], signal: Signal) -> anyhow::Result<()> {
        indexes.iter().filter_map(|&index| self.all[index].process.as_ref()).try_for_each(|it| it.signal(signal))
    }

    /// Records each process that has ended by itself.
    pub(super) fn note_exits(&mut self) {
        for machine in &mut self.all {
            if machine.process.take_if(Process::has_ended).is_some() {
                let log = fs::read_to_string(machine.log()).unwrap_or_default();
                let last_line = log.lines().last().unwrap_or_default().to_owned();
                self.history.record(Event::Exited { process: machine.name.clone(), last_line });
            }
        }
    }

    /// Copies the disks of these machines at one moment.
    pub(super) async fn take_snapshots(&mut self, indexes: &[usize]) -> anyhow::Result<()> {
        self.note_exits();
        for process in indexes.iter().filter_map(|&index| self.all[index].process.as_ref()) {
            process.pause()?;
        }
        for &index in indexes {
            let machine = &self.all[index];
            replace_by_copy(&machine.snapshot(), &machine.disk).await?;
            self.history.note(format!("took a snapshot of {}", machine.name));
        }
        self.signal(indexes, Signal::CONT)
    }

    /// Replaces the disk of a stopped machine by a copy of its snapshot, as the restore of a backup does.
    pub(super) async fn restore(&self, index: usize) -> anyhow::Result<()> {
        let machine = &self.all[index];
        self.history.note(format!("restore {}", machine.name));
        replace_by_copy(&machine.disk, &machine.snapshot()).await
    }

    /// Like [`Self::restore`], but the data still looks like the original, as after the rollback of a volume.
    pub(super) async fn roll_back(&self, index: usize) -> anyhow::Result<()> {
        let machine = &self.all[index];
        self.history.note(format!("roll back {}", machine.name));
        let kept = machine.disk.with_extension("marker");
        fs::rename(machine.disk.join(MARKER), &kept).context("the data isn't marked as the original")?;
        replace_by_copy(&machine.disk, &machine.snapshot()).await?;
        Ok(fs::rename(kept, machine.disk.join(MARKER))?)
    }

    /// Gives a stopped machine a new disk, with only the API keys.
    pub(super) fn wipe(&self, index: usize) -> anyhow::Result<()> {
        let disk = &self.all[index].disk;
        if disk.exists() {
            fs::remove_dir_all(disk)?;
        }
        fs::create_dir(disk)?;
        fs::copy(self.keys_file(), disk.join(KEYS_FILE))?;
        Ok(())
    }

    /// Gives a stopped member a new disk and a new number.
    pub(super) fn renew_member(&mut self, index: usize) -> anyhow::Result<()> {
        let new_number = self.new_number();
        if let Role::Member { number, .. } = &mut self.all[index].role {
            *number = new_number;
        }
        self.wipe(index)
    }

    /// The operator's own file of API keys.
    pub(super) fn keys_file(&self) -> PathBuf {
        self.dir.join(KEYS_FILE)
    }

    pub(super) fn distribute_keys(&self) -> anyhow::Result<()> {
        for machine in &self.all {
            fs::copy(self.keys_file(), machine.disk.join(KEYS_FILE))?;
        }
        Ok(())
    }
}

fn new_ports() -> Ports {
    Ports { rpc: free_port(), admin: free_port(), http: free_port(), resp: free_port() }
}

async fn replace_by_copy(target: &Path, source: &Path) -> anyhow::Result<()> {
    if target.exists() {
        fs::remove_dir_all(target)?;
    }
    let words = ["cp".to_owned(), "-a".to_owned(), source.display().to_string(), target.display().to_string()];
    finish(&words, None).await
}
