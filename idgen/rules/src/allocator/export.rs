//! What a new group needs to continue where another one stopped, and the commands that import it.
//!
//! Operators keep exports in files, so every later version must read these fields.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{Command, NamespaceName, NamespaceSpec, NamespaceTotals};
use crate::snowflake::{Epochs, WorkerRange};

/// How many namespaces one command imports. Each has up to 250 bytes, and a command may have 16 KiB.
const NAMESPACES_PER_COMMAND: usize = 50;

/// The settings and floors of a group at one moment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Export {
    pub(super) group: ExportedGroup,
    pub(super) namespaces: Vec<ExportedNamespace>,
    pub(super) pools: Vec<ExportedPool>,
}

/// What belongs to no namespace or pool.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ExportedGroup {
    /// The export has all grants before this Unix millisecond.
    pub(super) time_ms: u64,
    pub(super) timeline: u64,
    pub(super) epochs: Epochs,
    /// What restores and repairs have skipped, for namespaces that are created later.
    pub(super) skipped: u64,
    pub(super) repaired: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ExportedNamespace {
    pub(super) name: NamespaceName,
    pub(super) spec: NamespaceSpec,
    /// A deployment script may create the namespace again with these settings.
    pub(super) created_with: NamespaceSpec,
    pub(super) ordered: bool,
    pub(super) paused: bool,
    pub(super) floor: u64,
    pub(super) totals: NamespaceTotals,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ExportedPool {
    pub(super) name: NamespaceName,
    pub(super) workers: WorkerRange,
    /// For each worker ID whose last window hasn't ended, the end in Unix milliseconds.
    pub(super) blocked_until_ms: BTreeMap<u16, u64>,
}

/// A part of an export that fits into one command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportStep {
    /// The time of the export, which tells it from other ones.
    pub(super) time_ms: u64,
    pub(super) part: Part,
}

/// The log stores the index of the variant, so add new ones at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Part {
    Begin(ExportedGroup),
    Namespaces(Vec<ExportedNamespace>),
    Pool(ExportedPool),
    End,
}

impl Export {
    /// The export has all grants before this Unix millisecond.
    pub const fn time_ms(&self) -> u64 {
        self.group.time_ms
    }

    /// The commands that import it, in order. After an interruption, send all of them again.
    pub fn import_commands(&self) -> Vec<Command> {
        let mut parts = vec![Part::Begin(self.group.clone())];
        parts.extend(self.namespaces.chunks(NAMESPACES_PER_COMMAND).map(|some| Part::Namespaces(some.to_vec())));
        parts.extend(self.pools.iter().cloned().map(Part::Pool));
        parts.push(Part::End);
        parts.into_iter().map(|part| Command::Import(ImportStep { time_ms: self.time_ms(), part })).collect()
    }
}
