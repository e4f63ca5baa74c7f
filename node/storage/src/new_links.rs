//! Decides about each link of a batch: it is created, an existing link is returned, or its name is taken.
//!
//! A store first reads what the new links may conflict with. Then it decides here, and inserts what is left.

use std::borrow::Cow;
use std::collections::HashMap;

use stint_idgen::Key;
use stint_model::access::OwnerId;
use stint_model::links::alias::Alias;
use stint_model::links::link::Link;
use stint_model::links::ports::link_store::{
    AliasForm, CreateOutcome, EarlierRequest, Idempotency, NewLink, Parent, Sharing,
};
use stint_model::links::short_domain::NameSet;
use stint_model::links::target_url::UrlHash;
use stint_model::ports::store_error::StoreError;

use super::clicks::rows::stored;

/// The hash of an idempotency key that was noted without a request, so that no request matches it.
pub(crate) const NO_REQUEST_HASH: &[u8] = &[0; 32];

/// Multiplying by an odd number loses no information. This one is 2^64 divided by the golden ratio, and spreads small
/// numbers over all bits.
const OWNER_FACTOR: i64 = 0x9E37_79B9_7F4A_7C15_u64.cast_signed();

/// What new links may conflict with. At first, this is what the store has found. Each link that is created is added.
#[derive(Debug, Default)]
pub(super) struct Existing {
    links: HashMap<Key, Link>,
    /// The link that holds each alias, and each normalized form ([`AliasForm`]) of an alias.
    aliases: HashMap<Alias, Key>,
    /// The link that is reused for each target, by [`target_hash`].
    targets: HashMap<i64, Key>,
    requests: HashMap<(OwnerId, String), EarlierRequest>,
    /// The links that an earlier attempt at this batch may have committed, each with the random nonce by which it is
    /// recognized.
    in_doubt: HashMap<Key, Option<i32>>,
}

