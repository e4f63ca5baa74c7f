//! After any invitations, role changes and removals, nobody can do more than the page "People" shows, and the page
//! shows no more than was given.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use proptest::strategy::ValueTree as _;
use proptest::test_runner::TestRunner;

use crate::support::people::{PASSWORD, is_open, number_of, token};
use crate::support::{Browser, TestNode};

const TEAMS: [&str; 2] = ["shop", "press"];
const PEOPLE: usize = 3;
/// Each role's form value and label, lowest first. A rank is an index into this list, and `None` is below all.
const RANKS: [(&str, &str); 4] =
    [("viewer", "Viewer"), ("editor", "Editor"), ("admin", "Team admin"), ("operator", "Operator")];
const ADMIN: usize = 2;
const OPERATOR: usize = 3;

#[derive(Clone, Copy, Debug)]
enum Kind {
    Invite,
    Accept,
    SetRole,
    Remove,
    RemoveEverywhere,
    ChangePassword,
}

#[derive(Clone, Copy, Debug)]
struct Step {
    kind: Kind,
    /// The index of the acting person. Values from [`PEOPLE`] on mean the admin key.
    actor: usize,
    person: usize,
    team: usize,
    rank: usize,
}

#[derive(Clone, Debug)]
struct Invitation {
    token: String,
    made: Step,
    is_reset: bool,
    /// Whether the invitation must never work again.
    is_over: bool,
}

/// A node, and a model of the roles that people were given.
struct World {
    /// The admin key's session in each team, and the team's number.
    teams: Vec<(Browser, String)>,
    /// The newest session of each person in each team, even if it should be over.
    sessions: BTreeMap<(usize, usize), Browser>,
    roles: BTreeMap<(usize, usize), usize>,
    operators: BTreeSet<usize>,
    invitations: Vec<Invitation>,
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let kind = prop_oneof![
        6 => Just(Kind::Invite),
        6 => Just(Kind::Accept),
        4 => Just(Kind::SetRole),
        2 => Just(Kind::Remove),
        1 => Just(Kind::RemoveEverywhere),
        1 => Just(Kind::ChangePassword),
    ];
    let parts = (kind, 0..2 * PEOPLE, 0..PEOPLE, 0..TEAMS.len(), 0..RANKS.len());
    let step = parts.prop_map(|(kind, actor, person, team, rank)| Step { kind, actor, person, team, rank });
    proptest::collection::vec(step, 150)
}

fn address(person: usize) -> String {
    format!("person{person}@example.com")
}

/// The highest rank whose requests a session is allowed.
async fn can_do(browser: &Browser) -> Option<usize> {
    let pages = ["/ui/links", "/ui/import", "/ui/keys", "/ui/teams"];
    for (rank, page) in pages.into_iter().enumerate().rev() {
        match browser.open(page).await.status.as_u16() {
            200 => return Some(rank),
            403 => {}
            303 => break,
            status => panic!("{page}: {status}"),
        }
    }
    None
}

impl World {
    fn given(&self, person: usize, team: usize) -> Option<usize> {
        let is_operator = person >= PEOPLE || self.operators.contains(&person);
        if is_operator { Some(OPERATOR) } else { self.roles.get(&(person, team)).copied() }
    }

    /// Whether the actor has the right to make this invitation or change.
    fn is_entitled(&self, Step { actor, team, rank, .. }: Step) -> bool {
        self.given(actor, team) >= Some(rank.max(ADMIN))
    }

    fn end_invitations(&mut self, is_hit: impl Fn(&Invitation) -> bool) {
        for invitation in &mut self.invitations {
            invitation.is_over |= is_hit(invitation);
        }
    }

    /// Takes a step. Returns whether the node has accepted it.
    async fn take(&mut self, step: Step) -> bool {
        let Step { kind, actor, person, team, rank } = step;
        let own = self.sessions.get(&(actor, team));
        let mut browser = if actor < PEOPLE { own.cloned() } else { Some(self.teams[team].0.clone()) };
        match (kind, &mut browser) {
            (Kind::Accept, _) => self.accept(step).await,
            (Kind::ChangePassword, _) => {
                let Some(mut own) = self.sessions.get(&(person, team)).cloned() else { return false };
                let answer = own.submit("/ui/account/password", &[("old", PASSWORD), ("new", PASSWORD)]).await;
                let is_changed = answer.header("location") == "/ui/account#done";
                self.end_invitations(|it| is_changed && it.is_reset && it.made.person == person);
                is_changed
            }
            (_, None) => false,
            (Kind::Invite, Some(browser)) => {
                let fields = [("address", &*address(person)), ("role", RANKS[rank].0)];
                if browser.submit("/ui/people", &fields).await.header("location") != "/ui/people" {
                    return false;
                }
                assert!(self.is_entitled(step), "{step:?}");
                let shown = browser.submit_and_follow("/ui/people", &fields).await;
                let is_reset = shown.text().contains("can choose a new password");
                let made = Step { rank: if is_reset { 0 } else { rank }, ..step };
                self.end_invitations(|it| (it.made.person, it.made.team) == (person, team));
                self.invitations.push(Invitation { token: token(&shown), made, is_reset, is_over: false });
                true
            }
            (Kind::SetRole | Kind::Remove | Kind::RemoveEverywhere, Some(browser)) => self.change(browser, step).await,
        }
    }

