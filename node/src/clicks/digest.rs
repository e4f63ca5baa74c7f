//! Turns visits into counts, and keeps these until they are sent. After this, nothing is left by which a visitor could
//! be recognized on another day.
//!
//! The number of links with waiting clicks is limited. Above the limit, clicks on further links are dropped, but those
//! on links that are already waiting still count.

use std::collections::BTreeMap;
use std::sync::Arc;

use metrics::Counter;
use stint_idgen::Key;

use super::agent::Agents;
use super::collector::{Collector, Profile, Target, Visit};
use super::countries::Countries;
use super::origin::{campaign, language, referrer};
use super::salts::Salts;
use crate::domain::link::Link;
use crate::domain::statistics::period::{Period, Quarter};
use crate::domain::statistics::subject::Subject;
use crate::domain::statistics::tally::Tally;
use crate::domain::statistics::values::{Kind, Values};
use crate::ports::click_store::Count;

/// A chunk has the clicks on at most this many links.
const MAX_LINKS: usize = 1024;
/// When the counts of a chunk have this many bytes, no link is added.
const FULL_SIZE: usize = 16 << 10;

/// Counts that wait to be sent.
#[derive(Debug)]
pub(super) struct Digest {
    links: BTreeMap<(Key, Quarter), (Arc<Link>, Tally)>,
    /// Requests for codes that don't exist.
    missing: BTreeMap<Quarter, Tally>,
    max_links: usize,
    agents: Agents,
    salts: Arc<Salts>,
    countries: Option<Arc<Countries>>,
    shed: Counter,
}

impl Digest {
    pub(super) fn new(max_links: usize, salts: Arc<Salts>, countries: Option<Arc<Countries>>, shed: Counter) -> Self {
        let (links, missing, agents) = (BTreeMap::new(), BTreeMap::new(), Agents::default());
        Self { links, missing, max_links, agents, salts, countries, shed }
    }

    /// Resolves when visitors can be recognized on all nodes, or when this takes too long.
    pub(super) async fn prepare(&self) {
        self.salts.known().await;
    }

    /// Counts everything that was collected.
    pub(super) async fn collect(&mut self, collector: &Collector) {
        for visits in collector.take() {
            visits.read(|visit| self.count(visit)).await;
        }
    }

    fn count(&mut self, visit: Visit<'_>) {
        let agent = visit.profile.map(|profile| self.agents.find(profile.agent));
        let is_person = visit.is_person && !agent.is_some_and(|agent| agent.is_library);
        let quarter = Quarter::of(visit.at);
        let tally = match visit.target {
            Target::Link(link) => {
                let key = (link.key, quarter);
                if self.links.len() >= self.max_links && !self.links.contains_key(&key) {
                    self.shed.increment(is_person.into());
                    return;
                }
                &mut self.links.entry(key).or_insert_with(|| (link, Tally::default())).1
            }
            Target::Missing(code) => {
                let tally = self.missing.entry(quarter).or_default();
                if is_person {
                    tally.values.count(Kind::Code, code.into_string());
                }
                tally
            }
        };
        if !is_person {
            tally.bots += 1;
            return;
        }
        tally.people += 1;
        let (Some(profile), Some(agent)) = (visit.profile, agent) else { return };
        if let Some(sender) = profile.sender {
            tally.visitors.insert(self.salts.hash(quarter.day(), sender, profile.agent));
            if let Some(country) = self.countries.as_ref().and_then(|countries| countries.find(sender)) {
                tally.values.count(Kind::Country, country);
            }
        }
        for (kind, name) in [(Kind::Browser, agent.browser), (Kind::System, agent.system), (Kind::Device, agent.device)]
        {
            if let Some(name) = name {
                tally.values.count(kind, name);
            }
        }
        count_origin(&mut tally.values, &profile);
    }

