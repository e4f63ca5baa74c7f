//! A service with the official Python client, through the test program that all clients have.

use std::process::Stdio;

use anyhow::Context as _;
use async_trait::async_trait;
use fastrand::Rng;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader, Lines};
use tokio::process::{Child, ChildStdout, Command};

use super::{ADMIN_KEY, Caller, Outcome, Request, Target};
use crate::schedule::catalog::LINKS;
use crate::schedule::history::{Answer, Proof};

const CLIENTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../idgen/clients");
/// The client's options `reserve`, `timeout` and `patience`, in seconds.
const TIMES: &str = "2 2 0.5";

/// How a service uses the client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Usage {
    /// One `Client` for all namespaces, which reserves IDs.
    Reserving,
    /// One `Client` that requests each ID.
    OnDemand,
    /// One `Ids` object for each namespace, which requests each ID. It depends on the tokens of the other objects.
    ObjectsOnDemand,
}

#[derive(Debug)]
pub(super) struct PythonClient {
    servers: String,
    usage: Usage,
    program: Option<Program>,
}

#[derive(Debug)]
struct Program {
    child: Child,
    lines: Lines<BufReader<ChildStdout>>,
    /// The count of the services' restarts when it was started.
    restarts: u32,
}

impl PythonClient {
    pub(super) fn new(urls: &[String], usage: Usage) -> Self {
        Self { servers: urls.join(","), usage, program: None }
    }

    async fn start(&self, restarts: u32) -> anyhow::Result<Program> {
        let mut python = Command::new("python3");
        python.args(["-B", &format!("{CLIENTS}/test/program.py")]).env("PYTHONPATH", format!("{CLIENTS}/python"));
        let mut child = python.stdin(Stdio::piped()).stdout(Stdio::piped()).kill_on_drop(true).spawn()?;
        let lines = BufReader::new(child.stdout.take().context("its output is a pipe")?).lines();
        let mut program = Program { child, lines, restarts };
        if self.usage != Usage::Reserving {
            program.ask("demand").await?;
        }
        let opened = program.ask(&format!("open {} {ADMIN_KEY} unused {TIMES}", self.servers)).await?;
        anyhow::ensure!(opened == "ok", "the Python client can't be created: {opened}");
        Ok(program)
    }
}

impl Program {
    async fn ask(&mut self, command: &str) -> anyhow::Result<String> {
        let input = self.child.stdin.as_mut().context("its input is a pipe")?;
        input.write_all(format!("{command}\n").as_bytes()).await?;
        self.lines.next_line().await?.context("the Python client has ended")
    }
}

#[async_trait]
impl Caller for PythonClient {
    fn uses(&self, target: &Target) -> bool {
        target.name != LINKS
    }

    async fn call(&mut self, request: Request<'_>, _: &mut Rng) -> anyhow::Result<Outcome> {
        let restarts = request.instructions.restarts;
        let program = match self.program.take() {
            Some(program) if program.restarts == restarts => program,
            _ => self.start(restarts).await?,
        };
        let command = if self.usage == Usage::ObjectsOnDemand { "own" } else { "each" };
        let line = self.program.insert(program).ask(&format!("{command} {}", request.target.name)).await?;
        let answer = match line.parse() {
            Ok(id) => Answer::Ids(vec![id]),
            Err(_) if line.starts_with("refused") => Answer::Refused(line),
            Err(_) => Answer::Failed(line),
        };
        let may_reserve = self.usage == Usage::Reserving && !request.target.is_ordered;
        Ok(request.outcome(if may_reserve { Proof::FromReserve } else { Proof::Sent }, answer))
    }
}
