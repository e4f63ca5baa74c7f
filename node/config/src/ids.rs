//! Section `ids`: the source of link keys and IDs.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use stint_idgen::allocator::NamespaceName;

use super::text;
use super::value::{BadValue, Span};

/// Section `ids`.
#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct IdsConfig {
    /// The preferred source.
    #[serde(with = "text::one")]
    pub source: IdSourceKind,
    /// The sources to use, in this order, while the preferred one is unavailable.
    #[serde(with = "text::list")]
    pub fallback: Vec<IdSourceKind>,
    /// How long the reserved IDs should last.
    #[serde(with = "text::one")]
    pub headroom: Span,
    /// The minimum number of IDs to reserve at once.
    pub min_block: u64,
    /// The maximum number of IDs to reserve at once.
    pub max_block: u64,
    /// Whether the node only issues IDs. It then has no links and no database.
    pub only: bool,
    /// The namespaces of which the node reserves IDs when it starts.
    #[serde(with = "text::list")]
    pub warm: Vec<NamespaceName>,
}

impl IdsConfig {
    /// All sources, the preferred one first.
    pub fn sources(&self) -> impl Iterator<Item = IdSourceKind> {
        std::iter::once(self.source).chain(self.fallback.iter().copied())
    }
}

/// A source of link keys and IDs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum IdSourceKind {
    /// Blocks from the allocators.
    Raft,
    /// Blocks of IDs from a counter in Redis. Postgres confirms each block, in case Redis has lost data.
    Redis,
    /// Blocks from Postgres.
    Postgres,
    /// Snowflake IDs.
    Snowflake,
}

impl FromStr for IdSourceKind {
    type Err = BadValue;

    fn from_str(text: &str) -> Result<Self, BadValue> {
        match text {
            "raft" => Ok(Self::Raft),
            "redis" => Ok(Self::Redis),
            "postgres" => Ok(Self::Postgres),
            "snowflake" => Ok(Self::Snowflake),
            other => Err(BadValue::expected(other, "one of raft, redis, postgres and snowflake")),
        }
    }
}

impl fmt::Display for IdSourceKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Raft => "raft",
            Self::Redis => "redis",
            Self::Postgres => "postgres",
            Self::Snowflake => "snowflake",
        })
    }
}
