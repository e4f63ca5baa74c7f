//! SIGINT and SIGTERM. The first signal ends the load, and the run still writes its reports. A second one ends the
//! program at once.

use std::time::Duration;

use anyhow::Context;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use crate::terminal;

/// How long requests in flight are awaited after a signal. `docker stop` allows ten seconds in all.
const LAST_ANSWERS: Duration = Duration::from_secs(3);

/// Signals within this time count as one: a terminal and a wrapper script may both pass on the same Ctrl-C.
const SAME_SIGNAL: Duration = Duration::from_secs(1);

/// Whether the run was told to stop. goose's killswitch can't keep that, because each attack resets it.
#[derive(Clone, Debug, Default)]
pub struct Interruption(CancellationToken);

impl Interruption {
    pub(crate) fn has_happened(&self) -> bool {
        self.0.is_cancelled()
    }

    pub(crate) async fn happens(&self) {
        self.0.cancelled().await;
    }

    /// The result of `work`, or `None` as soon as the run is interrupted.
    pub(crate) async fn cancels<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        self.0.run_until_cancelled(work).await
    }

    /// The result of `work`, which ends by itself after an interruption. `None` if a server keeps it waiting.
    pub(crate) async fn hurries<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        let too_late = async {
            self.happens().await;
            sleep(LAST_ANSWERS).await;
        };
        tokio::select! {
            done = work => Some(done),
            () = too_late => None,
        }
    }
}

/// The signals that stop a run.
#[derive(Debug)]
pub struct Signals {
    interrupt: Signal,
    terminate: Signal,
}

impl Signals {
    /// Takes over SIGINT and SIGTERM.
    ///
    /// # Errors
    ///
    /// If the system refuses that.
    pub fn listen() -> anyhow::Result<Self> {
        // goose installs a handler with this crate unless there is one. It would exit without our reports.
        ctrlc::set_handler(|| {}).context("Ctrl-C can't be handled")?;
        Ok(Self {
            interrupt: signal(SignalKind::interrupt()).context("SIGINT can't be handled")?,
            terminate: signal(SignalKind::terminate()).context("SIGTERM can't be handled")?,
        })
    }

    /// Passes the first signal on to `interruption`, and returns at the second.
    pub async fn until_repeated(mut self, interruption: &Interruption) {
        self.next().await;
        interruption.0.cancel();
        terminal::warn("stopping, with the reports and any --clean-up; another signal in a second ends that too");
        let first = Instant::now();
        while first.elapsed() < SAME_SIGNAL {
            self.next().await;
        }
    }

    async fn next(&mut self) {
        tokio::select! {
            _ = self.interrupt.recv() => {}
            _ = self.terminate.recv() => {}
        }
    }
}
