//! What operators can do with a pattern of namespaces.

use serde::{Deserialize, Serialize};

use crate::allocator::NamespaceSpec;

/// A change to a pattern. The log stores the index of the variant, so add new ones at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PatternAction {
    /// Creates the pattern. Repeating this with its original or current settings succeeds and changes nothing.
    Create {
        /// The settings of each namespace that it begins.
        spec: NamespaceSpec,
        /// Whether they are ordered.
        ordered: bool,
        /// It begins no namespace once it has this many.
        max_namespaces: u32,
    },
    /// Changes how many namespaces it may have. Existing ones stay, even if they are more.
    SetMaxNamespaces(u32),
    /// Raises the counter at which new namespaces begin.
    RaiseFloor(u64),
    /// Pauses the pattern, for one that is paused where it comes from.
    Pause,
    /// Names a counter above all that its namespaces have issued. This ends the pause of the pattern, and of those of
    /// its namespaces that have the pattern's range of IDs.
    Resume(u64),
}
