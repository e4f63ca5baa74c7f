//! `/ui/people`: the people of a team and its open invitations. Its admins invite others here.

mod everybody;
mod key_choices;
mod person;

use std::sync::Arc;

use askama::Template;
use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use axum::routing::{get, post};
use serde::Deserialize;
use stint_api::format::sentence;
use stint_api::http::error::Problem;
use stint_api::http::extract::parse_field;
use stint_api::http::html::form::CheckedForm;
use stint_api::http::html::layout::{Layout, Section, page};
use stint_api::http::html::note::{Note, SealedNote};
use stint_api::http::html::session::Session;
use stint_api::http::state::Api;
use stint_model::access::permit::{ManageTeam, Permit};
use stint_model::access::person::{Address, Membership, Person, Rank, Role, Team};
use stint_model::access::ports::people_store::Invitation;
use stint_service::access::people::PeopleError;

const PATH: &str = "/ui/people";

pub(crate) fn routes() -> Router<Arc<Api>> {
    Router::new()
        .route("/ui/people", get(show).post(invite))
        .route("/ui/people/all", get(everybody::show))
        .route("/ui/people/withdraw", post(withdraw))
        .route("/ui/people/{id}", get(person::show).post(person::act))
}

#[derive(Template)]
#[template(path = "people.html")]
struct PeoplePage {
    layout: Layout,
    note: Option<Note>,
    people: Vec<PersonRow>,
    invitations: Vec<InvitationRow>,
    choices: Vec<Choice>,
    is_sso_only: bool,
    /// The email address of a refused invitation, to fill the form again.
    address: String,
    error: Option<String>,
}

struct PersonRow {
    person: Person,
    role: &'static str,
    is_self: bool,
}

struct InvitationRow {
    address: Address,
    role: &'static str,
    until: String,
    may_withdraw: bool,
}

/// A role, or "Operator", as an option in a form.
struct Choice {
    value: &'static str,
    title: &'static str,
    help: &'static str,
    is_chosen: bool,
}

#[derive(Deserialize)]
struct InviteForm {
    address: String,
    #[serde(default)]
    role: String,
}

async fn show(State(api): State<Arc<Api>>, session: Session, sealed: SealedNote) -> Result<Response, Problem> {
    let shown = PeoplePage::load(&api, &session, Rank::Member(Role::Editor)).await?;
    let shown = page(StatusCode::OK, &PeoplePage { note: sealed.open(&api, &session), ..shown });
    Ok(sealed.clear(&api, PATH, shown))
}

async fn invite(
    State(api): State<Arc<Api>>,
    CheckedForm { session, form }: CheckedForm<InviteForm>,
) -> Result<Response, Problem> {
    let (by, rank) = (session.permit()?, parse_field("role", &form.role)?);
    let invited = match form.address.parse() {
        Ok(address) => send_invitation(&api, &session, &by, address, rank).await,
        Err(error) => Err(PeopleError::Address(error)),
    };
    match invited {
        Err(error @ (PeopleError::Address(_) | PeopleError::NotGoverned | PeopleError::TeamFull)) => {
            let (shown, problem) = (PeoplePage::load(&api, &session, rank).await?, Problem::from(error));
            let error = Some(sentence(problem.detail()));
            Ok(page(problem.kind().status(), &PeoplePage { address: form.address, error, ..shown }))
        }
        invited => Ok(invited?),
    }
}

/// Makes an invitation, and leads to the page that shows its link.
async fn send_invitation(
    api: &Api,
    session: &Session,
    by: &Permit<ManageTeam>,
    address: Address,
    rank: Rank,
) -> Result<Response, PeopleError> {
    let invited = api.people.invite(by, &session.credential, session.end, address, rank).await?;
    let (secret, Invitation { address, rank, expires_at, .. }) = invited;
    let period = if expires_at == session.end {
        format!("until your session ends at {}", session.zone.time(expires_at))
    } else {
        "within 7 days".to_owned()
    };
    let text = match rank {
        Some(_) => format!("Send this link to {address}. It works once, {period}."),
        None => format!(
            "{address} is in this team, and can choose a new password with this link, {period}. Their role stays as it \
             is: you can change it on their page."
        ),
    };
    let link = format!("{}/ui/invitation?token={}", api.settings.public_url, secret.expose());
    Ok(Note { text, secret: Some(link) }.send_to(api, session, PATH))
}

