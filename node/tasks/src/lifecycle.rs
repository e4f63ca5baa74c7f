//! Starting and stopping: background tasks, signals and readiness.
//!
//! A node stops in this order: it reports that it isn't ready, waits until proxies have noticed (the drain delay),
//! stops accepting connections, finishes its requests, finishes its background tasks, and closes its stores. A second
//! signal, or the deadline, ends it immediately.

#[cfg(test)]
mod tests;

use std::future::Future;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::FutureExt;
use stint_model::ports::spawn::{BoxTask, Spawn};
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// The background tasks of one node.
#[derive(Clone, Debug, Default)]
pub struct Tasks {
    tracker: TaskTracker,
    stop: CancellationToken,
    failed: CancellationToken,
}

impl Tasks {
    /// Resolves when a task ended unexpectedly, so that the node can't continue.
    pub async fn failed(&self) {
        self.failed.cancelled().await;
    }

    /// Asks all tasks to finish, and waits for them. Returns false if they took longer than `deadline`.
    pub async fn finish(&self, deadline: Duration) -> bool {
        self.stop.cancel();
        self.tracker.close();
        let in_time = tokio::time::timeout(deadline, self.tracker.wait()).await.is_ok();
        if !in_time {
            tracing::error!("work is cut off, because it has taken longer than http.shutdown_deadline");
        }
        in_time
    }

    /// Starts `task`, as [`Spawn::spawn`] does.
    pub fn start(&self, name: &'static str, task: impl Future<Output = ()> + Send + 'static) {
        self.spawn(name, Box::pin(task));
    }

    /// Starts a task that never ends by itself. It is dropped when the tasks are asked to finish.
    pub fn start_endless(&self, name: &'static str, task: impl Future<Output = ()> + Send + 'static) {
        let stop = self.stop.clone();
        self.start(name, async move {
            tokio::select! {
                () = task => {}
                () = stop.cancelled() => {}
            }
        });
    }
}

impl Spawn for Tasks {
    #[expect(clippy::disallowed_methods, reason = "the one place that spawns")]
    fn spawn_until(&self, name: &'static str, stop: CancellationToken, task: BoxTask) {
        let tasks = self.clone();
        tokio::spawn(self.tracker.track_future(async move {
            let ended = AssertUnwindSafe(task).catch_unwind().await;
            if ended.is_err() || !stop.is_cancelled() {
                tracing::error!(
                    task = name,
                    panicked = ended.is_err(),
                    "a background task ended unexpectedly; stopping the node"
                );
                tasks.failed.cancel();
            }
        }));
    }

    fn stopping(&self) -> CancellationToken {
        self.stop.clone()
    }
}

/// Whether the node takes new requests. Shared by the admin port and the code that stops the node.
#[derive(Clone, Debug, Default)]
pub struct Readiness {
    stopping: Arc<AtomicBool>,
}

impl Readiness {
    /// From now on, `/readyz` fails.
    pub fn begin_stopping(&self) {
        self.stopping.store(true, Ordering::Release);
    }

    /// Whether the node is stopping.
    pub fn is_stopping(&self) -> bool {
        self.stopping.load(Ordering::Acquire)
    }
}

/// Raises this process's limit of open files as far as allowed. Returns the limit.
pub fn raise_open_file_limit() -> usize {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

    let limit = getrlimit(Resource::Nofile);
    // macOS reports no maximum, but can refuse more than its `OPEN_MAX`.
    let wanted = [limit.maximum, limit.current.map(|files| files.max(10_240))];
    let is_granted = |&current: &Option<u64>| setrlimit(Resource::Nofile, Rlimit { current, ..limit }).is_ok();
    let current = wanted.into_iter().find(is_granted).unwrap_or(limit.current);
    // `None` means that there is no limit.
    current.map_or(usize::MAX, |files| usize::try_from(files).unwrap_or(usize::MAX))
}

/// The signals that stop the process: SIGTERM, SIGINT, and in a terminal SIGHUP.
#[derive(Debug)]
pub struct Signals {
    terminate: Signal,
    interrupt: Signal,
    hangup: Signal,
    has_terminal: bool,
}

impl Signals {
    /// Installs the signal handlers. With a terminal, SIGHUP means that the terminal was closed, and stops the process.
    /// Otherwise, SIGHUP only logs that reloading isn't supported.
    ///
    /// # Errors
    /// When the operating system refuses.
    pub fn take(has_terminal: bool) -> std::io::Result<Self> {
        Ok(Self {
            terminate: signal(SignalKind::terminate())?,
            interrupt: signal(SignalKind::interrupt())?,
            hangup: signal(SignalKind::hangup())?,
            has_terminal,
        })
    }

    /// Waits for a signal that stops the process.
    pub async fn next(&mut self) {
        loop {
            tokio::select! {
                _ = self.terminate.recv() => return,
                _ = self.interrupt.recv() => return,
                _ = self.hangup.recv() => {}
            }
            if self.has_terminal {
                return;
            }
            tracing::warn!(
                "SIGHUP is ignored: restart the process to apply new settings; renewed certificates load by themselves"
            );
        }
    }
}
