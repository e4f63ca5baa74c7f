//! Appends the administrative commands that this member receives to a file, one JSON object on each line.
//!
//! Operators can send such commands without a node, so the audit log in the database can't have all of them.

use std::fs::File;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use serde::Serialize;
use serde_json::{Value, json};
use stint_idgen::allocator::{Command, PoolAction};
use tokio::sync::watch;

use crate::ports::clock::Clock;

/// How long a command waits for its line to be written. The wait is short, because the command may be meant to remove
/// this member for its hanging disk.
const WRITE_TIMEOUT: Duration = Duration::from_millis(200);

/// The maximum number of bytes that are buffered while the disk hangs.
const MAX_WAITING: usize = 1 << 20;

/// The log file of administrative commands. Buffered lines are written in one batch.
#[derive(Debug)]
pub(crate) struct AdminLog {
    file: Option<PathBuf>,
    clock: Arc<dyn Clock>,
    /// The buffered lines for the next write. `None` while no writer thread is running.
    next: Arc<Mutex<Option<Batch>>>,
}

#[derive(Debug, Default)]
struct Batch {
    lines: String,
    written: watch::Sender<Option<Result<(), String>>>,
}

impl AdminLog {
    pub(crate) fn new(file: Option<PathBuf>, clock: Arc<dyn Clock>) -> Self {
        Self { file, clock, next: Arc::default() }
    }

    /// Records a command. `outcome` is `requested` before it runs. If the file can't be written, the line is logged.
    pub(crate) async fn record(&self, command: &(impl Serialize + Sync), outcome: &str) {
        let Some(file) = &self.file else { return };
        let mut line = json!({ "at_ms": self.clock.unix_ms(), "command": command, "outcome": outcome });
        hide_keys(&mut line);
        let append = async { self.enqueue(file, &line)?.wait_for(Option::is_some).await.ok()?.clone() };
        let written = tokio::time::timeout(WRITE_TIMEOUT, append).await.ok().flatten();
        if let Err(error) = written.unwrap_or_else(|| Err("the disk is slow".to_owned())) {
            tracing::warn!(%error, file = %file.display(), %line, "this command may be missing from the audit log");
        }
    }

    /// Adds a line to the next write, unless too many are waiting.
    fn enqueue(&self, file: &Path, line: &Value) -> Option<watch::Receiver<Option<Result<(), String>>>> {
        let mut next = self.next.lock();
        if next.is_none() {
            let (file, next) = (file.to_owned(), Arc::clone(&self.next));
            tokio::task::spawn_blocking(move || write_batches(&file, &next));
        }
        let batch = Some(next.get_or_insert_default()).filter(|batch| batch.lines.len() < MAX_WAITING)?;
        batch.lines.extend([&line.to_string(), "\n"]);
        Some(batch.written.subscribe())
    }
}

/// Writes batches until the buffer is empty.
fn write_batches(file: &Path, next: &Mutex<Option<Batch>>) {
    let take = || {
        let mut next = next.lock();
        next.take_if(|batch| batch.lines.is_empty());
        next.as_mut().map(std::mem::take)
    };
    while let Some(Batch { lines, written }) = take() {
        let opened = File::options().create(true).append(true).open(file);
        let appended = opened.and_then(|mut file| file.write_all(lines.as_bytes()).and_then(|()| file.sync_data()));
        written.send_replace(Some(appended.map_err(|error| error.to_string())));
    }
}

/// Removes the secret keys of scrambled namespaces from a command's JSON.
fn hide_keys(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.remove("key");
            fields.values_mut().for_each(hide_keys);
        }
        Value::Array(items) => items.iter_mut().for_each(hide_keys),
        _ => {}
    }
}

/// Whether the command comes from an operator. Commands for the built-in namespace `links` don't count, because nodes
/// send them automatically.
pub(crate) fn is_administrative(command: &Command) -> bool {
    match command {
        Command::CreateNamespace { name, .. }
        | Command::CreateOrderedNamespace { name, .. }
        | Command::UpdateNamespace { name, .. }
        | Command::RaiseFloor { namespace: name, .. } => !name.is_links(),
        Command::CreateShapedNamespace { .. }
        | Command::Create { .. }
        | Command::Pattern { .. }
        | Command::Repair
        | Command::Recover(_)
        | Command::Pause { .. }
        | Command::Resume { .. }
        | Command::RaiseLimit { .. }
        | Command::LowerLimit { .. }
        | Command::SetRetired { .. }
        | Command::ResetTime
        | Command::Import(_)
        | Command::MoveEpoch { .. }
        | Command::Pool { action: PoolAction::Create(_) | PoolAction::Resize(_) | PoolAction::Resume, .. } => true,
        _ => false,
    }
}
