//! People from single sign-on, and invitations.

use futures_util::future::join_all;
use stint_model::access::person::{Person, PersonId, Rank, Role, Stamp, Team};
use stint_model::access::ports::people_store::{Invitation, Inviter, NewPerson};
use stint_model::access::{ApiKeyHash, OwnerId};

use super::{Store, at};

async fn vouch(store: &dyn Store, address: &str, stamp: i64) -> Option<PersonId> {
    let (address, name) = (&address.parse().unwrap(), &"Editor".parse().unwrap());
    let new = NewPerson { address, name, stamp: Stamp(stamp) };
    store.stores().people.put_vouched(new, "issuer", "subject").await.unwrap()
}

async fn found(store: &dyn Store, id: PersonId) -> Person {
    store.stores().people.find_person(id).await.unwrap().unwrap()
}

pub(crate) async fn a_person_from_single_sign_on_stays_removed_until_let_back_in(store: &dyn Store) {
    let id = vouch(store, "old@example.com", i64::MIN).await.unwrap();
    assert_eq!(vouch(store, "new@example.com", 2).await, Some(id));
    let person = found(store, id).await;
    assert_eq!((person.address.as_str(), person.stamp), ("new@example.com", Stamp(i64::MIN)));
    assert_eq!(store.stores().people.find_by_address(&person.address).await.unwrap(), None);
    assert!(!store.stores().people.has_passwords().await.unwrap());

    let team = OwnerId::ADMIN;
    let role_after = async |role| {
        store.stores().people.set_role(id, team, role).await.unwrap();
        found(store, id).await.role_in(team)
    };
    assert_eq!(role_after(Some(Role::Editor)).await, Some(Role::Editor));
    store.stores().people.remove_person(&person, Some(team), Stamp(3)).await.unwrap();
    assert_eq!((role_after(None).await, role_after(Some(Role::Viewer)).await), (None, None));
    store.stores().people.tidy_person(id).await.unwrap();
    assert_eq!(store.stores().people.list_people(team, false).await.unwrap()[0].stamp, Stamp(3));
    store.stores().people.let_back_in(id, Some(team)).await.unwrap();
    assert_eq!(role_after(Some(Role::Viewer)).await, Some(Role::Viewer));

    store.stores().people.remove_person(&person, None, Stamp(4)).await.unwrap();
    let erased = found(store, id).await;
    assert_eq!((erased.address.as_str(), erased.name.to_string()), ("", format!("Removed person {}", id.0)));
    assert_eq!(vouch(store, "new@example.com", 5).await, None);
    store.stores().people.let_back_in(id, None).await.unwrap();
    assert!(vouch(store, "new@example.com", 5).await.is_some());
}

pub(crate) async fn an_invitation_is_used_once_and_replaces_an_earlier_one(store: &dyn Store) {
    let first = Invitation {
        hash: [1; 32],
        team: Team::admin(),
        address: "editor@example.com".parse().unwrap(),
        rank: Some(Rank::Operator),
        inviter: Inviter::Key(ApiKeyHash::of("key")),
        expires_at: at(10),
    };
    store.stores().people.put_invitation(&first, at(0)).await.unwrap();
    assert_eq!(store.stores().people.find_invitation(&first.hash, at(9)).await.unwrap().as_ref(), Some(&first));
    assert_eq!(store.stores().people.find_invitation(&first.hash, at(10)).await.unwrap(), None);
    let inviter = Inviter::Person(vouch(store, "admin@example.com", 1).await.unwrap());
    let second = Invitation { hash: [2; 32], rank: None, inviter, ..first.clone() };
    store.stores().people.put_invitation(&second, at(0)).await.unwrap();
    assert_eq!(
        store.stores().people.list_invitations(OwnerId::ADMIN, at(0)).await.unwrap(),
        std::slice::from_ref(&second)
    );
    assert!(!store.stores().people.use_invitation(&first.hash).await.unwrap());
    let people = store.stores().people;
    let used = join_all((0..8).map(|_| people.use_invitation(&second.hash))).await;
    assert_eq!(used.into_iter().map(Result::unwrap).filter(|is_used| *is_used).count(), 1);
}
