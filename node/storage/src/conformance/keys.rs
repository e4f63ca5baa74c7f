//! API keys and their owners.

use stint_model::access::identity::Namespaces;
use stint_model::access::ports::key_store::{KeyRecord, Maker, NewKey};
use stint_model::access::{ApiKeyHash, OwnerId, Scope, Scopes};

use super::{Store, at};

fn new_key(text: &str, owner: &str) -> NewKey {
    NewKey {
        name: format!("the key {text} 🔑").parse().unwrap(),
        owner_name: owner.parse().unwrap(),
        owner: None,
        maker: Maker::Unknown,
        scopes: [Scope::LinksRead, Scope::Ids].into_iter().collect(),
        namespaces: Namespaces::from_stored((owner == "ann").then_some("orders,orders.*")),
        hash: ApiKeyHash::of(text),
        created_at: at(1),
        expires_at: None,
    }
}

async fn inserted(store: &dyn Store, text: &str, owner: &str) -> KeyRecord {
    store.stores().keys.insert_key(new_key(text, owner)).await.unwrap()
}

pub(crate) async fn a_key_is_found_by_its_hash(store: &dyn Store) {
    let kept = inserted(store, "one", "ann").await;
    let new = new_key("one", "ann");
    let expected = KeyRecord {
        id: kept.id,
        name: new.name,
        owner: kept.owner,
        owner_name: new.owner_name,
        scopes: new.scopes,
        namespaces: new.namespaces,
        created_at: new.created_at,
        revoked_at: None,
        expires_at: None,
        own_expires_at: None,
        last_used_at: None,
        made_by: None,
    };
    assert_eq!(kept, expected);
    assert_eq!(store.stores().keys.list_keys(0, 10).await.unwrap(), [expected]);
    assert_eq!(store.stores().keys.find_key(ApiKeyHash::of("one")).await.unwrap(), Some(kept));
    assert_eq!(store.stores().keys.find_key(ApiKeyHash::of("two")).await.unwrap(), None);
}

pub(crate) async fn keys_of_one_owner_name_share_the_owner(store: &dyn Store) {
    let ann = inserted(store, "one", "ann").await.owner;
    let bob = inserted(store, "two", "bob").await.owner;
    assert_eq!(inserted(store, "three", "ann").await.owner, ann);
    assert_ne!(ann, bob);
    assert!(![ann, bob].contains(&OwnerId::ANONYMOUS) && ![ann, bob].contains(&OwnerId::ADMIN));
    assert_eq!(inserted(store, "four", "admin").await.owner, OwnerId::ADMIN);
}

pub(crate) async fn keys_are_listed_by_number_in_pages(store: &dyn Store) {
    let mut all = Vec::new();
    for (text, owner) in [("one", "bob"), ("two", "ann"), ("three", "bob"), ("four", "cem"), ("five", "ann")] {
        all.push(inserted(store, text, owner).await);
    }
    assert!(all.is_sorted_by_key(|key| key.id));
    for limit in 1..=all.len() + 1 {
        let mut listed: Vec<KeyRecord> = Vec::new();
        loop {
            let after = listed.last().map_or(0, |key| key.id);
            let page = store.stores().keys.list_keys(after, limit).await.unwrap();
            assert!(page.len() <= limit);
            if page.is_empty() {
                break;
            }
            listed.extend(page);
        }
        assert_eq!(listed, all, "in pages of {limit}");
    }
}

pub(crate) async fn a_revoked_key_is_not_accepted_but_still_listed(store: &dyn Store) {
    let kept = inserted(store, "one", "ann").await;
    let other = inserted(store, "two", "ann").await;
    let revoked = KeyRecord { revoked_at: Some(at(5)), ..kept.clone() };
    assert_eq!(store.stores().keys.revoke_key(kept.id, at(5)).await.unwrap(), Some(revoked.clone()));
    assert_eq!(
        store.stores().keys.revoke_key(kept.id, at(9)).await.unwrap(),
        Some(revoked.clone()),
        "the first time is kept"
    );
    assert_eq!(store.stores().keys.revoke_key(other.id + 1, at(5)).await.unwrap(), None);
    assert_eq!(store.stores().keys.find_key(ApiKeyHash::of("one")).await.unwrap(), Some(revoked.clone()));
    assert_eq!(store.stores().keys.find_key(ApiKeyHash::of("two")).await.unwrap(), Some(other.clone()));
    assert_eq!(store.stores().keys.list_keys(0, 10).await.unwrap(), [revoked, other]);
    let admin = NewKey { scopes: Scopes::only(Scope::Admin), ..new_key("three", "ann") };
    assert!(store.stores().keys.insert_key(admin).await.unwrap().scopes.allow(Scope::LinksWrite));
}

pub(crate) async fn the_keys_for_tokens_are_found_by_number_and_by_last_use(store: &dyn Store) {
    let mut keys = Vec::new();
    for text in ["used", "older", "newer", "revoked", "expired"] {
        keys.push((inserted(store, text, "ann").await.id, ApiKeyHash::of(text)));
    }
    let other = store
        .stores()
        .keys
        .insert_key(NewKey { scopes: Scopes::only(Scope::Ids), ..new_key("ids", "bob") })
        .await
        .unwrap();
    store.stores().keys.note_key_use(keys[0].0, at(5)).await.unwrap();
    store.stores().keys.revoke_key(keys[3].0, at(5)).await.unwrap();
    store.stores().keys.expire_key(keys[4].0, at(9)).await.unwrap();
    assert_eq!(
        store.stores().keys.latest_keys(Scopes::only(Scope::LinksRead), at(9), 2).await.unwrap(),
        [keys[0], keys[2]]
    );
    assert_eq!(store.stores().keys.key_hash(keys[1].0).await.unwrap(), Some(keys[1].1));
    assert_eq!(store.stores().keys.key_hash(other.id + 1).await.unwrap(), None);
}
