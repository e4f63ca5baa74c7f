//! Further short domains, and the names on them.

use stint_model::access::OwnerId;
use stint_model::links::ports::link_store::{AliasForm, Codes, CreateOutcome, NewLink, Parent, Sharing};
use stint_model::links::short_domain::{DomainId, DomainSettings, Logo, NameSet, Place, ShortDomain};

use super::{Store, alias, create, insert, key, new, reusable, url, with_alias};

async fn register(store: &dyn Store, host: &str) -> DomainId {
    store.stores().domains.put_short_domain(&host.parse().unwrap(), &DomainSettings::default()).await.unwrap()
}

fn domain(number: i32) -> DomainId {
    DomainId::new(number).unwrap()
}

/// Puts `new` on the further short domain `number`. Its generated code is `code-N`, with the number of its key.
fn on(number: i32, new: NewLink) -> NewLink {
    let names = NameSet { domain: Some(domain(number)), older_than: Some(domain(number)) };
    let codes = Codes { own: alias(&format!("code-{}", new.key.get())), key_of_alias: None, names };
    NewLink { place: Place::on(domain(number)), codes: Some(Box::new(codes)), ..new }
}

/// Puts `new` on the first short domain, as if it was created after the domain `number` was registered.
fn after(number: i32, new: NewLink) -> NewLink {
    NewLink { place: Place::first(Some(domain(number))), ..new }
}

pub(crate) async fn a_domain_keeps_its_settings_and_each_change_has_a_new_version(store: &dyn Store) {
    let empty = store.stores().domains.changed_short_domains(None).await.unwrap().unwrap();
    assert_eq!((empty.domains.len(), empty.newest), (0, None));
    assert_eq!(store.stores().domains.changed_short_domains(Some(&empty.version)).await.unwrap(), None);
    let id = register(store, "go.example").await;
    let logo = Logo::new(b"\x89PNG\0\xff").unwrap();
    store.stores().domains.set_domain_logo(id, Some(&logo)).await.unwrap();
    store.stores().domains.set_domain_ready(id, true).await.unwrap();
    let mut version = empty.version;
    for teams in [None, Some(Vec::new()), Some(vec![OwnerId(1), OwnerId(20)])] {
        let settings = DomainSettings {
            is_http: true,
            port: Some(u16::MAX),
            name: Some("Büro ☕".parse().unwrap()),
            teams,
            is_closed: true,
            home_url: Some(url("https://example.com/home")),
            unknown_url: Some(url("https://example.com/unknown")),
            expired_url: Some(url("https://example.com/expired")),
        };
        assert_eq!(
            store.stores().domains.put_short_domain(&"go.example".parse().unwrap(), &settings).await.unwrap(),
            id
        );
        let found = store.stores().domains.changed_short_domains(Some(&version)).await.unwrap().unwrap();
        assert_eq!(found.domains, [ShortDomain::new(id, "go.example".to_owned(), true, settings, Some(logo.clone()))]);
        assert_eq!(store.stores().domains.recent_short_domains().await.unwrap(), found);
        version = found.version;
    }
    assert_eq!(store.stores().domains.changed_short_domains(Some(&version)).await.unwrap(), None);
    store.stores().domains.set_domain_logo(id, None).await.unwrap();
    assert_eq!(store.stores().domains.recent_short_domains().await.unwrap().domains[0].logo, None);
}

pub(crate) async fn only_a_domain_without_names_is_removed_and_its_number_is_not_reused(store: &dyn Store) {
    let hosts: Vec<_> = (1..=10).map(|number| format!("d{number}.example")).collect();
    let mut ids = futures_util::future::join_all(hosts.iter().map(|host| register(store, host))).await;
    ids.sort_unstable();
    assert_eq!(ids, (1..=10).map(domain).collect::<Vec<_>>());
    insert(store, [on(1, new(1))]).await;
    store.stores().domains.set_domain_ready(domain(2), true).await.unwrap();
    for (number, has_names, is_removed) in [(1, true, false), (2, false, false), (10, false, true)] {
        assert_eq!(store.stores().domains.domain_has_names(domain(number)).await.unwrap(), has_names, "{number}");
        let removed = store.stores().domains.remove_host(domain(number), domain(number)).await.unwrap();
        assert_eq!(removed, is_removed, "{number}");
    }
    let left = store.stores().domains.recent_short_domains().await.unwrap();
    assert_eq!((left.domains.len(), left.newest), (9, Some(domain(10))));
    let removed = hosts.iter().find(|host| left.domains.iter().all(|domain| domain.host != **host)).unwrap();
    assert_eq!(register(store, removed).await, domain(11));
}