    /// Uses one of the newest invitations, whatever has happened since it was made.
    async fn accept(&mut self, step: Step) -> bool {
        let Some(invitation) = self.invitations.iter().rev().nth(step.person).cloned() else { return false };
        if self.teams[0].0.another().accept(&invitation.token, "Somebody", PASSWORD).await.status != 303 {
            return false;
        }
        assert!(!invitation.is_over, "{invitation:?}");
        let Step { person, team, rank, .. } = invitation.made;
        if invitation.is_reset {
            self.end_invitations(|it| it.is_reset && it.made.person == person);
        } else if rank == OPERATOR {
            self.operators.insert(person);
            self.roles.entry((person, team)).or_insert(0);
        } else {
            self.roles.insert((person, team), rank);
        }
        self.end_invitations(|it| it.token == invitation.token);
        true
    }

    async fn change(&mut self, browser: &mut Browser, step: Step) -> bool {
        let Step { kind, actor, person, team, rank } = step;
        if self.given(person, team).is_none() {
            return false;
        }
        let (action, needed) = match kind {
            Kind::SetRole => ("role", rank),
            Kind::Remove => ("remove", ADMIN),
            _ => ("remove-everywhere", OPERATOR),
        };
        let page = self.teams[team].0.page_of(&address(person)).await;
        let answer = browser.submit(&page, &[("do", action), ("role", RANKS[rank].0), ("confirmed", "yes")]).await;
        if !answer.header("location").starts_with("/ui/") {
            return false;
        }
        assert!(self.is_entitled(Step { rank: needed, ..step }), "{step:?}");
        assert!(self.given(actor, team) >= self.given(person, team), "{step:?}");
        let was_operator = self.operators.remove(&person);
        if action == "role" && rank == OPERATOR {
            self.operators.insert(person);
        } else if action == "role" {
            self.roles.insert((person, team), rank);
            self.end_invitations(|it| was_operator && it.made.person == person);
        } else {
            let is_everywhere = was_operator || action != "remove";
            self.roles.retain(|place, _| place.0 != person || (place.1 != team && !is_everywhere));
            let is_gone = self.roles.keys().all(|place| place.0 != person);
            self.end_invitations(|it| it.made.person == person && (is_gone || it.made.team == team));
        }
        true
    }

    /// Compares the page of each team with what was given, with what each session can do, and with the invitations.
    async fn check(&mut self, step: Step) {
        let lost: Vec<_> =
            self.invitations.iter().filter(|it| !self.is_entitled(it.made)).map(|it| it.token.clone()).collect();
        self.end_invitations(|it| lost.contains(&it.token));
        for team in 0..TEAMS.len() {
            let page = self.teams[team].0.open("/ui/people").await;
            for person in 0..PEOPLE {
                let row = page.text().split_once(&format!(">{}</small>", address(person)));
                let title = row.map(|(_, rest)| rest.split("nowrap\">").nth(1).unwrap().split('<').next().unwrap());
                let shown = title.map(|title| RANKS.iter().position(|rank| rank.1 == title).unwrap());
                assert_eq!(shown, self.given(person, team), "person {person} in team {team}, after {step:?}");
                assert_eq!(self.most_of(person, team).await, shown, "person {person} in team {team}, after {step:?}");
            }
            for invitation in self.invitations.iter().rev().take(8).filter(|it| it.made.team == team) {
                let title = if invitation.is_reset { "New password" } else { RANKS[invitation.made.rank].1 };
                let row = format!("{}<br><small class=\"muted\">{title},", address(invitation.made.person));
                let may_work = !invitation.is_over && page.text().contains(&row);
                assert!(
                    may_work || !is_open(&self.teams[0].0, &invitation.token).await,
                    "{invitation:?}, after {step:?}"
                );
            }
        }
    }

    /// A person's effective rank in a team, tested with their last session there, or else with a new session.
    async fn most_of(&mut self, person: usize, team: usize) -> Option<usize> {
        if let Some(session) = self.sessions.get(&(person, team))
            && let Some(rank) = can_do(session).await
        {
            return Some(rank);
        }
        let mut browser = self.teams[0].0.another();
        browser.sign_in_as(&address(person), PASSWORD).await;
        if browser.submit("/ui/teams/switch", &[("team", &self.teams[team].1)]).await.header("location") != "/ui/links"
        {
            return None;
        }
        let rank = can_do(&browser).await;
        self.sessions.insert((person, team), browser);
        rank
    }
}

#[tokio::test]
async fn nobody_can_do_more_than_the_page_people_shows() {
    // This signs in again and again as people who may not exist. Behind a proxy that names no client, that has no limit.
    let node = TestNode::start_with(&[("http.trusted_proxies", "127.0.0.1")]).await;
    let mut teams = Vec::new();
    for name in TEAMS {
        let browser = Browser::in_new_team(&node.client(), &node.key, name).await;
        let number = number_of(&browser, name).await;
        teams.push((browser, number));
    }
    let mut world = World {
        teams,
        sessions: BTreeMap::new(),
        roles: BTreeMap::new(),
        operators: BTreeSet::new(),
        invitations: Vec::new(),
    };
    let mut accepted = 0;
    for step in steps().new_tree(&mut TestRunner::default()).unwrap().current() {
        if world.take(step).await {
            accepted += 1;
            world.check(step).await;
        }
    }
    assert!(accepted >= 30, "only {accepted} steps have changed something");
}
