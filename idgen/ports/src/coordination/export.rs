//! The export of a group, and what the exporting member says about it.

use serde::{Deserialize, Serialize};
use stint_idgen::allocator::{Command, Doubts, Export};

/// The export of a group: everything that a new group needs to replace it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct GroupExport {
    /// The identity of the exported group.
    pub cluster_id: String,
    /// The addresses of the exported group's members.
    pub members: Vec<String>,
    /// The exported group's settings, and the next free counter of each namespace.
    pub state: Export,
    /// An import needs none of this, so it isn't encoded with the export.
    #[serde(skip)]
    pub notes: ExportNotes,
}

/// What the exporting member says about an export.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ExportNotes {
    /// What the member has paused or left out, because it doesn't know whether a change was confirmed.
    pub doubts: Doubts,
    /// The index of the last log entry that the export contains.
    pub applied_index: Option<u64>,
}

impl GroupExport {
    #[doc(hidden)]
    pub fn new(cluster_id: String, members: Vec<String>, state: Export) -> Self {
        Self { cluster_id, members, state, notes: ExportNotes::default() }
    }

    /// Like [`Export::import_commands`], but the new group also learns which group it continues.
    pub fn import_commands(&self) -> Vec<Command> {
        let mut commands = self.state.import_commands();
        if let Ok(cluster_id) = u128::from_str_radix(&self.cluster_id, 16) {
            commands.insert(1, Command::ImportFrom { cluster_id });
        }
        commands
    }
}