async fn withdraw(
    State(api): State<Arc<Api>>,
    CheckedForm { session, form }: CheckedForm<InviteForm>,
) -> Result<Response, Problem> {
    let (by, address): (_, Address) = (session.permit()?, parse_field("address", &form.address)?);
    let text = match api.people.withdraw(&by, &address).await {
        Err(PeopleError::NoInvitation) => format!("{address} has no open invitation. It may have been used already."),
        withdrawn => withdrawn.map(|()| format!("The invitation of {address} is withdrawn."))?,
    };
    Ok(Note::saying(text).send_to(&api, &session, PATH))
}

impl PeoplePage {
    async fn load(api: &Api, session: &Session, chosen: Rank) -> Result<Self, Problem> {
        let by = &session.permit()?;
        let (people, invitations) = (api.people.members(by).await?, api.people.invitations(by).await?);
        let person = |person: Person| PersonRow {
            role: person.rank_in(by.caller.owner).map_or("Removed", title),
            is_self: by.person == Some(person.id),
            person,
        };
        let invitation = |invitation: Invitation| InvitationRow {
            role: invitation.rank.map_or("New password", title),
            until: session.zone.time(invitation.expires_at),
            may_withdraw: by.is_operator() || invitation.rank != Some(Rank::Operator),
            address: invitation.address,
        };
        Ok(Self {
            layout: Layout::new(api, Some(session), Section::People),
            note: None,
            people: people.into_iter().map(person).collect(),
            invitations: invitations.into_iter().map(invitation).collect(),
            choices: choices(by, Some(chosen)),
            is_sso_only: api.people.is_sso_only(),
            address: String::new(),
            error: None,
        })
    }
}

/// The status of a page that shows a form again, because of this error.
pub(super) const fn refusal_status(error: &PeopleError) -> StatusCode {
    match error {
        PeopleError::Stale | PeopleError::Team(_) => StatusCode::CONFLICT,
        _ => StatusCode::UNPROCESSABLE_ENTITY,
    }
}

/// A person's roles as labels, such as "Editor" or "Barred", each with its team. `None` if it isn't about one team.
fn rights(person: &Person) -> Vec<(&'static str, Option<Team>)> {
    if person.is_removed {
        return vec![("Removed from all teams", None)];
    }
    let mut rights = if person.is_operator { vec![("Operator, in all teams", None)] } else { Vec::new() };
    for Membership { team, role } in &person.memberships {
        rights.push((role.map_or("Barred", |role| title(Rank::Member(role))), Some(team.clone())));
    }
    if rights.is_empty() {
        rights.push(("No role", None));
    }
    rights
}

/// The display name of a rank, which is a role in a team or "Operator".
pub(super) const fn title(rank: Rank) -> &'static str {
    match rank {
        Rank::Member(Role::Viewer) => "Viewer",
        Rank::Member(Role::Editor) => "Editor",
        Rank::Member(Role::TeamAdmin) => "Team admin",
        Rank::Operator => "Operator",
    }
}

/// Describes a rank's rights, worded to continue the phrase "somebody who …".
pub(super) const fn help(rank: Rank) -> &'static str {
    match rank {
        Rank::Member(Role::Viewer) => "sees the team’s links and their statistics",
        Rank::Member(Role::Editor) => "makes, changes and deletes the team’s links",
        Rank::Member(Role::TeamAdmin) => "manages the team’s links, people and API keys",
        Rank::Operator => "can do everything, in all teams",
    }
}

/// The roles that the signed-in user may assign, as form options. Only operators can assign "Operator".
fn choices(by: &Permit<ManageTeam>, chosen: Option<Rank>) -> Vec<Choice> {
    let ranks = Rank::ALL.into_iter().filter(|rank| by.is_operator() || *rank != Rank::Operator);
    let choice = |rank: Rank| Choice {
        value: rank.as_str(),
        title: title(rank),
        help: help(rank),
        is_chosen: chosen == Some(rank),
    };
    ranks.map(choice).collect()
}
