//! People from single sign-on, and what depends on time. The tests of the pages have the other rules.

use std::assert_matches;

use stint_model::access::admission::SsoPolicy;
use stint_model::access::permit::{ManageTeam, Permit};
use stint_model::access::{ApiKeyHash, OwnerId, Scope};
use stint_model::ports::clock::ManualClock;
use stint_model::ports::entropy::OsEntropy;
use stint_storage::sqlite::SqliteStore;
use stint_tasks::shares::Party;
use tempfile::TempDir;

use super::members::{Intent, Removal};
use super::*;
use crate::access::keys::ConfiguredKeys;
use crate::access::passwords::NO_PASSWORD;

const PASSWORD: &str = "twelve chars";
const STRANGER: Party = Party::Stranger(None);

struct Site {
    people: ManagePeople,
    clock: Arc<ManualClock>,
    _dir: TempDir,
}

fn admin_key() -> Credential {
    Credential::key(ApiKeyHash::of("admin"))
}

fn vouched(subject: &str, roles: &[(&str, Role)]) -> SsoIdentity {
    SsoIdentity {
        issuer: "https://id.example.com".to_owned(),
        subject: subject.to_owned(),
        address: "Editor@example.com".to_owned(),
        name: "Editor".parse().unwrap(),
        roles: roles.iter().map(|(team, role)| (team.parse().unwrap(), *role)).collect(),
        is_operator: false,
    }
}

impl Site {
    async fn new() -> Self {
        let (dir, clock) = (tempfile::tempdir().unwrap(), Arc::new(ManualClock::default()));
        let store = SqliteStore::open(&dir.path().join("stint.db")).await.unwrap().stores();
        let known = Arc::new(KnownPeople::new(store.people.clone(), SsoPolicy::default(), clock.clone()));
        let keys = ConfiguredKeys { admin: Some(ApiKeyHash::of("admin")), file: None };
        let callers = IdentifyCallers::new(keys, None, Some(known.clone()));
        let audit = AuditLog { store: Some(store.audit), clock: clock.clone(), dropped: metrics::Counter::noop() };
        Self {
            people: ManagePeople::new(
                store.people,
                known,
                callers,
                audit,
                Arc::new(OsEntropy),
                RetentionClock::unchecked(clock.clone()),
            ),
            clock,
            _dir: dir,
        }
    }

    async fn identity(&self, credential: &Credential) -> Option<Arc<Identity>> {
        self.people.callers.check(credential).await.unwrap().map(|checked| checked.identity)
    }

    async fn manager(&self, credential: &Credential) -> Permit<ManageTeam> {
        Permit::new(self.identity(credential).await.unwrap()).unwrap()
    }

    async fn admit(&self, subject: &str, roles: &[(&str, Role)]) -> Credential {
        self.people.admit(vouched(subject, roles)).await.unwrap().credential
    }

    async fn remove(&self, by: &Permit<ManageTeam>, id: PersonId, removal: Removal) {
        let member = self.people.member(by, id).await.unwrap();
        member.check_removal(by, removal, Intent::default()).unwrap();
        self.people.remove(by, &member.person, removal).await.unwrap();
    }

    async fn invite(&self) -> String {
        let (by, address) = (self.manager(&admin_key()).await, "editor@example.com".parse().unwrap());
        self.people
            .invite(&by, &admin_key(), UnixMs::MAX, address, Rank::TEAM_ADMIN)
            .await
            .unwrap()
            .0
            .expose()
            .to_owned()
    }
}

#[tokio::test]
async fn each_sign_in_replaces_the_roles_also_in_earlier_sessions() {
    let site = Site::new().await;
    let roles = [("shop", Role::Viewer), ("shop", Role::Editor), ("anonymous", Role::Editor)];
    let signed_in = site.people.admit(SsoIdentity { is_operator: true, ..vouched("1", &roles) }).await.unwrap();
    assert_eq!(signed_in.lifetime, Duration::from_hours(12));
    let first = signed_in.credential;
    assert!(site.identity(&first).await.unwrap().is_operator());

    site.admit("1", &roles).await;
    let editor = site.identity(&first).await.unwrap();
    assert!(editor.caller.scopes.allow(Scope::LinksWrite) && !editor.is_operator() && !editor.manages_team);
    assert_eq!(editor.team_name.as_str(), "shop");

    let second = site.admit("1", &[("press", Role::Viewer)]).await;
    assert_eq!(site.identity(&first).await, None);
    assert_matches!(site.people.admit(vouched("1", &[])).await, Err(PeopleError::NoRole));
    assert_eq!(site.identity(&second).await, None);
}

