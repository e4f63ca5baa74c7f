//! The operator of a schedule. It sets Stint up, and then takes random steps: changes, faults, changes of the group, and
//! losses of data. It follows the manual, and each step leaves a healthy cluster.

mod changes;
mod faults;
mod keys;
mod losses;
mod members;
mod repairs;

use std::process::Stdio;
use std::time::Duration;

use anyhow::Context as _;
use axum::body::Body;
use fastrand::Rng;
use http::Method;
use serde::de::DeserializeOwned;
use tokio::io::AsyncWriteExt as _;
use tokio::process::Command;
use tokio::time::{Instant, timeout};

use self::losses::Loss;
use super::callers::{Callers, Server, Target};
use super::catalog::{Definition, Kind, LINKS, SERVICE_POOL, SNOWFLAKE};
use super::commands;
use super::history::{Answer, History};
use super::machines::{Layout, Machines};
use crate::pace::wait;

/// How long a command may take.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(30);
/// How long the operator waits for a condition, or repeats a command.
const PATIENCE: Duration = Duration::from_secs(45);
/// After a loss, a node's worker lease begins a minute later. A service's lease can have to wait as long.
const LEASE_PATIENCE: Duration = Duration::from_secs(100);
const RETRY_INTERVAL: Duration = Duration::from_millis(150);

pub(super) struct Operator {
    pub(super) machines: Machines,
    callers: Callers,
    history: History,
    /// Gives each step its own random numbers. How many of them a step uses depends on timing.
    schedule: Rng,
    random: Rng,
    step: u32,
    /// Each kind of loss happens before any is repeated. By chance alone, most schedules would miss some.
    next_losses: Vec<Loss>,
    catalog: Vec<Definition>,
    /// How many namespaces and patterns were ever defined.
    defined: usize,
    /// The machine that is paused. A command that it received would take effect at any later time.
    paused: Option<usize>,
    /// The ID of the services' API key, if that is in a database.
    key_id: Option<u64>,
}

/// What a command has printed.
#[derive(Debug)]
struct Printed {
    stdout: String,
    stderr: String,
}

impl Operator {
    pub(super) fn new(machines: Machines, callers: Callers, history: History, mut schedule: Rng) -> Self {
        let random = schedule.fork();
        Self {
            machines,
            callers,
            history,
            schedule,
            random,
            step: 0,
            next_losses: Vec::new(),
            catalog: Vec::new(),
            defined: 0,
            paused: None,
            key_id: None,
        }
    }

    /// Starts all processes, and creates a namespace and a pattern of each kind, a pool and an API key.
    pub(super) async fn set_up(&mut self) -> anyhow::Result<()> {
        if self.layout() == Layout::Shorteners {
            self.run(commands::MIGRATE).await?;
        }
        self.machines.start_all()?;
        if self.layout() != Layout::Dev {
            self.insist(commands::FOUND_GROUP).await?;
        }
        self.wait_until_healthy().await?;
        self.define(Definition::sentinel()).await?;
        for kind in Kind::ALL {
            self.create_namespace(kind).await?;
        }
        for kind in Kind::COUNTERS {
            self.create_pattern(kind).await?;
        }
        let pool = commands::create_pool(SERVICE_POOL, &mut self.random);
        self.insist(&pool).await?;
        self.create_key().await
    }

    pub(super) async fn take_steps(&mut self, steps: u32) -> anyhow::Result<()> {
        for step in 1..=steps {
            self.step = step;
            self.random = self.schedule.fork();
            let has_members = self.layout() != Layout::Dev;
            self.history.note(format!("step {step}"));
            match self.random.u8(..10) {
                0..=3 => self.lose_data().await?,
                4 | 5 if has_members => self.change_members().await?,
                6..=8 => self.cause_fault().await?,
                _ => self.make_changes().await,
            }
            self.wait_until_healthy().await?;
            self.complete_catalog().await?;
        }
        Ok(())
    }

    /// Removes all that keeps namespaces from issuing IDs, and checks that each of them does so on every server.
    pub(super) async fn check_that_everything_works(&mut self) -> anyhow::Result<()> {
        self.history.note("the faults have ended");
        let since = self.history.now();
        self.lift_limits().await?;
        for server in self.machines.servers() {
            for target in self.callers.targets() {
                if target.name == SNOWFLAKE && !server.has_snowflakes {
                    continue;
                }
                let what = format!("{} issues IDs of {}", server.name, target.name);
                let issues = async |this: &mut Self| this.callers.draw(&server, &target, 1, &mut this.random).await;
                self.until_within(&what, LEASE_PATIENCE, issues).await?;
            }
        }
        self.until_within("a service makes IDs with a lease", LEASE_PATIENCE, async |this| {
            this.history.has_call(since, |call| call.namespace == SERVICE_POOL && matches!(call.answer, Answer::Ids(_)))
        })
        .await
    }

    const fn layout(&self) -> Layout {
        self.machines.setup.layout
    }

