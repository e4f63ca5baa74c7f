//! What a new group needs to continue where another one stopped, and the commands that import it.
//!
//! Operators keep exports in files, so every later version must read these fields.

use std::collections::BTreeMap;
use std::fmt;

use serde::de::{SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};

use super::{Command, NamespaceName, NamespaceSpec, NamespaceTotals, Shape};
use crate::scramble::ScrambleKey;
use crate::snowflake::{Epochs, WorkerRange};

/// How many namespaces one command imports. Each has up to 250 bytes, and a command may have 16 KiB.
const NAMESPACES_PER_COMMAND: usize = 50;
/// How many [`More`] items one command imports. Each has up to 350 bytes, and a command may have 16 KiB.
const MORE_PER_COMMAND: usize = 40;

/// A group's settings, and the next free counter of each namespace, at one moment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Export {
    pub(super) group: ExportedGroup,
    pub(super) namespaces: Vec<ExportedNamespace>,
    pub(super) pools: Vec<ExportedPool>,
    /// The newer kinds of namespaces, and patterns such as `tickets.*`. Omitted if empty, because the checksums of
    /// stored exports were computed without it.
    #[serde(default, skip_serializing_if = "Vec::is_empty", deserialize_with = "unless_left_out")]
    pub(super) more: Vec<More>,
}

/// A kind of namespace, or a pattern, that exports of older versions don't have. The log stores the index of the
/// variant, so add new ones at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum More {
    /// A namespace whose IDs begin with a date or are scrambled. That format (`shape`) is imported in the same step, so
    /// that the namespace never grants plain counters.
    Shaped { namespace: ExportedNamespace, shape: Shape, key: Option<ScrambleKey>, needs_floor: bool },
    /// A pattern such as `tickets.*`. `template` has the settings for new namespaces, under the name `tickets.`.
    /// Patterns come after all namespaces.
    Pattern { template: ExportedNamespace, max_namespaces: u32, first_max: u32 },
    /// A compact namespace: it is ordered, and never skips IDs.
    Compact { namespace: ExportedNamespace },
    /// A pattern such as `tickets.*` that creates compact namespaces, which never skip IDs.
    CompactPattern { template: ExportedNamespace, max_namespaces: u32, first_max: u32 },
    /// Says that a namespace is retired. These come last, and are imported as [`Part::Retired`].
    Retired { name: NamespaceName },
}

/// Deserializes the optional last field `more`. Binary formats have no field names, so there an error before the start
/// of the list means that the field was omitted.
fn unless_left_out<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<More>, D::Error> {
    struct List<'a> {
        has_begun: &'a mut bool,
    }

    impl<'de> Visitor<'de> for List<'_> {
        type Value = Vec<More>;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("a list")
        }

        fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Vec<More>, A::Error> {
            *self.has_begun = true;
            std::iter::from_fn(|| items.next_element().transpose()).collect()
        }
    }

    let (is_binary, mut has_begun) = (!deserializer.is_human_readable(), false);
    let list = deserializer.deserialize_seq(List { has_begun: &mut has_begun });
    if is_binary && !has_begun { Ok(Vec::new()) } else { list }
}

/// The group-wide part of an export: everything that belongs to no namespace or pool.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ExportedGroup {
    /// The export has all grants before this Unix millisecond.
    pub(super) time_ms: u64,
    pub(super) timeline: u64,
    pub(super) epochs: Epochs,
    /// How many IDs restores (`skipped`) and repairs (`repaired`) have skipped. New namespaces skip as many.
    pub(super) skipped: u64,
    pub(super) repaired: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ExportedNamespace {
    pub(super) name: NamespaceName,
    pub(super) spec: NamespaceSpec,
    /// The namespace's original settings. A deployment script may repeat the creation with them.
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
    /// For each worker ID whose last lease hasn't expired, the end in Unix milliseconds.
    pub(super) blocked_until_ms: BTreeMap<u16, u64>,
}

/// A part of an export that fits into one command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportStep {
    /// The time of the export, in Unix milliseconds. It identifies the export that this step belongs to.
    pub(super) time_ms: u64,
    pub(super) part: Part,
}

