//! Tests of the cache, with a clock that they control.

use stint_model::links::link::LinkContent;
use stint_model::links::redirect::sparse::Sparse;
use stint_model::links::short_domain::Place;
use stint_model::ports::clock::ManualClock;
use stint_model::values::timestamp::UnixMs;

use super::*;

fn link(version: i64) -> Arc<Link> {
    Arc::new(Link {
        key: Key::new(7).unwrap(),
        alias: None,
        owner: OwnerId(1),
        version,
        created_at: UnixMs::new(0).unwrap(),
        content: None,
        naming: Sparse::default(),
        place: Place::default(),
    })
}

fn cache() -> (MemoryLinkCache, Arc<ManualClock>) {
    let clock = Arc::new(ManualClock::default());
    (MemoryLinkCache::new(100, Some(Duration::from_secs(30)), Arc::clone(&clock) as Arc<dyn Clock>), clock)
}

#[test]
fn a_link_expires_after_its_ttl() {
    let (cache, clock) = cache();
    cache.remember(&link(1), 0);
    clock.advance(Duration::from_secs(29));
    cache.confirm(clock.monotonic());
    assert!(cache.link(link(1).key).is_some());
    clock.advance(Duration::from_secs(1));
    assert!(cache.link(link(1).key).is_none());
}

/// How many seconds a link stays in a cache without a TTL, if the cache is confirmed for `confirmed_for` seconds.
fn seconds_kept(stored_after_clear: u64, confirmed_for: u64) -> u64 {
    let clock = Arc::new(ManualClock::default());
    let cache = MemoryLinkCache::new(100, None, clock.clone());
    cache.clear();
    clock.advance(Duration::from_secs(stored_after_clear));
    cache.remember(&link(1), 0);
    let is_gone = |second: &u64| {
        clock.advance(Duration::from_secs(1));
        if *second <= confirmed_for {
            cache.confirm(clock.monotonic());
        }
        cache.link(link(1).key).is_none()
    };
    (1..10_000).find(is_gone).unwrap()
}

#[test]
fn without_a_ttl_a_link_stays_while_it_is_confirmed_for_up_to_an_hour() {
    assert_eq!([0, 600, u64::MAX].map(|confirmed_for| seconds_kept(60, confirmed_for)), [30, 630, 3600]);
}

#[test]
fn a_link_whose_read_may_have_begun_before_a_failover_is_never_confirmed() {
    assert_eq!(seconds_kept(59, u64::MAX), 30);
}

#[test]
fn a_popular_link_is_unpacked_once_and_follows_every_change() {
    let (cache, _) = cache();
    let key = link(1).key;
    cache.remember(&link(1), 0);
    assert!(Arc::ptr_eq(&cache.link(key).unwrap(), &cache.link(key).unwrap()));
    cache.note_change(&link(2), 0);
    cache.note_version(key, 2);
    assert_eq!(cache.link(key), Some(link(2)));
    cache.note_version(key, 3);
    assert_eq!(cache.link(key), None);
    cache.remember(&link(3), 0);
    assert_eq!(cache.link(key), Some(link(3)));
    cache.clear();
    assert_eq!(cache.link(key), None);
}

#[test]
fn the_number_of_cached_links_is_limited() {
    let (cache, _) = cache();
    for number in 1..=10_000 {
        let key = Key::new(number).unwrap();
        cache.remember(&Arc::new(Link { key, ..Link::clone(&link(1)) }), 0);
    }
    let kept = (1..=10_000).filter(|&number| cache.link(Key::new(number).unwrap()).is_some()).count();
    assert!((50..=100).contains(&kept), "{kept}");
}

#[test]
fn a_long_link_counts_as_several() {
    let (cache, _) = cache();
    let url = format!("https://example.com/{}", "x".repeat(10 * BYTES_PER_ENTRY)).parse().unwrap();
    let content = LinkContent::new(url);
    for number in 1..=1000 {
        let key = Key::new(number).unwrap();
        cache.remember(&Arc::new(Link { key, content: Some(content.clone()), ..Link::clone(&link(1)) }), 0);
    }
    let kept = (1..=1000).filter(|&number| cache.link(Key::new(number).unwrap()).is_some()).count();
    assert!((1..=10).contains(&kept), "{kept}");
}

