//! What statistics are about: one link, the links of an owner, tag or domain, all links, or codes that don't exist.

use std::collections::{HashMap, HashSet};

use sha2::{Digest, Sha256};
use stint_idgen::Key;

use crate::access::OwnerId;
use crate::links::short_domain::DomainId;
use crate::values::label::caseless;

/// The statistics of tags are stored under numbers from 2^61 on, above all link keys.
const TAGS: i64 = 1 << 61;
/// The statistics of owners are stored under numbers from 2^62 on.
const OWNERS: i64 = 1 << 62;
/// The low bits of a subject's number, which hold the owner's ID. The bits above them select the domain.
const OWNER_BITS: u32 = 32;
/// Stands for all owners.
const EVERYBODY: i64 = (1 << OWNER_BITS) - 1;

const _: () = assert!(Key::MAX.get() < TAGS, "a link must not have the number of another subject");

/// What a statistic is about, stored as a number: the key for a link, and a higher number for a group of links.
///
/// Every click on a link also counts for its owner and for all links. These subjects have the highest numbers, so a
/// transaction locks their rows last, and for a short time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Subject(i64);

impl Subject {
    /// Converts rows of (subject number, clicks) to a map, without the subjects that have no clicks.
    pub fn with_clicks(clicks: impl IntoIterator<Item = (i64, i64)>) -> HashMap<Self, u64> {
        let clicked = clicks.into_iter().filter(|(_, clicks)| *clicks > 0);
        clicked.filter_map(|(number, clicks)| Some((Self::from_number(number)?, clicks.unsigned_abs()))).collect()
    }

    /// Requests for codes that don't exist.
    pub const MISSING: Self = Self(i64::MAX - 1);
    /// All links.
    pub const ALL: Self = Self(i64::MAX);

    /// A single link.
    pub const fn link(key: Key) -> Self {
        Self(key.get())
    }

    /// The links of an owner.
    pub const fn owner(owner: OwnerId) -> Self {
        Self(OWNERS + owner.0)
    }

    /// An owner's links with this tag. The number is a hash, so that there is no table of tags.
    pub fn tag(owner: OwnerId, tag: &str) -> Self {
        let hash = Sha256::new().chain_update(owner.0.to_be_bytes()).chain_update(tag).finalize();
        let hash = i64::from_be_bytes(std::array::from_fn(|at| hash[at]));
        Self(TAGS | (hash & (TAGS - 1)))
    }

    /// A second spelling of a tag on the same link, such as `xmas` after `Xmas`. Its clicks are stored separately, so
    /// that a sum over all spellings counts each click once.
    fn repeated_tag(owner: OwnerId, tag: &str) -> Self {
        // The comma prevents a collision with a real tag, because no tag contains a comma.
        Self::tag(owner, &format!(",{tag}"))
    }

    /// The clicks that a link got while it belonged to this owner. They are counted from the link's first hand-over on.
    #[must_use]
    pub fn while_owned_by(self, owner: OwnerId) -> Self {
        Self::tag(owner, &format!(",,{}", self.0))
    }

    /// The tag statistics to which a click on a link with these tags is added: one [`Subject`] for each tag.
    pub fn tags_of_link(owner: OwnerId, tags: &[&str]) -> Vec<Self> {
        let mut seen = HashSet::new();
        let subject = |tag: &&str| {
            let is_first = tags.len() == 1 || seen.insert(caseless(tag));
            if is_first { Self::tag(owner, tag) } else { Self::repeated_tag(owner, tag) }
        };
        tags.iter().map(subject).collect()
    }

    /// The statistics to add up for one spelling of a tag, or for all its spellings, such as `Xmas` and `xmas`. No
    /// click counts twice.
    pub fn of_spellings(owner: OwnerId, spellings: &[String]) -> Vec<Self> {
        match spellings {
            [tag] => vec![Self::tag(owner, tag), Self::repeated_tag(owner, tag)],
            _ => spellings.iter().map(|tag| Self::tag(owner, tag)).collect(),
        }
    }

    /// The links on a domain, of one owner or of all. Those on the first domain (`None`) are counted only while there
    /// are further ones.
    pub fn domain(owner: Option<OwnerId>, domain: Option<DomainId>) -> Self {
        // Numbers of domains are given out in order, so none comes near 2^29.
        Self::part(owner, domain.map_or(2, |id| 2 + i64::from(id.get()) % (1 << 29)))
    }

    /// The links on all further domains together, of one owner or of all.
    pub fn further_domains(owner: Option<OwnerId>) -> Self {
        Self::part(owner, 1)
    }

    fn part(owner: Option<OwnerId>, part: i64) -> Self {
        Self(OWNERS + (part << OWNER_BITS) + owner.map_or(EVERYBODY, |owner| owner.0.rem_euclid(EVERYBODY)))
    }

    /// The links of an owner, or all links.
    pub fn links_of(owner: Option<OwnerId>) -> Self {
        owner.map_or(Self::ALL, Self::owner)
    }

    /// Whether this is a single link.
    pub const fn is_link(self) -> bool {
        self.0 < TAGS
    }

    /// The stored number.
    pub const fn number(self) -> i64 {
        self.0
    }

    /// The subject with this number. `None` if there is none.
    pub const fn from_number(number: i64) -> Option<Self> {
        if number >= TAGS || Key::new(number).is_some() { Some(Self(number)) } else { None }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn different_subjects_have_different_numbers_and_links_come_first() {
        let tag = |owner, tag| Subject::tag(OwnerId(owner), tag);
        let links = [Key::MIN, Key::MAX].map(Subject::link);
        let groups = [tag(1, "a"), tag(2, "a"), tag(1, "b"), Subject::owner(OwnerId(0)), Subject::owner(OwnerId(1))];
        let mut all = [&links[..], &groups, &[Subject::MISSING, Subject::ALL]].concat();
        assert!(links.iter().all(|link| link.is_link()) && !groups.iter().any(|group| group.is_link()));
        assert!(all.iter().all(|subject| Subject::from_number(subject.number()) == Some(*subject)));
        assert_eq!((Subject::from_number(0), Subject::from_number(Key::MAX.get() + 1)), (None, None));
        all[2..5].sort_unstable();
        assert!(all.is_sorted_by(|one, next| one < next), "{all:?}");
    }

    #[test]
    fn each_domain_of_each_owner_has_a_number_that_earlier_releases_accept() {
        let mut all = vec![Subject::owner(OwnerId(0)), Subject::owner(OwnerId(i32::MAX.into()))];
        for domain in [None, Some(None), Some(DomainId::new(1)), Some(DomainId::new(i32::MAX))] {
            let subject = |owner| domain.map_or(Subject::further_domains(owner), |it| Subject::domain(owner, it));
            all.extend([Some(OwnerId(0)), Some(OwnerId(i32::MAX.into())), None].map(subject));
        }
        all.push(Subject::MISSING);
        assert!(all.is_sorted_by(|one, next| one < next) && all[0].number() >= TAGS, "{all:?}");
    }
}