#[tokio::test]
async fn the_same_address_never_links_two_people() {
    let site = Site::new().await;
    let first = site.admit("1", &[("admin", Role::Viewer)]).await;
    let with_password = site.people.accept(STRANGER, None, &site.invite().await, "Other", PASSWORD).await.unwrap();
    let other_issuer =
        SsoIdentity { issuer: "https://other.example.com".to_owned(), ..vouched("1", &[("b", Role::Viewer)]) };
    let others =
        [site.people.admit(other_issuer).await.unwrap().credential, site.admit("2", &[("c", Role::Viewer)]).await];
    let viewer = site.identity(&first).await.unwrap();
    assert!(!viewer.manages_team);
    assert_eq!(viewer.account.as_deref(), Some("editor@example.com (single sign-on)"));
    for other in others.iter().chain([&with_password.credential]) {
        assert_ne!(site.identity(other).await.unwrap().person, viewer.person);
    }
    let by = site.manager(&admin_key()).await;
    let member = site.people.member(&by, viewer.person.unwrap()).await.unwrap();
    let changed = member.check_rank(&by, Rank::TEAM_ADMIN, Intent::default());
    assert_matches!(changed, Err(PeopleError::FromProvider));
}

#[tokio::test]
async fn a_removal_outlasts_sign_ins_until_somebody_lets_the_person_back_in() {
    let site = Site::new().await;
    let (roles, only_shop) = ([("shop", Role::Editor), ("press", Role::Editor)], [("shop", Role::Editor)]);
    let session = site.admit("1", &roles).await;
    let (id, admin) = (site.identity(&session).await.unwrap().person.unwrap(), [("shop", Role::TeamAdmin)]);
    let team_admin = site.manager(&site.admit("2", &admin).await).await;
    let team = async |roles: &[(&str, Role)]| site.identity(&site.admit("1", roles).await).await.unwrap().team();

    site.remove(&team_admin, id, Removal::FromTeam).await;
    assert_eq!(team(&roles).await.name.as_str(), "press", "a team admin removes only from their own team");
    assert_matches!(site.people.admit(vouched("1", &only_shop)).await, Err(PeopleError::Removed));
    site.people.let_back_in(&team_admin, id).await.unwrap();
    assert_eq!(team(&roles).await.name.as_str(), "shop");
    assert_eq!(site.identity(&session).await, None, "the old session stays over");

    let session = site.admit("1", &roles).await;
    let id = site.identity(&session).await.unwrap().person.unwrap();
    let operator = site.manager(&admin_key().in_team(team_admin.team())).await;
    site.remove(&operator, id, Removal::Everywhere).await;
    assert_eq!(site.identity(&session).await, None);
    let promoted = SsoIdentity { is_operator: true, ..vouched("1", &roles) };
    assert_matches!(site.people.admit(promoted).await, Err(PeopleError::Removed));
    assert_matches!(site.people.let_back_in(&team_admin, id).await, Err(PeopleError::NoPerson));
    site.people.let_back_in(&operator, id).await.unwrap();
    assert_eq!(team(&roles).await.name.as_str(), "shop");
}

#[tokio::test]
async fn an_invitation_works_for_seven_days() {
    let site = Site::new().await;
    let secret = site.invite().await;
    site.clock.advance(Duration::from_mins(7 * 24 * 60 - 1));
    assert!(site.people.offer(&secret).await.is_ok());
    site.clock.advance(Duration::from_mins(1));
    assert_matches!(
        site.people.accept(STRANGER, None, &secret, "Late", PASSWORD).await,
        Err(PeopleError::NoInvitation)
    );
}

#[tokio::test]
async fn a_change_by_another_node_takes_effect_after_a_second() {
    let site = Site::new().await;
    let session = site.admit("1", &[("admin", Role::Editor)]).await;
    let id = site.identity(&session).await.unwrap().person.unwrap();
    site.people.store.set_role(id, OwnerId::ADMIN, None).await.unwrap();
    assert!(site.identity(&session).await.is_some(), "not every request reads the database");
    site.clock.advance(Duration::from_secs(1));
    assert_eq!(site.identity(&session).await, None);
}

#[tokio::test]
async fn an_unknown_address_costs_a_hash_like_a_known_one() {
    assert!(Passwords::is_own_hash(NO_PASSWORD));
    let site = Site::new().await;
    let _places = site.people.attempts.try_take(STRANGER, usize::MAX).unwrap();
    let refused = site.people.sign_in(STRANGER, None, "nobody@example.com", PASSWORD).await;
    assert_matches!(refused, Err(PeopleError::Busy(_)), "it needs a permit to compute the hash");
}