/// What the store has to insert.
#[derive(Debug, Default)]
pub(super) struct Inserts<'a> {
    /// New links. If there is a target hash, later requests for the same target will reuse the link.
    pub(super) links: Vec<(&'a NewLink, Option<i64>)>,
    /// The rows for the table `aliases`: the new links' aliases and normalized forms, qualified with their domains.
    pub(super) aliases: Vec<(Cow<'a, Alias>, Key)>,
    /// The rows for the table `idempotency`: the request, its idempotency key, the key of the resulting link, and
    /// whether the request created that link.
    pub(super) requests: Vec<(&'a NewLink, &'a Idempotency, Key, bool)>,
    /// Unused parent paths of the new aliases, such as `shop` for `shop/login`. If another link takes one before the
    /// insert, the store must decide again.
    pub(super) free_parents: Vec<Cow<'a, Alias>>,
}

impl Existing {
    /// Whether the store has found nothing.
    pub(super) fn is_empty(&self) -> bool {
        self.links.is_empty()
    }

    /// Records an existing link, so that its key counts as taken.
    pub(super) fn add_link(&mut self, link: Link) {
        self.links.insert(link.key, link);
    }

    /// Records that `link` holds this alias or normalized form.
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
        let parents =
            inserts.links.iter().flat_map(|&(new, _)| parent_names(new).map(move |name| name.on(new.place.domain())));
        inserts.free_parents = parents.filter(|name| !self.aliases.contains_key::<Alias>(name)).collect();
        (outcomes, inserts)
    }

    /// Decides whether an edit can add `pointer`, the row that reserves a new name for a link. There is nothing to
    /// insert if the name already leads to that link.
    pub(super) fn decide_pointer(self, pointer: &NewLink) -> Result<Inserts<'_>, Box<CreateOutcome>> {
        let holder = match &pointer.alias {
            Some(alias) => self.holder(alias, pointer.neighbours()),
            None => self.links.get(&pointer.key),
        };
        if holder.is_some_and(|holder| is_same_link(holder, pointer)) {
            return Ok(Inserts::default());
        }
        let (outcomes, inserts) = self.decide(std::slice::from_ref(pointer));
        let refused = outcomes.into_iter().find(|outcome| !matches!(outcome, CreateOutcome::Created(_)));
        refused.map_or(Ok(inserts), |outcome| Err(Box::new(outcome)))
    }

    fn decide_one<'a>(&mut self, new: &'a NewLink, inserts: &mut Inserts<'a>) -> CreateOutcome {
        if let Some(link) = self.created_before(new) {
            return CreateOutcome::Created(link);
        }
        if let Some(outcome) = self.replay(new) {
            return outcome;
        }
        if new.is_existing {
            // A failover may have lost the link since it was read.
            let Some(link) = self.links.get(&new.key).cloned() else { return CreateOutcome::AliasTaken };
            self.note_request(new, link.key, false, inserts);
            return CreateOutcome::Reused(link);
        }
        let hash = reusable_hash(new);
        if new.reuse
            && let Some(link) = hash.and_then(|hash| self.reusable(hash, new))
        {
            let link = link.clone();
            self.note_request(new, link.key, false, inserts);
            return CreateOutcome::Reused(link);
        }
        if let Some(refused) = self.conflict(new) {
            return refused;
        }
        for (index, pointer) in new.pointers.iter().enumerate() {
            if let Some(refused) = self.conflict(pointer) {
                return CreateOutcome::Pointer(index, Box::new(refused));
            }
        }
        // If another link has the same hash, it keeps its entry, and this link is never reused.
        let hash = hash.filter(|hash| !self.targets.contains_key(hash));
        if let Some(hash) = hash {
            self.add_target(hash, new.key);
        }
        self.insert(new, hash, inserts);
        for pointer in &new.pointers {
            self.insert(pointer, None, inserts);
        }
        self.note_request(new, new.key, true, inserts);
        CreateOutcome::Created(new.link())
    }

    /// The link with this target hash, if it can be returned in place of `new`.
    fn reusable(&self, hash: i64, new: &NewLink) -> Option<&Link> {
        let link = self.links.get(self.targets.get(&hash)?)?;
        let existing = link.content.as_ref()?;
        let wanted = new.content.as_ref()?;
        let is_in_same_place = link.owner == new.owner && link.domain() == new.place.domain();
        let has_wanted_tags = wanted.tags.is_empty() || existing.tags == wanted.tags;
        (is_in_same_place && existing.url == wanted.url && has_wanted_tags).then_some(link)
    }

    /// Why `new` can't be inserted, if its name or its link key is taken.
    fn conflict(&self, new: &NewLink) -> Option<CreateOutcome> {
        let domain = new.neighbours();
        let codes = new.codes.as_deref();
        let is_alias_taken = new.alias.as_ref().is_some_and(|alias| self.holder(alias, domain).is_some());
        let is_alias_a_links_code = codes.and_then(|codes| self.answering(codes.key_of_alias?, domain)).is_some();
        if is_alias_taken || is_alias_a_links_code {
            return Some(CreateOutcome::AliasTaken);
        }
        let is_code_taken = codes.is_some_and(|codes| self.holder(&codes.own, domain).is_some());
        if self.links.contains_key(&new.key) || is_code_taken {
            return Some(CreateOutcome::KeyTaken);
        }
        if new.parents.iter().any(|parent| self.is_foreign(parent, new)) {
            return Some(CreateOutcome::BelowOtherLink);
        }
        new.forms.iter().any(|form| self.is_taken(form, new)).then_some(CreateOutcome::SimilarAliasTaken)
    }

    /// Adds a row to `inserts`: a link, or a *pointer* (an additional name of a link). Marks its link key and names as
    /// taken for the rest of the batch.
    fn insert<'a>(&mut self, new: &'a NewLink, hash: Option<i64>, inserts: &mut Inserts<'a>) {
        inserts.links.push((new, hash));
        self.add_link(new.link());
        let domain = new.place.domain();
        let forms = new.forms.iter().filter(|form| form.is_stored);
        for name in own_names(new).chain(forms.map(|form| &form.name)) {
            if self.holder(name, new.neighbours()).is_none() {
                let stored = name.on(domain);
                self.aliases.insert(Alias::clone(&stored), new.key);
                inserts.aliases.push((stored, new.key));
            }
        }
    }

    /// The row of `links` that holds this alias, or normalized spelling of an alias, on a domain. On a further short
    /// domain, that can be an older link of the first domain.
    fn holder(&self, name: &Alias, names: NameSet) -> Option<&Link> {
        let find = |stored: &Alias| self.answering(*self.aliases.get(stored)?, names);
        match find(name) {
            None if names.domain.is_some() => find(&name.on(names.domain)),
            on_first_domain => on_first_domain,
        }
    }

    /// The row of `links` with this link key, if its name is valid on the domain that `names` describes.
    fn answering(&self, key: Key, names: NameSet) -> Option<&Link> {
        self.links.get(&key).filter(|link| link.place.is_in(names))
    }

    /// Whether this normalized form of an alias belongs to a link that may not share it with `new`.
    fn is_taken(&self, form: &AliasForm, new: &NewLink) -> bool {
        let Some(holder) = self.holder(&form.name, new.neighbours()) else { return false };
        match form.sharing {
            Sharing::Anybody => false,
            Sharing::Owner if new.owner != OwnerId::ANONYMOUS => holder.owner != new.owner,
            Sharing::Owner | Sharing::Nobody => !is_same_link(holder, new),
        }
    }

    /// Whether a parent path of the new alias (`shop` for `shop/login`) is somebody else's link. If that link forwards
    /// longer paths, now or later, the new link would take its visitors. Anonymous clients share an owner but can't
    /// change their links, so among them only a parent that already forwards counts.
    fn is_foreign(&self, parent: &Parent, new: &NewLink) -> bool {
        let holder = match parent {
            Parent::Key(key) => self.answering(*key, new.neighbours()),
            Parent::Name(name) => self.holder(name, new.neighbours()),
        };
        holder.is_some_and(|holder| {
            holder.owner != new.owner || (new.owner == OwnerId::ANONYMOUS && holder.covers_longer_paths())
        })
    }

    /// The link that an earlier attempt created for `new`. It is returned only once, because two links of the batch may
    /// want the same key.
    fn created_before(&mut self, new: &NewLink) -> Option<Link> {
        let nonce = self.in_doubt.get(&new.key)?;
        let link = self.links.get(&new.key)?;
        let is_own = *nonce == new.nonce && link.owner == new.owner && link.created_at == new.created_at;
        if !is_own {
            return None;
        }
        self.in_doubt.remove(&new.key);
        Some(link.clone())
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

/// Whether `new` is only an additional name for the link to which the existing row `holder` leads.
fn is_same_link(holder: &Link, new: &NewLink) -> bool {
    new.naming.points_to == Some(holder.naming.points_to.unwrap_or(holder.key))
}

/// What a store must look up in the table of aliases for a new link. On a further (additional) short domain, each name
/// is looked up both there and on the first domain.
pub(super) fn names_to_find(new: &NewLink) -> impl Iterator<Item = Cow<'_, Alias>> {
    let domain = new.place.domain();
    let names = new
        .with_pointers()
        .flat_map(|new| own_names(new).chain(new.forms.iter().map(|form| &form.name)).chain(parent_names(new)));
    names.flat_map(move |name| std::iter::once(Cow::Borrowed(name)).chain(domain.map(|_| name.on(domain))))
}

