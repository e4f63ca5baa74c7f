//! Aggregates visits into counts by link and quarter hour, and buffers the counts until they are sent.
//!
//! Each visit raises its link's tally, and adds its *details* to it: a hash of the visitor, the country, the browser,
//! the referrer and so on. So a thousand clicks on one link leave the node as one count. The counts contain nothing by
//! which a visitor could be recognized on another day.
//!
//! While neither Redis nor the database takes counts, they pile up here. So the number of buffered links is limited,
//! and so is the memory for details. An owner who exhausts a limit loses clicks or details, but owners with little
//! traffic don't. Counts are taken round-robin by owner, so that one owner's backlog doesn't delay the others.

#[cfg(test)]
mod tests;

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, VecDeque};
use std::ops::Bound;
use std::sync::Arc;

use metrics::Counter;
use stint_idgen::Key;
use stint_model::access::OwnerId;
use stint_model::links::ports::click_store::KnowsDomains;
use stint_model::links::short_domain::DomainId;
use stint_model::links::statistics::count::{Count, Groups};
use stint_model::links::statistics::period::{Period, Quarter};
use stint_model::links::statistics::subject::Subject;
use stint_model::links::statistics::tally::Tally;
use stint_model::links::statistics::values::{Kind, SCAN};

use super::agent::{Agent, AgentKind, Agents};
use super::collector::{Clicked, Collected, Collector, Profile};
use super::countries::Countries;
use super::origin::{campaign, language, referrer};
use super::salts::Salts;

/// The memory for visitors, referrers and other details, in bytes. Above this, clicks count without them.
const MAX_DETAILS: usize = 32 << 20;
/// When a shared limit is reached, owners who use less than 1/64 of it may continue, until the total is twice the
/// limit.
const SMALL_SHARE: usize = 64;

/// Counts that wait to be sent.
#[derive(Debug)]
pub(super) struct ClickAggregator {
    /// The buffered clicks of each owner. Owners without clicks have no entry.
    owners: BTreeMap<OwnerId, OwnerClicks>,
    /// The round-robin cursor: the owner whose clicks were taken last.
    last_owner: OwnerId,
    /// Requests for codes that don't exist.
    missing: BTreeMap<Quarter, Tally>,
    links: Budget,
    details: Budget,
    agents: Agents,
    describer: Describer,
    shed: Counter,
    /// Counts the clicks for whose details there is no room.
    pub(super) without_details: Counter,
    /// Tells whether there are several short domains. With only one, totals per domain are skipped, because they would
    /// equal the totals per owner.
    pub(super) domains: Option<Arc<dyn KnowsDomains>>,
}

/// The waiting clicks of one owner.
#[derive(Debug, Default)]
struct OwnerClicks {
    links: BTreeMap<(Key, Quarter), LinkClicks>,
    /// The keys of `links`, the oldest first.
    order: VecDeque<(Key, Quarter)>,
    /// The bytes that this owner's details, such as visitors and referrers, take in memory.
    details: usize,
}

#[derive(Debug)]
struct LinkClicks {
    tags: Vec<Subject>,
    domain: Option<DomainId>,
    tally: Tally,
}

/// A limit that all owners share.
#[derive(Debug)]
struct Budget {
    used: usize,
    limit: usize,
}

/// Derives the details of a click: visitor hash, country, browser, referrer, language and UTM parameters.
#[derive(Debug)]
struct Describer {
    salts: Arc<Salts>,
    countries: Option<Arc<Countries>>,
}

impl Budget {
    /// Whether an owner who already uses `own` may use more.
    ///
    /// With a plain limit, one owner with many busy links would make everybody lose clicks. So small owners may exceed
    /// it. There can be any number of them, which is why they too must stop at twice the limit.
    const fn allows(&self, own: usize) -> bool {
        if self.used < self.limit {
            return true;
        }
        let is_small_owner = own < self.limit.div_ceil(SMALL_SHARE);
        is_small_owner && self.used / 2 < self.limit
    }
}

impl ClickAggregator {
    pub(super) fn new(max_links: usize, salts: Arc<Salts>, countries: Option<Arc<Countries>>, shed: Counter) -> Self {
        Self {
            owners: BTreeMap::new(),
            last_owner: OwnerId::ANONYMOUS,
            missing: BTreeMap::new(),
            links: Budget { used: 0, limit: max_links },
            details: Budget { used: 0, limit: MAX_DETAILS },
            agents: Agents::default(),
            describer: Describer { salts, countries },
            shed,
            without_details: Counter::noop(),
            domains: None,
        }
    }

    /// Waits, with a timeout, for the shared salts with which all nodes hash visitors.
    pub(super) async fn prepare(&self) {
        self.describer.salts.known().await;
    }

    pub(super) fn is_empty(&self) -> bool {
        self.owners.is_empty() && self.missing.is_empty()
    }

    /// How many clicks by people are waiting.
    pub(super) fn clicks(&self) -> u64 {
        self.owners.values().flat_map(|owner| owner.links.values()).map(|link| link.tally.people).sum()
    }

    /// Counts everything that was collected.
    pub(super) async fn collect(&mut self, collector: &Collector) {
        for visits in collector.take() {
            visits.read(|visit| self.count(&visit)).await;
        }
    }

