//! Injects faults into a real cluster: three allocators and four nodes that draw IDs. Each is a process, with its own
//! network if the machine allows that. The program records every range of IDs that any client received, and compares
//! them.
//!
//! `make chaos` runs all faults several times, `make chaos-short` once. If a check fails, the exit code isn't zero.

mod cluster;
mod episodes;
mod ledger;
mod load;
mod names;
mod network;
mod ordered;
mod pace;
mod probe;
mod report;
mod sandbox;
mod world;

use std::io::Write as _;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::Context as _;
use clap::Parser;
use world::World;

/// Injects faults into a real cluster, and checks that no ID is issued twice.
#[derive(Debug, Parser)]
pub(crate) struct Options {
    /// Run each fault once, and for a shorter time
    #[arg(long)]
    short: bool,
    /// Run only the faults whose name contains this text
    #[arg(long, value_name = "TEXT")]
    only: Option<String>,
    /// How often to repeat faults whose effect depends on timing [default: 7, with --short 1]
    #[arg(long, value_name = "TIMES")]
    repeat: Option<u32>,
    /// The program to test [default: `stint` in the directory above this program's]
    #[arg(long, value_name = "FILE")]
    stint: Option<PathBuf>,
    /// Keep the nodes' logs in this directory [default: they are deleted]
    #[arg(long, value_name = "DIR")]
    logs: Option<PathBuf>,
    /// Set by the program itself when it runs inside the namespaces: the directory that is deleted at the end
    #[arg(long, hide = true)]
    inside: Option<PathBuf>,
    /// Set by the program itself: whether network namespaces, mounts and packet filters are available
    #[arg(long, hide = true)]
    separate: bool,
}

impl Options {
    /// The time limit for the whole run.
    const fn patience(&self) -> Duration {
        Duration::from_secs(if self.short { 300 } else { 900 })
    }

    const fn times(&self) -> u32 {
        match self.repeat {
            Some(times) => times,
            None if self.short => 1,
            None => 7,
        }
    }
}

fn main() -> ExitCode {
    let options = Options::parse();
    let outcome = match &options.inside {
        None => sandbox::run(&options),
        Some(dir) => inside(&options, dir.clone()),
    };
    outcome.unwrap_or_else(|error| {
        say(&format!("chaos: {error:#}"));
        ExitCode::FAILURE
    })
}

fn inside(options: &Options, dir: PathBuf) -> anyhow::Result<ExitCode> {
    let runtime =
        tokio::runtime::Builder::new_multi_thread().enable_all().build().context("the runtime can't be started")?;
    runtime.block_on(async {
        let mut world = World::new(options, dir).await?;
        let ran = tokio::time::timeout(options.patience(), episodes::run(&mut world, options)).await;
        match ran {
            Ok(Ok(())) => {}
            Ok(Err(error)) => world.add_problem(format!("{error:#}")),
            Err(_) => world.add_problem(format!("the run did not finish within {} s", options.patience().as_secs())),
        }
        say(&world.report());
        Ok(if world.has_passed() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
    })
}

/// Prints a line on the console.
pub(crate) fn say(line: &str) {
    // If stdout is closed, the line is lost.
    let _ = writeln!(std::io::stdout(), "{line}");
}