pub(crate) async fn a_name_is_taken_on_its_domain_and_on_those_that_are_newer(store: &dyn Store) {
    insert(store, [with_alias(1, "old-name"), after(1, with_alias(2, "later-name")), after(1, new(3))]).await;
    let for_key = |mut new: NewLink| {
        new.codes.as_mut().unwrap().key_of_alias = Some(key(3));
        new
    };
    let own_code = format!("code-{}", key(12).get());
    let cases = [
        (on(1, with_alias(10, "old-name")), Some(CreateOutcome::AliasTaken)),
        (on(2, with_alias(11, "later-name")), Some(CreateOutcome::AliasTaken)),
        (on(1, with_alias(12, "later-name")), None),
        (on(1, with_alias(13, "later-name")), Some(CreateOutcome::AliasTaken)),
        (for_key(on(2, with_alias(14, "of-key"))), Some(CreateOutcome::AliasTaken)),
        (for_key(on(1, with_alias(15, "of-key"))), None),
        (on(1, with_alias(16, &own_code)), Some(CreateOutcome::AliasTaken)),
        (on(2, with_alias(17, &format!("code-{}", key(18).get()))), None),
        (on(2, new(18)), Some(CreateOutcome::KeyTaken)),
        (after(2, with_alias(19, "of-key")), None),
    ];
    let outcomes = store.create(cases.iter().map(|(new, _)| new.clone()).collect()).await.unwrap();
    for ((new, refused), outcome) in cases.into_iter().zip(outcomes) {
        assert_eq!(outcome, refused.clone().unwrap_or_else(|| CreateOutcome::Created(new.link())), "{new:?}");
        match refused {
            Some(refused) => assert_eq!(create(store, new).await, refused, "in a later batch"),
            None => assert_eq!(store.find(new.key).await.unwrap(), Some(new.link())),
        }
    }
    assert_eq!(store.find_alias(&alias("later-name").on(Some(domain(1)))).await.unwrap(), Some(key(12)));
    assert_eq!(store.find_alias(&alias("later-name")).await.unwrap(), Some(key(2)));
}

pub(crate) async fn forms_and_parents_count_where_their_names_answer(store: &dyn Store) {
    let form = AliasForm { name: alias("shop").look_alike_form(), sharing: Sharing::Owner, is_stored: true };
    let similar =
        |owner, number, name| NewLink { owner: OwnerId(owner), forms: vec![form.clone()], ..with_alias(number, name) };
    let below = |number, parent| NewLink {
        owner: OwnerId(9),
        parents: vec![parent],
        ..with_alias(number, &format!("x/{number}"))
    };
    insert(store, [after(1, similar(1, 1, "the-shop")), on(1, similar(2, 2, "a-shop"))]).await;
    for number in [1, 2] {
        assert_eq!(create(store, on(number, similar(3, 3, "my-shop"))).await, CreateOutcome::SimilarAliasTaken);
    }
    let (old, own) = (|| Parent::Name(alias("the-shop")), || Parent::Name(alias("a-shop")));
    for (number, parent) in [(2, old()), (2, Parent::Key(key(1))), (1, own())] {
        assert_eq!(create(store, on(number, below(4, parent))).await, CreateOutcome::BelowOtherLink);
    }
    insert(store, [on(1, below(5, old())), on(2, below(6, own())), after(2, below(7, Parent::Key(key(2))))]).await;
}

pub(crate) async fn a_url_is_reused_only_on_the_same_domain(store: &dyn Store) {
    let link = |number| reusable(number, "https://example.com/");
    insert(store, [link(1), on(1, link(2)), on(2, link(3))]).await;
    for (new, reused) in [(after(2, link(4)), link(1)), (on(1, link(5)), on(1, link(2)))] {
        assert_eq!(create(store, new).await, CreateOutcome::Reused(reused.link()));
    }
    store.edit(key(2), super::DELETE).await.unwrap().unwrap();
    insert(store, [on(1, link(6))]).await;
    assert_eq!(create(store, on(1, link(7))).await, CreateOutcome::Reused(on(1, link(6)).link()));
}
