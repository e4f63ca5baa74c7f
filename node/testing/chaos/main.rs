//! Breaks real processes of Stint in two ways, and checks that no ID is issued twice.
//!
//! - *Episodes* inject one fault after the other into three allocators and four busy nodes, each with its own network
//!   if the machine allows that. They also measure how long each fault pauses the grants.
//! - In a *schedule*, an operator runs random commands between faults and losses of data, while callers use every kind
//!   of ID.
//!
//! `make chaos` runs each episode several times, and a schedule with a new seed for each setup. `make chaos-short` runs
//! each episode once, and one short schedule. If a check fails, the exit code isn't zero.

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
mod schedule;
mod world;

use std::io::Write as _;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::Context as _;
use clap::Parser;
use schedule::Schedule;
use stint_tasks::lifecycle::Signals;
use world::World;

/// The schedule of `--short`. It has members that serve IDs, and two losses, one of them a rollback.
const SHORT_SCHEDULE: Schedule = Schedule { seed: 5, steps: 6, is_only_for_safety: true };
/// The exit code of an interrupted run.
const INTERRUPTED: u8 = 130;

/// Injects faults into a real cluster, and checks that no ID is issued twice.
#[derive(Debug, Parser)]
pub(crate) struct Options {
    /// Run each fault once and for a shorter time, and one short schedule
    #[arg(long)]
    short: bool,
    /// Run only the faults whose name contains this text, and no schedule
    #[arg(long, value_name = "TEXT")]
    only: Option<String>,
    /// How often to repeat faults whose effect depends on timing [default: 7, with --short 1]
    #[arg(long, value_name = "TIMES")]
    repeat: Option<u32>,
    /// Run only schedules, beginning with this seed [default: all episodes, and a random seed]
    #[arg(long, conflicts_with_all = ["only", "short"])]
    seed: Option<u64>,
    /// How many schedules to run, each with the next seed [default: 5, with --seed 1]
    #[arg(long, value_name = "COUNT")]
    schedules: Option<u64>,
    /// How many steps the operator takes in each schedule
    #[arg(long, value_name = "COUNT", default_value_t = 20)]
    steps: u32,
    /// The program to test [default: `stint` in the directory above this program's]
    #[arg(long, value_name = "FILE")]
    stint: Option<PathBuf>,
    /// Keep the logs in this directory [default: they are deleted, except those of a schedule that fails]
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

    fn schedules(&self) -> Vec<Schedule> {
        if self.only.is_some() {
            return Vec::new();
        }
        if self.short {
            return vec![SHORT_SCHEDULE];
        }
        let first = self.seed.unwrap_or_else(|| fastrand::u64(..1_000_000));
        let count = self.schedules.unwrap_or(if self.seed.is_some() { 1 } else { 5 });
        (first..first + count).map(|seed| Schedule { seed, steps: self.steps, is_only_for_safety: false }).collect()
    }

    /// The program to test. By default, it is the one that was built together with this one.
    fn program(&self) -> anyhow::Result<PathBuf> {
        if let Some(stint) = &self.stint {
            return stint.canonicalize().context("the program given with --stint can't be found");
        }
        let this = std::env::current_exe()?;
        let stint = this.ancestors().nth(2).context("the path of this program has no directory")?.join("stint");
        anyhow::ensure!(stint.is_file(), "{} doesn't exist: run `cargo build --bin stint`", stint.display());
        Ok(stint)
    }
}

fn main() -> ExitCode {
    let options = Options::parse();
    let outcome = match &options.inside {
        None => outside(&options),
        Some(dir) => inside(&options, dir.clone()),
    };
    outcome.unwrap_or_else(|error| {
        say(&format!("chaos: {error:#}"));
        ExitCode::FAILURE
    })
}

/// Runs the episodes in their sandbox, and then the schedules.
fn outside(options: &Options) -> anyhow::Result<ExitCode> {
    if options.seed.is_none() {
        let code = sandbox::run(options)?;
        if code != ExitCode::SUCCESS {
            return Ok(code);
        }
    }
    let runtime = tokio::runtime::Runtime::new().context("the runtime can't be started")?;
    runtime.block_on(async {
        let mut signals = Signals::take(true).context("the signal handlers can't be installed")?;
        tokio::select! {
            outcome = run_schedules(options) => outcome,
            () = signals.next() => Ok(ExitCode::from(INTERRUPTED)),
        }
    })
}

async fn run_schedules(options: &Options) -> anyhow::Result<ExitCode> {
    let stint = options.program()?;
    let parent = options.logs.clone().unwrap_or_else(std::env::temp_dir);
    std::fs::create_dir_all(&parent).context("the directory for logs can't be created")?;
    let mut code = ExitCode::SUCCESS;
    for schedule in options.schedules() {
        let Schedule { seed, steps, .. } = schedule;
        let mut dir = tempfile::Builder::new().prefix(&format!("stint-chaos-{seed}-")).tempdir_in(&parent)?;
        dir.disable_cleanup(options.logs.is_some());
        if let Err(error) = schedule.run(&stint, dir.path()).await {
            dir.disable_cleanup(true);
            say(&format!("FAILED: {error:#}"));
            say(&format!("The logs and the whole history are in {}.", dir.path().display()));
            say(&format!("To repeat this schedule: make chaos ARGS='--seed {seed} --steps {steps}'"));
            code = ExitCode::FAILURE;
        }
    }
    Ok(code)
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
