//! Appends the administrative commands that this member receives to a file, one JSON object on each line.
//!
//! Operators can send such commands without a node, so the audit log in the database can't have all of them.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use serde::Serialize;
use serde_json::{Value, json};
use stint_idgen::allocator::{Command, PoolAction};
use tokio::io::AsyncWriteExt as _;

use crate::ports::clock::Clock;

/// How long a command waits for the disk. It may be the command that removes a member whose disk hangs.
const WRITE_TIMEOUT: Duration = Duration::from_millis(200);

/// The file.
#[derive(Debug)]
pub(crate) struct AdminLog {
    pub(crate) file: Option<PathBuf>,
    pub(crate) clock: Arc<dyn Clock>,
}

impl AdminLog {
    /// Records a command. `outcome` is `requested` before it runs. If the file can't be written, the line is logged.
    pub(crate) async fn record(&self, command: &(impl Serialize + Sync), outcome: &str) {
        let Some(file) = &self.file else { return };
        let mut line = json!({ "at_ms": self.clock.unix_ms(), "command": command, "outcome": outcome });
        hide_keys(&mut line);
        let append = async {
            let mut file = tokio::fs::File::options().create(true).append(true).open(file).await?;
            file.write_all(format!("{line}\n").as_bytes()).await?;
            file.flush().await?;
            file.sync_data().await
        };
        if let Err(error) = tokio::time::timeout(WRITE_TIMEOUT, append).await.unwrap_or_else(|late| Err(late.into())) {
            tracing::warn!(%error, file = %file.display(), %line, "this command may be missing from the audit log");
        }
    }
}

/// Removes the secrets of scrambled namespaces, which commands to create and import them have.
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

/// Whether the command comes from an operator. Nodes send those for `links` by themselves.
pub(crate) fn is_administrative(command: &Command) -> bool {
    match command {
        Command::CreateNamespace { name, .. }
        | Command::CreateOrderedNamespace { name, .. }
        | Command::UpdateNamespace { name, .. }
        | Command::RaiseFloor { namespace: name, .. } => !name.is_links(),
        Command::CreateShapedNamespace { .. }
        | Command::Pattern { .. }
        | Command::Repair
        | Command::Pause { .. }
        | Command::Resume { .. }
        | Command::RaiseLimit { .. }
        | Command::ResetTime
        | Command::Import(_)
        | Command::MoveEpoch { .. }
        | Command::Pool { action: PoolAction::Create(_) | PoolAction::Resize(_), .. } => true,
        _ => false,
    }
}