    /// Takes the counts for a chunk: those of some links, of their owners and tags, and of all links. `None` if nothing
    /// is left.
    pub(super) fn take(&mut self) -> Option<Vec<Count>> {
        let (mut links, mut size) = (Vec::new(), 0);
        let (mut tags, mut owners, mut all) = (BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
        while links.len() < MAX_LINKS
            && size < FULL_SIZE
            && let Some(((key, quarter), (link, tally))) = self.links.pop_first()
        {
            size += tally.size();
            merge(&mut owners, (Subject::owner(link.owner), quarter), &tally);
            for tag in link.content.iter().flat_map(|content| content.tags.iter()) {
                merge(&mut tags, (Subject::tag(link.owner, tag), quarter), &tally);
            }
            links.push(((Subject::link(key), quarter), tally));
        }
        for ((_, quarter), tally) in &owners {
            merge(&mut all, (Subject::ALL, *quarter), tally);
        }
        let missing = std::mem::take(&mut self.missing);
        let missing = missing.into_iter().map(|(quarter, tally)| ((Subject::MISSING, quarter), tally));
        // This is the order of the subjects.
        let counts = links.into_iter().chain(tags).chain(owners).chain(missing).chain(all);
        let count = |((subject, quarter), tally)| Count { subject, period: Period::Quarter(quarter), tally };
        let counts: Vec<Count> = counts.map(count).collect();
        (!counts.is_empty()).then_some(counts)
    }
}

fn merge(tallies: &mut BTreeMap<(Subject, Quarter), Tally>, key: (Subject, Quarter), tally: &Tally) {
    tallies.entry(key).or_default().merge(tally);
}

fn count_origin(values: &mut Values, profile: &Profile<'_>) {
    values.count(Kind::Referrer, referrer(profile.referrer));
    if let Some(language) = language(profile.language) {
        values.count(Kind::Language, language);
    }
    for (kind, value) in campaign(profile.query) {
        values.count(kind, value);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clicks::countries::test_file::file;
    use crate::domain::access::OwnerId;
    use crate::domain::label::Tags;
    use crate::domain::link::LinkContent;
    use crate::domain::sparse::Sparse;
    use crate::domain::timestamp::UnixMs;
    use crate::ports::entropy::OsEntropy;

    const BROWSER: &[u8] = b"Mozilla/5.0 (X11; Linux x86_64; rv:145.0) Gecko/20100101 Firefox/145.0";

    fn link(number: i64, owner: i64, tags: &[&str]) -> Arc<Link> {
        let content = LinkContent {
            url: "https://example.com/".parse().unwrap(),
            expires_at: None,
            limit: None,
            title: None,
            tags: Tags::parse(tags).unwrap(),
            disabled: None,
            options: Sparse::default(),
        };
        let (key, created_at) = (Key::new(number).unwrap(), UnixMs::new(0).unwrap());
        Arc::new(Link {
            key,
            alias: None,
            owner: OwnerId(owner),
            version: 1,
            created_at,
            content: Some(content),
            naming: Sparse::default(),
        })
    }

    fn person(link: &Arc<Link>, last_byte: u8) -> Visit<'static> {
        let profile = Profile {
            sender: Some([192, 0, 2, last_byte].into()),
            agent: BROWSER,
            referrer: b"https://news.example/today",
            language: b"de-AT",
            query: b"utm_source=mail",
        };
        let target = Target::Link(Arc::clone(link));
        Visit { at: UnixMs::new(1000).unwrap(), target, is_person: true, profile: Some(profile) }
    }

    fn digest(max_links: usize) -> Digest {
        Digest::new(max_links, Arc::new(Salts::new(&OsEntropy)), None, Counter::noop())
    }

    fn tally(counts: &[Count], subject: Subject) -> &Tally {
        &counts.iter().find(|count| count.subject == subject).unwrap().tally
    }

    #[test]
    fn a_click_counts_for_its_link_its_owner_its_tags_and_all_links() {
        let mut digest = digest(9);
        let links = [link(5, 1, &["a", "b"]), link(6, 1, &["b"]), link(7, 2, &["b"])];
        for (link, visitors) in links.iter().zip([3, 2, 1]) {
            (0..visitors).for_each(|visitor| digest.count(person(link, visitor)));
        }
        let counts = digest.take().unwrap();
        assert!(counts.is_sorted_by(|one, next| (one.subject, one.period) < (next.subject, next.period)));
        let (one, two) = (OwnerId(1), OwnerId(2));
        let expected = [
            (Subject::link(links[0].key), 3, 3),
            (Subject::tag(one, "a"), 3, 3),
            (Subject::tag(one, "b"), 5, 3),
            (Subject::tag(two, "b"), 1, 1),
            (Subject::owner(one), 5, 3),
            (Subject::ALL, 6, 3),
        ];
        for (subject, people, visitors) in expected {
            let tally = tally(&counts, subject);
            assert_eq!((tally.people, tally.visitors.count()), (people, visitors), "{subject:?}");
        }
        assert_eq!((counts.len(), digest.take()), (9, None));
    }

    #[test]
    fn programs_and_private_people_are_only_counted() {
        let mut digest = digest(9);
        let link = link(5, 1, &[]);
        digest.count(person(&link, 1));
        digest.count(Visit { profile: None, ..person(&link, 2) });
        digest.count(Visit { profile: None, is_person: false, ..person(&link, 3) });
        let library = Profile { agent: b"python-requests/2.32", ..Profile::default() };
        digest.count(Visit { profile: Some(library), ..person(&link, 4) });
        let counts = digest.take().unwrap();
        let tally = tally(&counts, Subject::ALL);
        assert_eq!((tally.people, tally.bots, tally.visitors.count()), (2, 2, 1));
        for (kind, value) in [
            (Kind::Referrer, "news.example"),
            (Kind::Language, "de"),
            (Kind::Browser, "Firefox"),
            (Kind::System, "Linux"),
            (Kind::Device, "computer"),
            (Kind::UtmSource, "mail"),
        ] {
            assert_eq!(tally.values.ranking(kind, 9).top, [(value.to_owned(), 1)]);
        }
    }

    #[test]
    fn codes_that_do_not_exist_are_counted_apart() {
        let mut digest = digest(9);
        for code in ["lost", "lost", "typo"] {
            digest.count(Visit { target: Target::Missing(code.into()), ..person(&link(5, 1, &[]), 1) });
        }
        let counts = digest.take().unwrap();
        assert_eq!(counts.len(), 1);
        let codes = tally(&counts, Subject::MISSING).values.ranking(Kind::Code, 9).top;
        assert_eq!(codes, [("lost".to_owned(), 2), ("typo".to_owned(), 1)]);
    }

    #[test]
    fn the_country_comes_from_the_file() {
        let file = file(&[(192, "DE")]);
        let path = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&path, file).unwrap();
        let mut digest = digest(9);
        digest.countries = Some(Arc::new(Countries::open(path.path()).unwrap()));
        digest.count(person(&link(5, 1, &[]), 1));
        let counts = digest.take().unwrap();
        let countries = tally(&counts, Subject::ALL).values.ranking(Kind::Country, 9).top;
        assert_eq!(countries, [("DE".to_owned(), 1)]);
    }

    #[test]
    fn above_the_limit_further_links_are_dropped_and_waiting_ones_still_count() {
        let mut digest = digest(2);
        for number in [1, 2, 3, 1, 3, 2] {
            digest.count(person(&link(number, 1, &[]), 1));
        }
        assert_eq!(tally(&digest.take().unwrap(), Subject::ALL).people, 4);
        digest.count(person(&link(3, 1, &[]), 1));
        assert_eq!(tally(&digest.take().unwrap(), Subject::ALL).people, 1, "there is room again");
    }

    #[test]
    fn many_counts_are_divided_into_chunks_without_losing_any() {
        let mut digest = digest(5000);
        for number in 1..=3000 {
            digest.count(person(&link(number, 1, &[]), 1));
        }
        let chunks: Vec<_> = std::iter::from_fn(|| digest.take()).collect();
        assert!(chunks.len() > 3, "{} chunks", chunks.len());
        assert_eq!(chunks.iter().map(|counts| tally(counts, Subject::ALL).people).sum::<u64>(), 3000);
        let sizes = chunks.iter().map(|counts| counts.iter().map(|count| count.tally.size()).sum::<usize>());
        assert!(sizes.max() < Some(2 * FULL_SIZE));
    }
}
