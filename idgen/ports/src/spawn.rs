//! Starts background tasks. It is a parameter, so that every task is named, tracked and stopped.

use std::future::Future;
use std::pin::Pin;

use tokio_util::sync::CancellationToken;

/// A background task.
pub type BoxTask = Pin<Box<dyn Future<Output = ()> + Send>>;

/// Starts background tasks.
pub trait Spawn: Send + Sync + std::fmt::Debug + 'static {
    /// Starts `task`. It must end soon after [`Spawn::stopping`] is cancelled. If it ends earlier, the process stops.
    fn spawn(&self, name: &'static str, task: BoxTask) {
        self.spawn_until(name, self.stopping(), task);
    }

    /// Like [`Spawn::spawn`], for a task that may end once `stop` is cancelled, a child of [`Spawn::stopping`].
    fn spawn_until(&self, name: &'static str, stop: CancellationToken, task: BoxTask);

    /// This token is cancelled when background tasks must end.
    fn stopping(&self) -> CancellationToken;
}