/// The content of one import step. The log stores the index of the variant, so add new ones at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Part {
    Begin(ExportedGroup),
    Namespaces(Vec<ExportedNamespace>),
    Pool(ExportedPool),
    End,
    More(Vec<More>),
    /// Like [`Part::More`], but includes compact (never skipping) namespaces, which need a newer log format.
    WithCompact(Vec<More>),
    /// The names of retired namespaces. They arrive before the namespaces, which can grant IDs as soon as they exist.
    Retired(Vec<NamespaceName>),
}

impl Part {
    fn of(more: &[More]) -> Self {
        if more.iter().any(More::is_compact) { Self::WithCompact(more.to_vec()) } else { Self::More(more.to_vec()) }
    }

    pub(super) fn namespaces(&self) -> Vec<&ExportedNamespace> {
        match self {
            Self::Namespaces(namespaces) => namespaces.iter().collect(),
            Self::More(more) | Self::WithCompact(more) => more.iter().filter_map(More::namespace).collect(),
            Self::Begin(_) | Self::Retired(_) | Self::Pool(_) | Self::End => Vec::new(),
        }
    }
}

impl More {
    const fn is_compact(&self) -> bool {
        matches!(self, Self::Compact { .. } | Self::CompactPattern { .. })
    }

    const fn namespace(&self) -> Option<&ExportedNamespace> {
        match self {
            Self::Shaped { namespace, .. } | Self::Compact { namespace } => Some(namespace),
            Self::Pattern { .. } | Self::CompactPattern { .. } | Self::Retired { .. } => None,
        }
    }
}

impl Export {
    /// The export has all grants before this Unix millisecond.
    pub const fn time_ms(&self) -> u64 {
        self.group.time_ms
    }

    /// The next free counter of each namespace, and of each pattern under a name such as `tickets.*`.
    pub fn floors(&self) -> BTreeMap<String, u64> {
        let namespaces = self.all_namespaces().map(|namespace| (namespace.name.to_string(), namespace.floor));
        let patterns = self.more.iter().filter_map(|more| match more {
            More::Pattern { template, .. } | More::CompactPattern { template, .. } => {
                Some((format!("{}*", template.name), template.floor))
            }
            More::Shaped { .. } | More::Compact { .. } | More::Retired { .. } => None,
        });
        namespaces.chain(patterns).collect()
    }

    /// The [`State::generation`](super::State::generation) of the exported group.
    pub const fn generation(&self) -> u64 {
        self.group.skipped.saturating_add(self.group.repaired)
    }

    /// A namespace or pattern of which `other` knows more: it is missing here, or has granted fewer IDs.
    pub fn lacks_from(&self, other: &Self) -> Option<String> {
        let floors = self.floors();
        let granted: BTreeMap<_, _> = self.all_namespaces().map(|it| (&it.name, it.totals.granted)).collect();
        // A restart raises floors without granting anything, and can hide a rollback.
        let has_granted_less = other.all_namespaces().find(|it| granted.get(&it.name) < Some(&it.totals.granted));
        let is_lower = || other.floors().into_iter().find(|(name, floor)| floors.get(name) < Some(floor));
        has_granted_less.map(|it| it.name.to_string()).or_else(|| is_lower().map(|(name, _)| name))
    }

    fn all_namespaces(&self) -> impl Iterator<Item = &ExportedNamespace> {
        self.namespaces.iter().chain(self.more.iter().filter_map(More::namespace))
    }

    /// The names of the retired namespaces.
    pub fn retired(&self) -> Vec<NamespaceName> {
        let names =
            self.more.iter().filter_map(|more| if let More::Retired { name } = more { Some(name) } else { None });
        names.cloned().collect()
    }

    /// The commands that import this export, in order. After an interruption, send all of them again.
    pub fn import_commands(&self) -> Vec<Command> {
        let mut parts = vec![Part::Begin(self.group.clone())];
        parts.extend(self.retired().chunks(NAMESPACES_PER_COMMAND).map(|names| Part::Retired(names.to_vec())));
        parts.extend(self.namespaces.chunks(NAMESPACES_PER_COMMAND).map(|some| Part::Namespaces(some.to_vec())));
        let more: Vec<_> = self.more.iter().filter(|more| !matches!(more, More::Retired { .. })).cloned().collect();
        parts.extend(more.chunks(MORE_PER_COMMAND).map(Part::of));
        parts.extend(self.pools.iter().cloned().map(Part::Pool));
        parts.push(Part::End);
        parts.into_iter().map(|part| Command::Import(ImportStep { time_ms: self.time_ms(), part })).collect()
    }
}
