//! Commands for a pattern such as `tickets.*`, which creates matching namespaces at their first use.

use serde::{Deserialize, Serialize};

use crate::allocator::NamespaceSpec;

/// A change to a pattern. The log stores the index of the variant, so add new ones at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PatternAction {
    /// Creates the pattern. Repeating this with its original or current settings succeeds and changes nothing.
    Create {
        /// The settings of each namespace that the pattern creates.
        spec: NamespaceSpec,
        /// Whether IDs rise in the order of the requests, in each namespace that the pattern creates.
        ordered: bool,
        /// The pattern creates no more namespaces once it has this many.
        max_namespaces: u32,
    },
    /// Changes the pattern's maximum number of namespaces. Existing namespaces stay, even above the new maximum.
    SetMaxNamespaces(u32),
    /// Raises the counter at which new namespaces begin.
    RaiseFloor(u64),
    /// Makes the namespaces that the pattern creates start paused. Used to copy a paused pattern from another group.
    Pause,
    /// Ends the pattern's pause. New namespaces start at this counter, which must be above all counters that matching
    /// namespaces have issued. Also resumes the matching namespaces that have the same range of IDs as the pattern.
    Resume(u64),
}
