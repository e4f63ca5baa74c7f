//! `/ui/teams/{id}`: an operator renames a team, or removes an empty one.

use std::sync::Arc;

use askama::Template;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::Response;
use serde::Deserialize;
use stint_api::format::sentence;
use stint_api::http::error::Problem;
use stint_api::http::html::form::CheckedForm;
use stint_api::http::html::layout::{Layout, Section, page};
use stint_api::http::html::note::Note;
use stint_api::http::html::session::Session;
use stint_api::http::state::Api;
use stint_model::access::OwnerId;
use stint_model::access::permit::{Administer, Permit};
use stint_model::access::person::Team;
use stint_model::values::label::Title;
use stint_service::access::people::PeopleError;
use stint_service::access::people::teams::TeamState;

use super::PATH;
use crate::access::login::continue_session;
use crate::access::people::refusal_status;

#[derive(Template)]
#[template(path = "team.html")]
struct TeamPage {
    layout: Layout,
    team: Team,
    against_renaming: Option<String>,
    against_removal: Option<String>,
    /// The name in the form.
    name: String,
    /// The error message if the submitted form was refused.
    refusal: Option<String>,
}

#[derive(Deserialize)]
pub(super) struct ActionForm {
    #[serde(rename = "do")]
    action: Action,
    #[serde(default)]
    name: String,
    /// The team's name when the form was opened, to detect a concurrent change.
    seen: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum Action {
    Rename,
    Remove,
}

type Number = Result<Path<i64>, PathRejection>;

fn team_id(number: Number) -> Result<OwnerId, PeopleError> {
    number.map(|Path(id)| OwnerId(id)).map_err(|_| PeopleError::NoTeam)
}

pub(super) async fn show(State(api): State<Arc<Api>>, session: Session, number: Number) -> Result<Response, Problem> {
    let by = session.permit()?;
    Ok(page(StatusCode::OK, &TeamPage::load(&api, &session, &by, team_id(number)?).await?))
}

pub(super) async fn act(
    State(api): State<Arc<Api>>,
    number: Number,
    CheckedForm { session, form }: CheckedForm<ActionForm>,
) -> Result<Response, Problem> {
    let (by, id) = (session.permit()?, team_id(number)?);
    let done = match (&form.action, form.name.trim().parse::<Title>()) {
        (Action::Rename, Ok(name)) => {
            let renamed = api.people.rename_team(&by, id, form.seen.as_deref(), &name).await;
            renamed.map(|()| format!("The team is now called “{name}”."))
        }
        (Action::Rename, Err(_)) => Err(PeopleError::UnfitName),
        (Action::Remove, _) => match api.people.remove_team(&by, id).await {
            // The session's current team was removed, so switch to the team `admin`.
            Ok(_) if id == by.caller.owner => {
                return Ok(continue_session(&api, &session, &session.credential.in_team(Team::admin()), PATH));
            }
            removed => removed.map(|team| format!("The team “{}” is removed.", team.name)),
        },
    };
    match done {
        Err(
            error @ (PeopleError::UnfitName | PeopleError::TeamNameTaken | PeopleError::Stale | PeopleError::Team(_)),
        ) => {
            let mut shown = TeamPage::load(&api, &session, &by, id).await?;
            shown.refusal = Some(sentence(&error.to_string()));
            if matches!(form.action, Action::Rename) {
                shown.name = form.name;
            }
            Ok(page(refusal_status(&error), &shown))
        }
        done => Ok(Note::saying(done?).send_to(&api, &session, PATH)),
    }
}

impl TeamPage {
    async fn load(api: &Api, session: &Session, by: &Permit<Administer>, id: OwnerId) -> Result<Self, Problem> {
        let TeamState { team, against_renaming, against_removal } = api.people.team(by, id).await?;
        Ok(Self {
            layout: Layout::new(api, Some(session), Section::People),
            name: team.name.to_string(),
            team,
            against_renaming: against_renaming.map(|why| sentence(&why.to_string())),
            against_removal: against_removal.map(|why| sentence(&why.to_string())),
            refusal: None,
        })
    }
}
