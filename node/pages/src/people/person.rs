//! `/ui/people/{id}`: a team's admins change somebody's role, reset their password, or remove them.

use std::sync::Arc;

use askama::Template;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Redirect, Response};
use serde::Deserialize;
use stint_api::http::error::{Problem, ProblemKind};
use stint_api::http::extract::parse_field;
use stint_api::http::html::layout::{Layout, Section, page};
use stint_api::http::html::note::Note;
use stint_api::http::html::session::{CheckedForm, Session};
use stint_api::http::state::Api;
use stint_model::domain::permit::{ManageTeam, Permit};
use stint_model::domain::person::{PersonId, Rank, Role};
use stint_service::people::PeopleError;
use stint_service::people::members::{Member, Removal};

use super::{Choice, PATH, choices, send_invitation, title};

#[derive(Template)]
#[template(path = "person.html")]
struct PersonPage {
    layout: Layout,
    member: Member,
    /// Their rank. `None` if they were removed.
    role: Option<&'static str>,
    /// Their other teams, which only an operator sees.
    elsewhere: Vec<String>,
    choices: Vec<Choice>,
}

/// The question before somebody gives up a rank that nobody else has.
#[derive(Template)]
#[template(path = "person_last.html")]
struct LastPage {
    layout: Layout,
    id: i64,
    is_operator: bool,
    form: ActionForm,
}

#[derive(Deserialize)]
pub(super) struct ActionForm {
    #[serde(rename = "do")]
    action: String,
    #[serde(default)]
    role: String,
    #[serde(default)]
    confirmed: String,
}

type Number = Result<Path<i64>, PathRejection>;

fn person_id(number: Number) -> Result<PersonId, PeopleError> {
    number.map(|Path(id)| PersonId(id)).map_err(|_| PeopleError::NoPerson)
}

pub(super) async fn show(State(api): State<Arc<Api>>, session: Session, number: Number) -> Result<Response, Problem> {
    let by = session.permit()?;
    let member = api.people.member(&by, person_id(number)?).await?;
    let rank = member.person.rank_in(by.caller.owner);
    let elsewhere = member.person.roles().filter(|(team, _)| by.is_operator() && team.id != by.caller.owner);
    let elsewhere = elsewhere.map(|(team, _)| team.name.to_string()).collect();
    let (layout, choices) = (Layout::new(&api, Some(&session), Section::People), choices(&by, rank));
    Ok(page(StatusCode::OK, &PersonPage { layout, member, role: rank.map(title), elsewhere, choices }))
}

pub(super) async fn act(
    State(api): State<Arc<Api>>,
    number: Number,
    CheckedForm { session, form }: CheckedForm<ActionForm>,
) -> Result<Response, Problem> {
    let (by, id) = (session.permit()?, person_id(number)?);
    let (people, is_confirmed) = (&api.people, form.confirmed == "yes");
    let done = match form.action.as_str() {
        "role" => {
            let rank = parse_field("role", &form.role)?;
            let changed = people.set_rank(&by, id, rank, is_confirmed).await;
            changed.map(|person| format!("{} now has the role “{}”.", person.address, title(rank)))
        }
        action @ ("remove" | "remove-everywhere") => {
            let removal = if action == "remove" { Removal::FromTeam } else { Removal::Everywhere };
            let removed = people.remove(&by, id, removal, is_confirmed).await;
            removed.map(|person| format!("{} is removed, and signed out.", person.address))
        }
        "readmit" => {
            let readmitted = people.let_back_in(&by, id).await;
            readmitted.map(|person| format!("{} can sign in again, and is then listed here.", person.address))
        }
        "reset" => return Ok(reset(&api, &session, &by, id).await?),
        _ => return Err(Problem::field(ProblemKind::InvalidField, "do", "press one of the buttons")),
    };
    match done {
        Err(PeopleError::Last(rank)) => {
            let layout = Layout::new(&api, Some(&session), Section::People);
            Ok(page(StatusCode::CONFLICT, &LastPage { layout, id: id.0, is_operator: rank == Rank::Operator, form }))
        }
        // The visitor may no longer see the list.
        Ok(_) if by.person == Some(id) => {
            Ok(Redirect::to(&format!("{}/ui/account", api.settings.base_path())).into_response())
        }
        done => Ok(Note::saying(done?).send_to(&api, &session, PATH)),
    }
}

async fn reset(api: &Api, session: &Session, by: &Permit<ManageTeam>, id: PersonId) -> Result<Response, PeopleError> {
    let person = api.people.member(by, id).await?.person;
    if person.is_from_provider() {
        return Err(PeopleError::FromProvider);
    }
    // An invitation of somebody who is in the team doesn't change their role.
    send_invitation(api, session, by, person.address, Rank::Member(Role::Viewer)).await
}
