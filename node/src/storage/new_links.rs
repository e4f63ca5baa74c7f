//! Decides about each link of a batch: it is created, an existing link is returned, or its name is taken.
//!
//! A store first reads what the new links may conflict with. Then it decides here, and inserts what is left.

use std::collections::HashMap;

use stint_idgen::Key;

use crate::domain::access::OwnerId;
use crate::domain::alias::Alias;
use crate::domain::link::Link;
use crate::domain::target_url::UrlHash;
use crate::ports::link_store::{CreateOutcome, EarlierRequest, Idempotency, NewLink, StoreError};

/// Multiplying by an odd number loses no information. This one is 2^64 divided by the golden ratio, and spreads small
/// numbers over all bits.
const OWNER_FACTOR: i64 = 0x9E37_79B9_7F4A_7C15_u64.cast_signed();

/// What new links may conflict with. At first, this is what the store has found. Each link that is created is added.
#[derive(Debug, Default)]
pub(super) struct Existing {
    links: HashMap<Key, Link>,
    /// Aliases and their forms.
    aliases: HashMap<Alias, Key>,
    /// The link that is reused for each target, by [`target_hash`].
    targets: HashMap<i64, Key>,
    requests: HashMap<(OwnerId, String), EarlierRequest>,
    /// The nonces of links that an earlier attempt may have created for the same batch.
    in_doubt: HashMap<Key, Option<i32>>,
}

