//! The settings that a command overwrites. Other values only rise, so their commands can arrive in any order.

use serde::{Deserialize, Serialize};

use super::{Command, NamespaceName, NamespaceSpec, PatternAction, PoolAction, State};
use crate::snowflake::WorkerRange;

/// The value of a setting. Nodes send the index of the variant, so add new ones at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Setting {
    /// What [`Command::UpdateNamespace`] writes.
    Namespace {
        /// The namespace.
        name: NamespaceName,
        /// The maximum number of IDs to grant in total. `None` means no quota.
        quota: Option<u64>,
        /// The largest number of IDs in one grant.
        max_block: u64,
    },
    /// What [`PatternAction::SetMaxNamespaces`] writes.
    Pattern {
        /// The pattern without its `*`.
        prefix: NamespaceName,
        /// The pattern creates no more namespaces once it has this many.
        max_namespaces: u32,
    },
    /// What [`PoolAction::Resize`] writes.
    Pool {
        /// The pool.
        name: NamespaceName,
        /// The pool's worker IDs.
        workers: WorkerRange,
    },
    /// What [`Command::LowerLimit`] writes. [`Command::RaiseLimit`] counts as a write too.
    Limit {
        /// The namespace.
        name: NamespaceName,
        /// One past the namespace's last ID.
        limit: u64,
    },
    /// What [`Command::SetRetired`] writes.
    Retirement {
        /// The namespace.
        name: NamespaceName,
        /// Whether the namespace is retired.
        retired: bool,
    },
}

impl Setting {
    /// The part of a namespace's settings that can be overwritten.
    pub fn of_namespace(name: &NamespaceName, spec: &NamespaceSpec) -> Self {
        Self::Namespace { name: name.clone(), quota: spec.quota, max_block: spec.max_block }
    }

    /// The value that `command` writes, if it overwrites a setting.
    pub fn written_by(command: &Command) -> Option<Self> {
        Some(match *command {
            Command::UpdateNamespace { ref name, quota, max_block } => {
                Self::Namespace { name: name.clone(), quota, max_block }
            }
            Command::Pattern { ref prefix, action: PatternAction::SetMaxNamespaces(max_namespaces) } => {
                Self::Pattern { prefix: prefix.clone(), max_namespaces }
            }
            Command::Pool { ref name, action: PoolAction::Resize(workers) } => {
                Self::Pool { name: name.clone(), workers }
            }
            Command::LowerLimit { ref namespace, limit } | Command::RaiseLimit { ref namespace, limit } => {
                Self::Limit { name: namespace.clone(), limit }
            }
            Command::SetRetired { ref namespace, retired } => Self::Retirement { name: namespace.clone(), retired },
            _ => return None,
        })
    }

    /// The name of the namespace or the pool, or the prefix of the pattern.
    pub const fn name(&self) -> &NamespaceName {
        let (Self::Namespace { name, .. }
        | Self::Pattern { prefix: name, .. }
        | Self::Pool { name, .. }
        | Self::Limit { name, .. }
        | Self::Retirement { name, .. }) = self;
        name
    }

    /// The value that this setting has in `state`. `None` if there is no such namespace, pattern or pool.
    pub fn value_in(&self, state: &State) -> Option<Self> {
        Some(match self {
            Self::Namespace { name, .. } => Self::of_namespace(name, &state.namespace(name)?.spec),
            Self::Pattern { prefix, .. } => {
                let pattern = state.pattern_of(prefix).filter(|pattern| pattern.prefix == *prefix)?;
                Self::Pattern { prefix: pattern.prefix, max_namespaces: pattern.max_namespaces }
            }
            Self::Pool { name, .. } => {
                let (name, workers, _) = state.all_pools().find(|(pool, ..)| pool == name)?;
                Self::Pool { name, workers }
            }
            Self::Limit { name, .. } => Self::Limit { name: name.clone(), limit: state.namespace(name)?.spec.limit },
            Self::Retirement { name, .. } => {
                Self::Retirement { name: state.namespace(name)?.name.clone(), retired: state.is_retired(name) }
            }
        })
    }
}

impl From<Setting> for Command {
    fn from(setting: Setting) -> Self {
        match setting {
            Setting::Namespace { name, quota, max_block } => Self::UpdateNamespace { name, quota, max_block },
            Setting::Pattern { prefix, max_namespaces } => {
                Self::Pattern { prefix, action: PatternAction::SetMaxNamespaces(max_namespaces) }
            }
            Setting::Pool { name, workers } => Self::Pool { name, action: PoolAction::Resize(workers) },
            Setting::Limit { name, limit } => Self::LowerLimit { namespace: name, limit },
            Setting::Retirement { name, retired } => Self::SetRetired { namespace: name, retired },
        }
    }
}