#[test]
fn a_late_reader_does_not_cache_an_old_version() {
    let (cache, _) = cache();
    cache.note_change(&link(2), 0);
    cache.remember(&link(1), 0);
    assert_eq!(cache.link(link(1).key).unwrap().version, 2);
    assert_eq!(cache.min_version(link(1).key), 2);
}

#[test]
fn of_two_changes_the_newer_one_stays_whatever_their_order() {
    let (cache, _) = cache();
    cache.note_change(&link(3), 0);
    cache.note_change(&link(2), 0);
    assert_eq!(cache.link(link(1).key).unwrap().version, 3);
}

#[test]
fn a_link_changed_by_another_node_is_a_miss_until_its_new_version_is_read() {
    let (cache, _) = cache();
    cache.remember(&link(1), 0);
    cache.note_version(link(1).key, 2);
    assert!(cache.link(link(1).key).is_none());
    cache.remember(&link(1), 0);
    assert!(cache.link(link(1).key).is_none(), "an outdated copy is not cached");
    cache.remember(&link(2), 0);
    cache.note_version(link(1).key, 2);
    assert_eq!(cache.link(link(1).key).unwrap().version, 2);
}

#[test]
fn clearing_forgets_links_and_keeps_min_versions() {
    let (cache, _) = cache();
    let alias: Alias = "our-summer-sale".parse().unwrap();
    cache.note_change(&link(2), 0);
    cache.remember_alias(&alias, link(2).key, 0);
    cache.clear();
    assert!(cache.link(link(1).key).is_none());
    assert!(cache.alias(alias.as_str()).is_none());
    assert_eq!(cache.min_version(link(1).key), 2);
}

#[test]
fn min_versions_are_forgotten_after_a_minute() {
    let (cache, clock) = cache();
    cache.note_change(&link(2), 0);
    clock.advance(MIN_VERSION_KEPT);
    let other = Arc::new(Link { key: Key::new(8).unwrap(), ..(*link(2)).clone() });
    cache.note_change(&other, 0);
    assert_eq!(cache.min_version(link(1).key), 0);
    assert_eq!(cache.min_version(other.key), 2);
}

#[test]
fn a_min_version_ends_although_no_other_link_changes() {
    let (cache, clock) = cache();
    cache.note_change(&link(2), 0);
    clock.advance(MIN_VERSION_KEPT);
    cache.confirm(clock.monotonic());
    assert_eq!(cache.min_version(link(1).key), 0);
}

#[test]
fn a_new_timeline_drops_the_min_versions_and_keeps_late_answers_out() {
    let (cache, _) = cache();
    let (key, alias): (_, Alias) = (link(1).key, "our-summer-sale".parse().unwrap());
    cache.note_change(&link(2), 0);
    cache.set_timeline(2);
    cache.remember(&link(2), 0);
    cache.remember_alias(&alias, key, 0);
    assert_eq!((cache.link(key), cache.alias(alias.as_str()), cache.min_version(key)), (None, None, 0));
    cache.remember(&link(1), 2);
    cache.set_timeline(2);
    assert_eq!(cache.link(key), Some(link(1)));
    cache.note_change(&link(3), 0);
    assert_eq!((cache.link(key), cache.min_version(key)), (None, 0), "a write that spans the failover only evicts");
}

#[test]
fn a_tainted_cache_is_emptied_once_when_it_is_next_confirmed() {
    let (cache, clock) = cache();
    cache.taint();
    for expected in [None, Some(link(1))] {
        cache.remember(&link(1), 0);
        cache.confirm(clock.monotonic());
        assert_eq!(cache.link(link(1).key), expected);
    }
}
