//! Commands that talk to a server over HTTP: for links, IDs, API keys, the cluster and the health check.
//!
//! They use only the public HTTP API. (The cluster commands can also ask the allocators
//! directly.) If a command fails, it prints one line with the cause and, where possible, what to do.

mod atomic_file;
mod doctor;
mod error;
mod healthcheck;
mod http;
mod ids;
mod keys;
mod links;
mod record;
mod table;

use std::fmt::Display;
use std::io::{self, Write};
use std::path::Path;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

pub use self::ids::issue::SingleIds;
use anyhow::Context;
pub use doctor::{ask_for_diagnosis, print_diagnosis};
use error::ClientError;
pub use healthcheck::run_healthcheck;
use http::ApiClient;
use stint_config::{Secret, WebUrl};
use stint_model::ports::coordination::Allocator;

use self::ids::{cluster, namespaces, patterns, pools};
use self::links::{domains, export, import};
use crate::args::{
    ClusterCommand, DomainsCommand, IdsArgs, KeysCommand, LinksCommand, NamespacesCommand, PatternsCommand,
    PoolsCommand,
};

/// A server, and the API key for it.
#[derive(Debug, Clone)]
pub struct Connection {
    url: WebUrl,
    key: Option<Secret>,
    place: String,
    /// The key of the shortener from which `links import --from` reads.
    from_key: Option<Secret>,
}

/// How a command reaches the allocators' group.
#[derive(Debug, Clone)]
pub enum GroupAccess {
    /// Through a server.
    Server(Connection),
    /// By asking its members directly.
    Allocators(Arc<dyn Allocator>),
}

/// The output of a command.
pub struct Console<'a> {
    /// For results.
    pub stdout: &'a mut (dyn Write + Send),
    /// For notes and progress messages.
    pub stderr: &'a mut (dyn Write + Send),
    /// Whether to show the progress on stderr. True if stderr is a terminal.
    pub progress: bool,
}

impl Connection {
    /// A running server.
    pub fn to_server(url: WebUrl, key: Option<Secret>) -> Self {
        let place = url.to_string();
        Self { url, key, place, from_key: None }
    }

    /// A server in this process at `url`, which uses the data directory `dir`. An interrupted import is recognised by
    /// the directory, because the URL is different each time.
    pub fn to_data_dir(url: WebUrl, key: Option<Secret>, dir: &Path) -> Self {
        let dir = dir.canonicalize().unwrap_or_else(|_| dir.to_owned());
        Self { url, key, place: format!("the data directory {}", dir.display()), from_key: None }
    }

    /// A copy of this connection, with the API key of the shortener that `--from` reads.
    #[must_use]
    pub fn with_from_key(&self, from_key: Option<Secret>) -> Self {
        Self { from_key, ..self.clone() }
    }

    fn client(&self, patience: Duration) -> Result<ApiClient, ClientError> {
        ApiClient::new(self.url.as_str(), self.key.as_ref(), patience)
    }
}

impl Console<'_> {
    /// Whether a person sees a question and can answer it.
    fn can_ask(&self) -> bool {
        self.progress && std::io::IsTerminal::is_terminal(&std::io::stdin())
    }

    /// Prompts, and returns the typed line. Uses its own thread, since tokio's blocking pool would delay
    /// exit on Ctrl-C.
    async fn ask(&mut self, question: &str) -> anyhow::Result<String> {
        write!(self.stderr, "{question} ").and_then(|()| self.stderr.flush())?;
        let (sender, answer) = tokio::sync::oneshot::channel();
        std::thread::spawn(move || drop(sender.send(io::stdin().lines().next())));
        Ok(answer.await?.transpose()?.unwrap_or_default().trim().to_owned())
    }

    async fn confirm(&mut self, question: &str) -> anyhow::Result<bool> {
        Ok(matches!(self.ask(&format!("{question} [y/N]")).await?.to_lowercase().as_str(), "y" | "yes"))
    }

    fn print(&mut self, line: impl Display) -> anyhow::Result<()> {
        self.print_lines([line])
    }

    fn print_lines(&mut self, lines: impl IntoIterator<Item: Display>) -> anyhow::Result<()> {
        let printed = lines.into_iter().try_for_each(|line| writeln!(self.stdout, "{line}"));
        printed.and_then(|()| self.stdout.flush()).context("cannot write the output")
    }

    /// Prints a note. Errors are ignored, because a command must not stop if nobody reads its notes.
    fn note(&mut self, line: impl Display) {
        let _ = writeln!(self.stderr, "{line}").and_then(|()| self.stderr.flush());
    }

    /// Overwrites the progress line on a terminal. Call it with an empty text before printing other lines.
    fn show_progress(&mut self, text: impl Display) {
        if self.progress {
            let _ = write!(self.stderr, "\r\x1b[K{text}").and_then(|()| self.stderr.flush());
        }
    }
}

