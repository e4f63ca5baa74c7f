//! What operators can do with a pattern of namespaces.

use serde::{Deserialize, Serialize};

use crate::allocator::NamespaceSpec;

/// A change to a pattern. The log stores the index of the variant, so add new ones at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PatternAction {
    /// Creates the pattern. Repeating this with its original or current settings succeeds and changes nothing.
    Create {
        /// The settings of each namespace that the pattern creates.
        spec: NamespaceSpec,
        /// Whether the pattern's namespaces are ordered: their IDs rise in the order of the requests.
        ordered: bool,
        /// The pattern creates no more namespaces once it has this many.
        max_namespaces: u32,
    },
    /// Changes the pattern's maximum number of namespaces. Existing namespaces stay, even above the new maximum.
    SetMaxNamespaces(u32),
    /// Raises the counter at which new namespaces begin.
    RaiseFloor(u64),
    /// Pauses the pattern, to carry over its pause when it is copied from another group.
    Pause,
    /// Resumes the pattern at this floor, which must be above all counters that its namespaces have issued. Also
    /// resumes its namespaces that have the same range of IDs as the pattern.
    Resume(u64),
}
