//! What [`Command::Create`] creates. Most kinds also have an older command, which doesn't pause a new namespace that
//! can't skip the IDs lost in a restore.

use serde::{Deserialize, Serialize};

use super::{Command, PatternAction};
use crate::allocator::{NamespaceName, NamespaceSpec, Shape};
use crate::scramble::ScrambleKey;

/// A new namespace or pattern. The log stores the index of the variant, so add new ones at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Creation {
    /// A namespace of plain counters. See [`Command::CreateNamespace`] and [`Command::CreateOrderedNamespace`].
    Counter {
        /// The namespace's name.
        name: NamespaceName,
        /// The namespace's settings.
        spec: NamespaceSpec,
        /// Whether the namespace's IDs rise in the order of the requests.
        ordered: bool,
    },
    /// A namespace whose IDs begin with a date or are scrambled. See [`Command::CreateShapedNamespace`].
    Shaped {
        /// The namespace's name.
        name: NamespaceName,
        /// What the namespace's IDs look like.
        shape: Shape,
        /// The key that encrypts a scrambled namespace's counters into IDs.
        key: Option<ScrambleKey>,
        /// The maximum number of IDs to grant in total.
        quota: Option<u64>,
        /// The largest number of IDs in one grant.
        max_block: u64,
    },
    /// A pattern such as `tickets.*`, which creates matching namespaces at their first use.
    Pattern {
        /// The pattern without its `*`, such as `tickets.`.
        prefix: NamespaceName,
        /// The settings of each namespace that the pattern creates.
        spec: NamespaceSpec,
        /// Whether IDs rise in the order of the requests, in each namespace that the pattern creates.
        ordered: bool,
        /// The pattern creates no more namespaces once it has this many.
        max_namespaces: u32,
    },
    /// An ordered namespace that never skips IDs. A restore pauses it instead.
    CompactCounter {
        /// The namespace's name.
        name: NamespaceName,
        /// The namespace's settings.
        spec: NamespaceSpec,
    },
    /// A pattern such as `tickets.*` that creates compact namespaces, which never skip IDs.
    CompactPattern {
        /// The pattern without its `*`, such as `tickets.`.
        prefix: NamespaceName,
        /// The settings of each namespace that the pattern creates.
        spec: NamespaceSpec,
        /// The pattern creates no more namespaces once it has this many.
        max_namespaces: u32,
    },
}

impl Creation {
    /// The command that a node sends for this creation: [`Command::Create`] if `never_existed`, otherwise the oldest
    /// equivalent command, so that older allocators can read it.
    pub fn request(self, never_existed: bool) -> Command {
        if never_existed { Command::Create { creation: self, never_existed } } else { self.into() }
    }
}

impl From<Creation> for Command {
    /// Converts the creation to the oldest command that supports it.
    fn from(creation: Creation) -> Self {
        match creation {
            Creation::CompactCounter { .. } | Creation::CompactPattern { .. } => {
                Self::Create { creation, never_existed: false }
            }
            Creation::Counter { name, spec, ordered: false } => Self::CreateNamespace { name, spec },
            Creation::Counter { name, spec, ordered: true } => Self::CreateOrderedNamespace { name, spec },
            Creation::Shaped { name, shape, key, quota, max_block } => {
                Self::CreateShapedNamespace { name, shape, key, quota, max_block }
            }
            Creation::Pattern { prefix, spec, ordered, max_namespaces } => {
                Self::Pattern { prefix, action: PatternAction::Create { spec, ordered, max_namespaces } }
            }
        }
    }
}

impl Command {
    /// The namespace or pattern that an operator creates with this command, and the flag `never_existed`. `None` for
    /// other commands.
    pub fn creation(&self) -> Option<(Creation, bool)> {
        let creation = match *self {
            Self::Create { ref creation, never_existed } => return Some((creation.clone(), never_existed)),
            Self::CreateNamespace { ref name, spec } if !name.is_links() => {
                Creation::Counter { name: name.clone(), spec, ordered: false }
            }
            Self::CreateOrderedNamespace { ref name, spec } => {
                Creation::Counter { name: name.clone(), spec, ordered: true }
            }
            Self::CreateShapedNamespace { ref name, ref shape, key, quota, max_block } => {
                Creation::Shaped { name: name.clone(), shape: shape.clone(), key, quota, max_block }
            }
            Self::Pattern { ref prefix, action: PatternAction::Create { spec, ordered, max_namespaces } } => {
                Creation::Pattern { prefix: prefix.clone(), spec, ordered, max_namespaces }
            }
            _ => return None,
        };
        Some((creation, false))
    }
}