    fn count(&mut self, visit: &Collected<'_>) {
        let client = visit.profile.map(|profile| (profile, self.agents.find(profile.agent)));
        let is_person = visit.is_person && client.is_none_or(|(_, agent)| agent.kind == AgentKind::Person);
        let quarter = Quarter::of(visit.at);
        // Bots are counted, but without details.
        let person = if is_person { client } else { None };
        let (key, owner_id, domain) = match &visit.clicked {
            Clicked::Link(key, owner_id, domain) => ((*key, quarter), *owner_id, *domain),
            Clicked::Missing(code) => {
                let tally = self.missing.entry(quarter).or_default();
                tally.count(is_person);
                if is_person {
                    tally.values.count(Kind::Code, code.to_string());
                }
                self.describer.describe(tally, quarter, person, b"");
                return;
            }
        };
        let owner = self.owners.entry(owner_id).or_default();
        let link = match owner.links.entry(key) {
            Entry::Occupied(link) => link.into_mut(),
            Entry::Vacant(place) if self.links.allows(owner.order.len()) => {
                self.links.used += 1;
                owner.order.push_back(key);
                let tags = Subject::tags_of_link(owner_id, &visit.tags().collect::<Vec<_>>());
                place.insert(LinkClicks { tags, domain, tally: Tally::default() })
            }
            Entry::Vacant(_) => {
                // The click is dropped. An owner without links must not stay in `owners`: `take_link` would take the
                // empty entry for the end of the buffer, while `is_empty` would say that there is more.
                if owner.order.is_empty() {
                    self.owners.remove(&owner_id);
                }
                self.shed.increment(is_person.into());
                return;
            }
        };
        link.tally.count(is_person);
        if is_person && self.details.allows(owner.details) {
            let before = link.tally.memory();
            self.describer.describe(&mut link.tally, quarter, person, visit.utm);
            if visit.is_scan {
                link.tally.values.count(Kind::Via, SCAN);
            }
            let after = link.tally.memory();
            owner.details = owner.details + after - before;
            self.details.used = self.details.used + after - before;
        } else if is_person {
            self.without_details.increment(1);
        }
    }

    /// Removes and returns buffered counts, until the sum of their `Count::cost` reaches `room`.
    ///
    /// Each count names the groups for which it also counts: its owner, its tags, and its short domain.
    pub(super) fn take(&mut self, room: usize) -> Vec<Count> {
        let mut counts = Vec::new();
        let mut used = 0;
        let has_further_domains = self.domains.as_ref().is_some_and(|domains| domains.has_further());
        while used < room
            && let Some((owner, (key, quarter), link)) = self.take_link()
        {
            let mut groups = Groups { owner: Some(owner), others: link.tags };
            // Each domain has one total for this owner, and one for all owners (`None`). A link without a `domain` is
            // on the first domain, whose history is derived by subtracting the total of all further domains.
            let owners = [Some(owner), None];
            let is_on_further_domain = link.domain.is_some();
            if is_on_further_domain || has_further_domains {
                groups.others.extend(owners.map(|owner| Subject::domain(owner, link.domain)));
            }
            if is_on_further_domain {
                groups.others.extend(owners.map(Subject::further_domains));
            }
            let count =
                Count { subject: Subject::link(key), period: Period::Quarter(quarter), tally: link.tally, groups };
            used += count.cost();
            counts.push(count);
        }
        if room > 0 {
            let count = |(quarter, tally)| Count::new(Subject::MISSING, Period::Quarter(quarter), tally);
            counts.extend(std::mem::take(&mut self.missing).into_iter().map(count));
        }
        counts
    }

    /// Removes the oldest buffered link of the next owner, in round-robin order.
    fn take_link(&mut self) -> Option<(OwnerId, (Key, Quarter), LinkClicks)> {
        let later = self.owners.range((Bound::Excluded(self.last_owner), Bound::Unbounded));
        self.last_owner = *later.chain(&self.owners).next()?.0;
        let owner = self.owners.get_mut(&self.last_owner)?;
        let (key, link) = owner.links.remove_entry(&owner.order.pop_front()?)?;
        let details = link.tally.memory();
        owner.details -= details;
        self.details.used -= details;
        self.links.used -= 1;
        if owner.order.is_empty() {
            self.owners.remove(&self.last_owner);
        }
        Some((self.last_owner, key, link))
    }
}

impl Describer {
    /// Adds the details of a click to `tally`. The target URL's UTM parameters (`utm`) reveal nothing about the
    /// visitor, so they are counted even for visitors who aren't tracked.
    fn describe(&self, tally: &mut Tally, quarter: Quarter, person: Option<(Profile<'_>, Agent)>, utm: &[u8]) {
        let own = person.map_or(&b""[..], |(profile, _)| profile.query);
        if !(own.is_empty() && utm.is_empty()) {
            let parameters = campaign(own, utm);
            let find = |wanted| parameters.iter().find(|(kind, _)| *kind == wanted).map(|(_, value)| value);
            if let Some((campaign, source)) = find(Kind::UtmCampaign).zip(find(Kind::UtmSource)) {
                tally.values.count_source_of_campaign(campaign, source);
            }
            for (kind, value) in parameters {
                tally.values.count(kind, value);
            }
        }
        let Some((profile, agent)) = person else { return };
        if let Some(sender) = profile.sender {
            tally.visitors.insert(self.salts.hash(quarter.day(), sender, profile.agent));
        }
        let named = profile.country.map(|code| String::from_utf8_lossy(&code).into_owned());
        if let Some(country) = named.or_else(|| self.countries.as_ref()?.find(profile.sender?)) {
            tally.values.count(Kind::Country, country);
        }
        for (kind, name) in [(Kind::Browser, agent.browser), (Kind::System, agent.system), (Kind::Device, agent.device)]
        {
            if let Some(name) = name {
                tally.values.count(kind, name);
            }
        }
        tally.values.count(Kind::Referrer, referrer(profile.referrer));
        if let Some(language) = language(profile.language) {
            tally.values.count(Kind::Language, language);
        }
    }
}
