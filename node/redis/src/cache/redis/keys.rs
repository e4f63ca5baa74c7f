//! The names of cached values, and the keys under which Redis has them.
//!
//! In a cluster, all keys of a command must have the same hash tag. So the cache consists of *sections*, each with one
//! tag. A single server has one section, whose keys have no tag.

use std::collections::BTreeMap;

use stint_idgen::Key;
use stint_model::links::alias::Alias;

use crate::server::KeySpace;

pub(super) const MAX_SECTIONS: usize = 16;
/// The Redis Cluster hash tag of each section. The tags' slots are evenly spread, about 1,024 apart. All releases must
/// agree on the tags, and on [`hash`].
const HASH_TAGS: [u16; MAX_SECTIONS] = [18, 455, 333, 223, 553, 443, 95, 663, 265, 375, 908, 155, 985, 895, 405, 515];

/// How the keys in one Redis are named.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Layout {
    pub(super) space: KeySpace,
    pub(super) has_slots: bool,
}

impl Layout {
    pub(super) const fn sections(self) -> usize {
        if self.has_slots { MAX_SECTIONS } else { 1 }
    }

    /// Groups pairs of a name and an item by section (hash tag), so that each group fits into one Redis command.
    pub(super) fn divide<T>(self, named: impl IntoIterator<Item = (Vec<u8>, T)>) -> BTreeMap<usize, Vec<(Vec<u8>, T)>> {
        let mut sections = BTreeMap::<_, Vec<_>>::new();
        for (name, item) in named {
            let section = usize::from(hash(&name).to_le_bytes()[0]) % self.sections();
            sections.entry(section).or_default().push((name, item));
        }
        sections
    }
}

/// Builds the names and Redis keys of cached values.
#[derive(Debug)]
pub(super) struct Names {
    pub(super) prefix: Vec<u8>,
    /// A random number for this process.
    pub(super) process: [u8; 16],
}

impl Names {
    pub(super) fn link(&self, key: Key) -> Vec<u8> {
        self.of(b'l', &key.get().to_be_bytes())
    }

    pub(super) fn alias(&self, alias: &Alias) -> Vec<u8> {
        self.of(b'a', alias.as_str().as_bytes())
    }

    /// The Redis key of this process's *bookmark*: a counter by which it detects data loss. Each section (hash tag) of
    /// the cache has one.
    pub(super) fn bookmark(&self, layout: Layout, section: usize) -> Vec<u8> {
        self.key(layout, section, self.of(b'b', &self.process))
    }

    /// The full Redis key for `name`. The hash tag goes right after the prefix, because Redis uses the first braces in
    /// a key, and the rest of the name may contain braces.
    pub(super) fn key(&self, layout: Layout, section: usize, mut name: Vec<u8>) -> Vec<u8> {
        if layout.has_slots {
            name.splice(self.prefix.len()..self.prefix.len(), format!("{{{}}}", HASH_TAGS[section]).bytes());
        }
        layout.space.key(name)
    }

    fn of(&self, kind: u8, id: &[u8]) -> Vec<u8> {
        [&self.prefix[..], &[kind], id].concat()
    }
}

/// FNV-1a, folded so that its low bits depend on all bits of the name.
pub(super) fn hash(name: &[u8]) -> u64 {
    let step = |hash: u64, byte: &u8| (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
    let hash = name.iter().fold(0xcbf2_9ce4_8422_2325, step);
    hash ^ (hash >> 44)
}