/// What the store has to insert.
#[derive(Debug, Default)]
pub(super) struct Inserts<'a> {
    /// New links. If there is a target hash, later requests for the same target will reuse the link.
    pub(super) links: Vec<(&'a NewLink, Option<i64>)>,
    /// Their aliases, and the forms of these.
    pub(super) aliases: Vec<(&'a Alias, Key)>,
    /// Requests with an idempotency key, the keys of their links, and whether they created them.
    pub(super) requests: Vec<(&'a NewLink, &'a Idempotency, Key, bool)>,
}

impl Existing {
    /// Adds a link that the store has found. This takes its key.
    pub(super) fn add_link(&mut self, link: Link) {
        self.links.insert(link.key, link);
    }

    /// Adds an alias, or a form of one.
    pub(super) fn add_alias(&mut self, alias: Alias, link: Key) {
        self.aliases.insert(alias, link);
    }

    /// Adds the link that is reused for a target.
    pub(super) fn add_target(&mut self, hash: i64, link: Key) {
        self.targets.insert(hash, link);
    }

    /// Adds an earlier request of `owner`.
    pub(super) fn add_request(&mut self, owner: OwnerId, request: EarlierRequest) {
        self.requests.insert((owner, request.idempotency.key.clone()), request);
    }

    /// Records that an earlier attempt may have created this link for the same batch. Such a link is recognized by its
    /// key, because a generated key is issued only once, or by its random nonce if its name was chosen.
    pub(super) fn add_doubt(&mut self, link: Key, nonce: Option<i32>) {
        self.in_doubt.insert(link, nonce);
    }

    /// Decides about all links of a batch, in order. If two conflict, the first one wins.
    pub(super) fn decide(mut self, batch: &[NewLink]) -> (Vec<CreateOutcome>, Inserts<'_>) {
        let mut inserts = Inserts::default();
        let outcomes = batch.iter().map(|new| self.decide_one(new, &mut inserts)).collect();
        (outcomes, inserts)
    }

    fn decide_one<'a>(&mut self, new: &'a NewLink, inserts: &mut Inserts<'a>) -> CreateOutcome {
        if let Some(link) = self.created_before(new) {
            return CreateOutcome::Created(link);
        }
        if let Some(outcome) = self.replay(new) {
            return outcome;
        }
        let hash = reusable_hash(new);
        if new.reuse
            && let Some(link) = hash.and_then(|hash| self.links.get(self.targets.get(&hash)?))
            && link.owner == new.owner
            && link.content.as_ref().map(|content| &content.url) == new.url.as_ref()
            && (new.tags.is_empty() || link.content.as_ref().is_some_and(|content| content.tags == new.tags))
        {
            let link = link.clone();
            self.note_request(new, link.key, false, inserts);
            return CreateOutcome::Reused(link);
        }
        if new.alias.as_ref().is_some_and(|alias| self.aliases.contains_key(alias)) {
            return CreateOutcome::AliasTaken;
        }
        if self.links.contains_key(&new.key) {
            return CreateOutcome::KeyTaken;
        }
        if new.forms.iter().any(|form| form.must_be_free && self.belongs_to_another(&form.name, new)) {
            return CreateOutcome::SimilarAliasTaken;
        }
        for name in new.names() {
            self.aliases.entry(name.clone()).or_insert_with(|| {
                inserts.aliases.push((name, new.key));
                new.key
            });
        }
        // If another link has the same hash, it keeps its entry, and this link is never reused.
        let hash = hash.filter(|hash| !self.targets.contains_key(hash));
        self.targets.extend(hash.map(|hash| (hash, new.key)));
        inserts.links.push((new, hash));
        self.note_request(new, new.key, true, inserts);
        self.add_link(new.link());
        CreateOutcome::Created(new.link())
    }

    /// Whether a form of an alias is taken. The new name of a link may be similar to its other names.
    fn belongs_to_another(&self, form: &Alias, new: &NewLink) -> bool {
        let Some(holder) = self.aliases.get(form) else { return false };
        let link = self.links.get(holder).and_then(|link| link.naming.points_to).unwrap_or(*holder);
        new.naming.points_to != Some(link)
    }

    /// The link that an earlier attempt created for `new`. It is returned only once, because two links of the batch may
    /// want the same key.
    fn created_before(&mut self, new: &NewLink) -> Option<Link> {
        let nonce = self.in_doubt.get(&new.key)?;
        let link = self.links.get(&new.key)?;
        let is_own = *nonce == new.nonce && link.owner == new.owner && link.created_at == new.created_at;
        (is_own && self.in_doubt.remove(&new.key).is_some()).then(|| link.clone())
    }

    fn replay(&self, new: &NewLink) -> Option<CreateOutcome> {
        let idempotency = new.idempotency.as_ref()?;
        let earlier = self.requests.get(&(new.owner, idempotency.key.clone()))?;
        if earlier.idempotency != *idempotency {
            return Some(CreateOutcome::IdempotencyMismatch);
        }
        let link = self.links.get(&earlier.link)?.clone();
        Some(CreateOutcome::Replayed { link, created: earlier.created })
    }

    fn note_request<'a>(&mut self, new: &'a NewLink, link: Key, created: bool, inserts: &mut Inserts<'a>) {
        let Some(idempotency) = &new.idempotency else { return };
        inserts.requests.push((new, idempotency, link, created));
        self.add_request(new.owner, EarlierRequest { idempotency: idempotency.clone(), link, created });
    }
}

/// The [`target_hash`] of a link, if it can be reused.
pub(super) fn reusable_hash(new: &NewLink) -> Option<i64> {
    new.reusable_hash().map(|hash| target_hash(new.owner, hash))
}

/// The number under which an owner's link for a URL is found. It has 64 bits of the URL's hash, changed for each owner,
/// so that two owners never get the same number for the same URL. Other collisions are found by comparing the owner and
/// the URL. The later link is then not reused.
pub(super) fn target_hash(owner: OwnerId, hash: UrlHash) -> i64 {
    let UrlHash([half @ .., _, _, _, _, _, _, _, _]) = hash;
    i64::from_be_bytes(half) ^ owner.0.wrapping_mul(OWNER_FACTOR)
}

/// Converts a stored request.
pub(super) fn earlier_request(
    key: String,
    hash: Vec<u8>,
    link: i64,
    created: bool,
) -> Result<EarlierRequest, StoreError> {
    let request_hash = hash.try_into().map_err(|_| StoreError::Corrupt { what: "idempotency.request_hash" })?;
    let link = Key::new(link).ok_or(StoreError::Corrupt { what: "idempotency.link_key" })?;
    Ok(EarlierRequest { idempotency: Idempotency { key, request_hash }, link, created })
}