/// Runs `stint links …`. SIGINT and SIGTERM stop an import so that it can be resumed. The exit code is then 130.
///
/// # Errors
/// Why the command failed. With its causes, it is a single line.
pub async fn run_links(
    command: &LinksCommand,
    connection: &Connection,
    console: &mut Console<'_>,
) -> anyhow::Result<ExitCode> {
    finish(match command {
        LinksCommand::Create(args) => links::create(args, connection, console).await,
        LinksCommand::Show(args) => links::show(args, connection, console).await,
        LinksCommand::List(args) => links::list(args, connection, console).await,
        LinksCommand::Update(args) => links::update(args, connection, console).await,
        LinksCommand::Bin(args) => links::move_to_bin(args, connection, console).await,
        LinksCommand::Restore(args) => links::restore(args, connection, console).await,
        LinksCommand::Delete(args) => links::delete(args, connection, console).await,
        LinksCommand::Export(args) => export::run(args, connection, console).await,
        LinksCommand::Import(args) => return import::run(args, connection, console).await,
    })
}

/// Runs `stint domains …`.
///
/// # Errors
/// Why the command failed. With its causes, it is a single line.
pub async fn run_domains(
    command: &DomainsCommand,
    connection: &Connection,
    console: &mut Console<'_>,
) -> anyhow::Result<ExitCode> {
    finish(domains::run(command, connection, console).await)
}

/// Runs `stint keys …`.
///
/// # Errors
/// Why the command failed. With its causes, it is a single line.
pub async fn run_keys(
    command: &KeysCommand,
    connection: &Connection,
    console: &mut Console<'_>,
) -> anyhow::Result<ExitCode> {
    finish(keys::run(command, connection, console).await)
}

/// Runs `stint namespaces …`.
///
/// # Errors
/// Why the command failed. With its causes, it is a single line.
pub async fn run_namespaces(
    command: &NamespacesCommand,
    connection: &Connection,
    console: &mut Console<'_>,
) -> anyhow::Result<ExitCode> {
    finish(namespaces::run(command, connection, console).await.map_err(namespaces::in_terms_of_commands))
}

/// Runs `stint patterns …`.
///
/// # Errors
/// Why the command failed. With its causes, it is a single line.
pub async fn run_patterns(
    command: &PatternsCommand,
    connection: &Connection,
    console: &mut Console<'_>,
) -> anyhow::Result<ExitCode> {
    finish(patterns::run(command, connection, console).await.map_err(namespaces::in_terms_of_commands))
}

/// Runs `stint ids`.
///
/// # Errors
/// Why the command failed. With its causes, it is a single line.
pub async fn run_ids(args: &IdsArgs, connection: &Connection, console: &mut Console<'_>) -> anyhow::Result<ExitCode> {
    finish(ids::issue::run(args, connection, console).await.map_err(namespaces::in_terms_of_commands))
}

/// Runs `stint pools …`.
///
/// # Errors
/// Why the command failed. With its causes, it is a single line.
pub async fn run_pools(
    command: &PoolsCommand,
    connection: &Connection,
    console: &mut Console<'_>,
) -> anyhow::Result<ExitCode> {
    finish(pools::run(command, connection, console).await)
}

/// Runs `stint cluster …`.
///
/// # Errors
/// Why the command failed. With its causes, it is a single line.
pub async fn run_cluster(
    command: &ClusterCommand,
    access: &GroupAccess,
    console: &mut Console<'_>,
) -> anyhow::Result<ExitCode> {
    finish(cluster::run(command, access, console).await)
}

/// Runs `stint cluster import --dry-run`, which needs no group.
///
/// # Errors
/// Why a group would refuse the export. With its causes, it is a single line.
pub fn run_import_rehearsal(file: &Path, console: &mut Console<'_>) -> anyhow::Result<ExitCode> {
    finish(cluster::rehearse_import(file, console))
}

/// A closed pipe is not an error, as in `stint keys list | head`.
fn finish(result: anyhow::Result<()>) -> anyhow::Result<ExitCode> {
    let is_broken_pipe = |cause: &(dyn std::error::Error + 'static)| {
        cause.downcast_ref::<io::Error>().is_some_and(|error| error.kind() == io::ErrorKind::BrokenPipe)
    };
    match result {
        Err(error) if !error.chain().any(is_broken_pipe) => Err(error),
        _ => Ok(ExitCode::SUCCESS),
    }
}
