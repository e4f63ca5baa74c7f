//! One schedule: callers of every kind draw IDs from real processes, while an operator does at random whatever the
//! manual allows, and breaks things. One checker reads all that happens.
//!
//! A schedule uses only documented commands and ports, on loopback. Its seed decides the setup and the operator's
//! steps. It doesn't decide the timing of the processes, so a failure may need several runs to show again.

mod callers;
mod catalog;
mod checker;
mod commands;
mod history;
mod machines;
mod operator;

use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use fastrand::Rng;
use tokio::time::timeout;

use self::callers::Callers;
use self::history::History;
use self::machines::{Machines, Setup};
use self::operator::Operator;
use crate::say;

/// The time limit for each of the operator's steps, on average, and for the check at the end.
const STEP_TIMEOUT: Duration = Duration::from_mins(1);
const END_TIMEOUT: Duration = Duration::from_mins(4);

/// What to run.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Schedule {
    pub(crate) seed: u64,
    pub(crate) steps: u32,
    /// Whether only the checker's rules count. A busy machine can make the operator wait in vain, but can't break them.
    pub(crate) is_only_for_safety: bool,
}

impl Schedule {
    /// Runs the schedule, with all data and logs in `dir`.
    pub(crate) async fn run(self, stint: &Path, dir: &Path) -> anyhow::Result<()> {
        let mut random = Rng::with_seed(self.seed);
        let setup = Setup::of(self.seed, &mut random);
        say(&format!("seed {}: {setup}", self.seed));
        let history = History::new(&dir.join("history.log"))?;
        let machines = Machines::new(setup, stint, dir, history.clone()).await?;
        let callers = Callers::new(machines.servers(), history.clone());
        let mut operator = Operator::new(machines, callers.clone(), history.clone(), random.fork());
        operator.set_up().await.context("the setup failed")?;

        let mut traffic = callers.start(&mut random);
        let working = async {
            operator.take_steps(self.steps).await?;
            if !self.is_only_for_safety {
                operator.check_that_everything_works().await?;
            }
            anyhow::Ok(())
        };
        let worked = tokio::select! {
            worked = timeout(STEP_TIMEOUT * self.steps + END_TIMEOUT, working) => worked.context("the time is up").flatten(),
            () = history.violated() => Ok(()),
            Some(ended) = traffic.join_next() => return ended?.context("a caller has failed"),
        };
        traffic.shutdown().await;
        operator.machines.note_exits();

        if let Some(violation) = history.violation() {
            anyhow::bail!("{violation}");
        }
        match worked {
            Ok(()) => say(&format!("seed {}: passed, {}", self.seed, history.summary())),
            Err(error) if self.is_only_for_safety => say(&format!("no rule is broken, but the run ended: {error:#}")),
            Err(error) => anyhow::bail!("{error:#}\nthe last events:\n{}", history.last_steps()),
        }
        Ok(())
    }
}
