//! Records every code and its URL: a code belongs to one link, and a URL without options has one code.

use std::collections::HashMap;
use std::collections::hash_map::{DefaultHasher, Entry};
use std::hash::{Hash, Hasher};

use super::fault::{Fault, Kind};

/// Whether a create request has created a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// 201: the link is new.
    New,
    /// 200: the link existed.
    Reused,
}

/// What a create request asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LinkKind {
    /// Only a URL. If the owner already has a link to it, that link is returned.
    Plain,
    /// A separate link, with an alias or `"reuse": false`. It must never be returned for another request.
    Separate,
}

/// The codes and URLs of one run.
///
/// Only a 128-bit hash of each URL is stored, so that the data of a run of several hours fits into memory.
#[derive(Debug, Default)]
pub(crate) struct Ledger {
    codes: HashMap<Box<str>, Issued>,
    plain: HashMap<u128, Box<str>>,
}

#[derive(Debug)]
struct Issued {
    url: u128,
    kind: LinkKind,
    /// Whether a response has already reported this code as new (201). That may happen only once.
    seen_new: bool,
    /// Whether the link may have clicks. Only a run that cleans up keeps track of that.
    followed: bool,
}

/// A link that the run has created.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct OwnLink {
    pub(crate) code: Box<str>,
    pub(crate) followed: bool,
}

impl Ledger {
    /// Records the answer to a request for a link to `url`.
    pub(crate) fn note(&mut self, code: &str, url: &str, kind: LinkKind, outcome: Outcome) -> Result<(), Fault> {
        let hash = fingerprint(url);
        let is_new = outcome == Outcome::New;
        match self.codes.entry(code.into()) {
            Entry::Vacant(place) => {
                place.insert(Issued { url: hash, kind, seen_new: is_new, followed: false });
            }
            Entry::Occupied(place) => check_again(code, url, place.into_mut(), hash, kind, is_new)?,
        }
        if kind == LinkKind::Separate {
            return Ok(());
        }
        match self.plain.entry(hash) {
            Entry::Vacant(place) => {
                place.insert(code.into());
                Ok(())
            }
            Entry::Occupied(first) if **first.get() == *code => Ok(()),
            Entry::Occupied(first) => {
                let first = first.get();
                Err(Fault::new(Kind::Reuse, format!("{url} has two codes: {first} and {code}")))
            }
        }
    }

    pub(crate) fn note_followed(&mut self, code: &str) {
        if let Some(issued) = self.codes.get_mut(code) {
            issued.followed = true;
        }
    }

    /// The links that an answer has reported as new. The others existed before the run.
    pub(crate) fn into_own_links(self) -> Vec<OwnLink> {
        drop(self.plain);
        let own = self.codes.into_iter().filter(|(_, issued)| issued.seen_new);
        own.map(|(code, issued)| OwnLink { code, followed: issued.followed }).collect()
    }
}

/// Checks a code that was returned before. This is correct only for the same URL without options, and only one of the
/// answers may report it as new.
fn check_again(
    code: &str,
    url: &str,
    issued: &mut Issued,
    hash: u128,
    kind: LinkKind,
    is_new: bool,
) -> Result<(), Fault> {
    if issued.url != hash {
        return Err(Fault::new(Kind::Duplicate, format!("the code {code} was issued for another URL before {url}")));
    }
    if is_new && issued.seen_new {
        return Err(Fault::new(Kind::Duplicate, format!("the code {code} was returned as new twice, for {url}")));
    }
    if issued.kind != kind {
        return Err(Fault::new(Kind::Reuse, format!("the code {code} was shared with a request for a separate link")));
    }
    issued.seen_new |= is_new;
    Ok(())
}

fn fingerprint(url: &str) -> u128 {
    let half = |salt: u8| {
        let mut hasher = DefaultHasher::new();
        (salt, url).hash(&mut hasher);
        u128::from(hasher.finish())
    };
    half(0) << 64 | half(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kind(result: Result<(), Fault>) -> Option<Kind> {
        result.err().map(|fault| fault.kind)
    }

    #[test]
    fn a_code_for_two_urls_is_a_duplicate() {
        let mut ledger = Ledger::default();
        assert_eq!(ledger.note("a", "http://x/1", LinkKind::Plain, Outcome::New), Ok(()));
        assert_eq!(kind(ledger.note("a", "http://x/2", LinkKind::Plain, Outcome::New)), Some(Kind::Duplicate));
        assert_eq!(kind(ledger.note("a", "http://x/3", LinkKind::Separate, Outcome::New)), Some(Kind::Duplicate));
        assert_eq!(kind(ledger.note("a", "http://x/4", LinkKind::Plain, Outcome::Reused)), Some(Kind::Duplicate));
    }

    #[test]
    fn a_code_is_new_only_once() {
        let mut ledger = Ledger::default();
        assert_eq!(ledger.note("a", "http://x/1", LinkKind::Plain, Outcome::New), Ok(()));
        assert_eq!(ledger.note("a", "http://x/1", LinkKind::Plain, Outcome::Reused), Ok(()));
        assert_eq!(kind(ledger.note("a", "http://x/1", LinkKind::Plain, Outcome::New)), Some(Kind::Duplicate));
    }

    #[test]
    fn answers_may_arrive_in_any_order() {
        let mut ledger = Ledger::default();
        assert_eq!(ledger.note("a", "http://x/1", LinkKind::Plain, Outcome::Reused), Ok(()));
        assert_eq!(ledger.note("a", "http://x/1", LinkKind::Plain, Outcome::New), Ok(()));
        assert_eq!(kind(ledger.note("a", "http://x/1", LinkKind::Plain, Outcome::New)), Some(Kind::Duplicate));
    }

    #[test]
    fn a_plain_url_has_one_code() {
        let mut ledger = Ledger::default();
        assert_eq!(ledger.note("a", "http://x/1", LinkKind::Plain, Outcome::New), Ok(()));
        assert_eq!(ledger.note("own", "http://x/1", LinkKind::Separate, Outcome::New), Ok(()));
        assert_eq!(kind(ledger.note("b", "http://x/1", LinkKind::Plain, Outcome::New)), Some(Kind::Reuse));
    }

    #[test]
    fn a_separate_link_is_never_reused() {
        let mut ledger = Ledger::default();
        assert_eq!(ledger.note("own", "http://x/1", LinkKind::Separate, Outcome::New), Ok(()));
        assert_eq!(kind(ledger.note("own", "http://x/1", LinkKind::Plain, Outcome::Reused)), Some(Kind::Reuse));
    }
}
