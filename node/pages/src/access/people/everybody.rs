//! `/ui/people/all`: operators find anybody, in whichever team.

use std::sync::Arc;

use askama::Template;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use serde::Deserialize;
use stint_api::http::error::Problem;
use stint_api::http::extract::Query;
use stint_api::http::html::layout::{Layout, Section, page};
use stint_api::http::html::note::{Note, SealedNote};
use stint_api::http::html::session::Session;
use stint_api::http::state::Api;
use stint_model::access::person::{Person, Team};

use super::rights;

pub(super) const PATH: &str = "/ui/people/all";
/// How many people one page shows.
const SHOWN: usize = 100;

#[derive(Template)]
#[template(path = "everybody.html")]
struct EverybodyPage {
    layout: Layout,
    note: Option<Note>,
    rows: Vec<Row>,
    search: String,
    /// How many people match the search.
    found: usize,
    /// The offset of the next page, if there is one.
    next: Option<usize>,
}

struct Row {
    rights: Vec<(&'static str, Option<Team>)>,
    person: Person,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Search {
    q: String,
    skip: usize,
}

pub(super) async fn show(
    State(api): State<Arc<Api>>,
    session: Session,
    sealed: SealedNote,
    Query(Search { q, skip }): Query<Search>,
) -> Result<Response, Problem> {
    let (mut people, wanted) = (api.people.everybody(&session.permit()?).await?, q.trim().to_lowercase());
    people.retain(|it| it.address.as_str().contains(&wanted) || it.name.as_str().to_lowercase().contains(&wanted));
    people.sort_by_key(Person::is_erased);
    let found = people.len();
    let rows = people.into_iter().skip(skip).take(SHOWN).map(|person| Row { rights: rights(&person), person });
    let shown = EverybodyPage {
        layout: Layout::new(&api, Some(&session), Section::People),
        note: sealed.open(&api, &session),
        rows: rows.collect(),
        search: q,
        found,
        next: Some(skip.saturating_add(SHOWN)).filter(|next| *next < found),
    };
    Ok(sealed.clear(&api, PATH, page(StatusCode::OK, &shown)))
}