/// The names of a new link that go into the table `aliases`: its alias and, on a further (additional) short domain, its
/// generated code.
fn own_names(new: &NewLink) -> impl Iterator<Item = &Alias> {
    new.alias.iter().chain(new.codes.as_deref().map(|codes| &codes.own))
}

/// The link keys that a store must look up for a new link: its own key, the keys of the rows for its additional names,
/// and the key of any generated code that equals its alias or a parent path of its alias.
pub(super) fn keys_to_find(new: &NewLink) -> impl Iterator<Item = i64> {
    let parents = new.with_pointers().flat_map(|new| &new.parents).filter_map(|parent| match parent {
        Parent::Key(key) => Some(*key),
        Parent::Name(_) => None,
    });
    let of_aliases = new.with_pointers().filter_map(|new| new.codes.as_ref()?.key_of_alias);
    new.with_pointers().map(|new| new.key).chain(parents).chain(of_aliases).map(Key::get)
}

fn parent_names(new: &NewLink) -> impl Iterator<Item = &Alias> {
    new.parents.iter().filter_map(|parent| match parent {
        Parent::Key(_) => None,
        Parent::Name(name) => Some(name),
    })
}

/// The clicks with which a link's total starts. A link without clicks has no row among the totals.
///
/// The row can exist already, if a failover has lost an earlier link with this key but not its clicks.
pub(super) fn starting_clicks(new: &NewLink) -> Option<i64> {
    (new.clicks > 0).then(|| stored(new.clicks))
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

/// Converts a row of the table `idempotency`.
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