    /// Tells the callers which namespaces there are. They favour the first, which is the last of the catalog.
    fn announce_catalog(&self) {
        let mut targets = Vec::new();
        for definition in self.catalog.iter().rev() {
            let is_ordered = definition.kind.is_ordered();
            targets.extend(definition.namespaces().into_iter().map(|name| Target { name, is_ordered }));
        }
        if self.layout() != Layout::Dev {
            targets.push(Target { name: SNOWFLAKE.to_owned(), is_ordered: false });
        }
        if self.machines.setup.has_database() {
            targets.push(Target { name: LINKS.to_owned(), is_ordered: false });
        }
        self.callers.instruct(|instructions| instructions.targets = targets);
    }

    fn pick<T: Clone>(&mut self, among: &[T]) -> T {
        among[self.random.usize(..among.len())].clone()
    }

    /// A server that runs, if there is one.
    fn pick_server(&mut self) -> Server {
        let serving = self.machines.serving();
        let mut answering = serving.clone();
        answering.retain(|&index| self.machines.all[index].is_running() && self.paused != Some(index));
        let index = if answering.is_empty() { serving[0] } else { self.pick(&answering) };
        self.machines.all[index].server()
    }

    /// Runs `stint` once. Many commands are refused, and any can fail during a fault.
    async fn run(&mut self, command: &str) -> anyhow::Result<Printed> {
        let printed = self.run_quietly(command, "").await;
        match &printed {
            Ok(_) => self.history.note(format!("stint {command}")),
            Err(error) => self.history.note(format!("{error:#}")),
        }
        printed
    }

    /// Like [`Self::run`], with a text on the standard input, and without a line in the history.
    async fn run_quietly(&mut self, command: &str, input: &str) -> anyhow::Result<Printed> {
        let mut stint = Command::new(&self.machines.stint);
        stint.args(command.split(' ')).env_clear().envs(self.machines.secrets());
        if command.starts_with("cluster") && self.layout() != Layout::Dev {
            stint.env("STINT_CLUSTER__ALLOCATORS", self.machines.allocators());
        } else {
            stint.env("STINT_SERVER", self.pick_server().url);
        }
        let mut child =
            stint.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true).spawn()?;
        let mut stdin = child.stdin.take().context("its input is a pipe")?;
        let writing = async move { stdin.write_all(input.as_bytes()).await };
        // A command that fails may not read its input.
        let (_, output) = tokio::join!(writing, timeout(COMMAND_TIMEOUT, child.wait_with_output()));
        let output = output.with_context(|| format!("stint {command} hangs"))??;
        let printed = Printed { stdout: String::from_utf8(output.stdout)?, stderr: String::from_utf8(output.stderr)? };
        anyhow::ensure!(output.status.success(), "stint {command} failed: {}", printed.stderr.trim());
        Ok(printed)
    }

    /// Repeats a command until it succeeds.
    async fn insist(&mut self, command: &str) -> anyhow::Result<Printed> {
        let began = Instant::now();
        loop {
            self.machines.note_exits();
            match self.run(command).await {
                Err(_) if began.elapsed() < PATIENCE => wait(RETRY_INTERVAL).await,
                result => return result,
            }
        }
    }

    /// Runs a command that prints a line of JSON for each item.
    async fn list<T: DeserializeOwned>(&mut self, command: &str) -> anyhow::Result<Vec<T>> {
        let printed = self.run_quietly(command, "").await?;
        printed.stdout.lines().map(|line| serde_json::from_str(line).context(line.to_owned())).collect()
    }

    async fn until(&mut self, what: &str, holds: impl AsyncFnMut(&mut Self) -> bool) -> anyhow::Result<()> {
        self.until_within(what, PATIENCE, holds).await
    }

    /// Waits until a condition holds, and meanwhile watches for processes that exit.
    async fn until_within(
        &mut self,
        what: &str,
        patience: Duration,
        mut holds: impl AsyncFnMut(&mut Self) -> bool,
    ) -> anyhow::Result<()> {
        let waiting = crate::pace::until(what, patience, async || {
            self.machines.note_exits();
            holds(self).await
        });
        waiting.await.map(drop)
    }

    /// Waits until all members are up to date, and each server that runs hears from the leader.
    async fn wait_until_healthy(&mut self) -> anyhow::Result<()> {
        self.until("the group is healthy", Self::is_healthy).await?;
        self.wait_until_servers_hear_leader().await
    }

    async fn is_healthy(&mut self) -> bool {
        let status = self.run_quietly(commands::GROUP_STATUS, "").await;
        status.is_ok_and(|status| {
            status.stdout.lines().any(|line| line.starts_with("healthy:") || line.starts_with("healthy,"))
        })
    }

    async fn wait_until_servers_hear_leader(&mut self) -> anyhow::Result<()> {
        for index in self.machines.serving() {
            let Server { name, admin, .. } = self.machines.all[index].server();
            self.until(&format!("{name} hears from a leader"), async |this| {
                if !this.machines.all[index].is_running() {
                    return true;
                }
                let answer = admin.try_send(admin.request(Method::GET, "/readyz", &[], Body::empty())).await;
                answer.is_some_and(|answer| !answer.text().lines().any(|line| line.starts_with("allocator:")))
            })
            .await?;
        }
        Ok(())
    }

    /// Lets the callers go on for a random time, up to `longest_ms`.
    async fn idle(&mut self, longest_ms: u64) {
        wait(Duration::from_millis(self.random.u64(..=longest_ms))).await;
        self.machines.note_exits();
    }
}
