//! The namespaces and patterns that the operator wants to have, with random settings.

use fastrand::Rng;

/// A compact namespace whose settings never change. Each recovery pauses it, and each of its IDs has a log entry.
pub(super) const SENTINEL: &str = "sentinel";
/// The pool from which services lease worker IDs.
pub(super) const SERVICE_POOL: &str = "services";
pub(super) const SNOWFLAKE: &str = "snowflake";
/// Stands for the codes of new links.
pub(super) const LINKS: &str = "links";
/// How many namespaces of each pattern callers use.
pub(super) const TENANTS: usize = 4;

const INT53_MAX: u64 = (1 << 53) - 1;
const INT_COLUMN_MAX: u64 = (1 << 31) - 1;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Normal,
    Ordered,
    Compact,
    Periodic,
    Scrambled,
}

/// What all IDs of a namespace must satisfy.
#[derive(Clone, Copy, Debug)]
pub(super) struct Form {
    pub(super) is_ordered: bool,
    pub(super) stride: u64,
    pub(super) remainder: u64,
    pub(super) max: u64,
}

/// A namespace, or a pattern if its name ends in a dot.
#[derive(Clone, Debug)]
pub(super) struct Definition {
    pub(super) name: String,
    pub(super) kind: Kind,
    /// Always a multiple of the stride, so that `--offset` and `--remainder` mean the same.
    pub(super) start: u64,
    pub(super) stride: u64,
    pub(super) remainder: u64,
    pub(super) max: Option<u64>,
    pub(super) is_int53: bool,
    pub(super) quota: Option<u64>,
    pub(super) max_block: Option<u64>,
}

impl Default for Form {
    fn default() -> Self {
        Self { is_ordered: false, stride: 1, remainder: 0, max: u64::MAX }
    }
}

impl Kind {
    pub(super) const ALL: [Self; 5] = [Self::Normal, Self::Ordered, Self::Compact, Self::Periodic, Self::Scrambled];
    /// The kinds that have a start, a stride and a `max`, and that a pattern can have.
    pub(super) const COUNTERS: [Self; 3] = [Self::Normal, Self::Ordered, Self::Compact];

    pub(super) const fn is_counter(self) -> bool {
        matches!(self, Self::Normal | Self::Ordered | Self::Compact)
    }

    pub(super) const fn is_ordered(self) -> bool {
        matches!(self, Self::Ordered | Self::Compact | Self::Periodic)
    }
}

impl Definition {
    pub(super) fn sentinel() -> Self {
        Self::plain(SENTINEL.to_owned(), Kind::Compact)
    }

    /// A namespace with random settings. `number` makes its name unique.
    pub(super) fn namespace(kind: Kind, number: usize, random: &mut Rng) -> Self {
        let mut definition = Self::random(format!("{kind:?}-{number}").to_lowercase(), kind, random);
        if kind.is_counter() && random.u8(..5) == 0 {
            definition.is_int53 = false;
            definition.max = Some(definition.start + random.u64(1_000..5_000) * definition.stride);
        }
        definition
    }

    /// A pattern with random settings. `kind` must be one of [`Kind::COUNTERS`].
    pub(super) fn pattern(kind: Kind, number: usize, random: &mut Rng) -> Self {
        Self::random(format!("{kind:?}-tenants-{number}.").to_lowercase(), kind, random)
    }

    const fn plain(name: String, kind: Kind) -> Self {
        Self { name, kind, start: 1, stride: 1, remainder: 0, max: None, is_int53: false, quota: None, max_block: None }
    }

    fn random(name: String, kind: Kind, random: &mut Rng) -> Self {
        let mut definition = Self::plain(name, kind);
        if random.u8(..4) == 0 {
            definition.quota = Some(random.u64(500..50_000));
        }
        if !kind.is_ordered() && random.bool() {
            definition.max_block = Some(random.u64(5..200));
        }
        if !kind.is_counter() {
            return definition;
        }
        if random.bool() {
            definition.stride = random.u64(2..=8);
            definition.remainder = random.u64(..definition.stride);
        }
        definition.start = random.u64(1..1_000) * definition.stride;
        match random.u8(..4) {
            0 => definition.max = Some(INT_COLUMN_MAX),
            1 => definition.is_int53 = true,
            _ => {}
        }
        definition
    }

    pub(super) fn is_pattern(&self) -> bool {
        self.name.ends_with('.')
    }

    /// The names under which callers request IDs.
    pub(super) fn namespaces(&self) -> Vec<String> {
        if self.is_pattern() {
            (0..TENANTS).map(|tenant| format!("{}t{tenant}", self.name)).collect()
        } else {
            vec![self.name.clone()]
        }
    }

    pub(super) fn form(&self) -> Form {
        let widest = if self.is_int53 { INT53_MAX } else { u64::MAX };
        Form {
            is_ordered: self.kind.is_ordered(),
            stride: self.stride,
            remainder: self.remainder,
            max: self.max.unwrap_or(widest),
        }
    }
}

/// The prefix of the pattern that a namespace belongs to.
pub(super) fn prefix_of(namespace: &str) -> Option<&str> {
    namespace.find('.').map(|dot| &namespace[..=dot])
}
