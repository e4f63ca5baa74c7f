//! The confirmation page for disabling, ending, deleting or handing over links, and for changing more links than were
//! ticked. It also asks for a missing tag.

use askama::Template;
use axum::http::StatusCode;
use axum::response::Response;
use stint_api::format::{number, sentence, time};
use stint_api::http::error::Problem;
use stint_api::http::html::layout::{Layout, Section, page};
use stint_api::http::html::session::Session;
use stint_api::http::site::zone::Zone;
use stint_api::http::state::Api;

use super::selection::{LastDeletion, name_of};
use super::{Action, ActionForm};
use crate::links::bin::{receiving_teams, team_names};
use crate::links::list::links;

/// How many links the page lists as examples if all matching links are selected.
const NAMED: usize = 10;

#[derive(Template)]
#[template(path = "links_ask.html")]
struct AskPage {
    layout: Layout,
    /// The short URLs of the selected links, without their scheme.
    names: Vec<String>,
    /// Such as `3,180 links`.
    count: String,
    has_more: bool,
    form: ActionForm,
    /// The teams that can get the links.
    teams: Vec<String>,
    last_deletion: Option<LastDeletion>,
    zone: Zone,
    /// What is wrong with the end that the user has entered.
    mistake: Option<String>,
    back: String,
}

pub(super) async fn ask(
    api: &Api,
    session: &Session,
    form: ActionForm,
    last_deletion: Option<LastDeletion>,
    zone: Zone,
    mistake: Option<Problem>,
) -> Result<Response, Problem> {
    let mut names = Vec::new();
    for code in form.code.iter().take(if form.all.is_some() { NAMED } else { usize::MAX }) {
        let (name, is_deleted) = name_of(api, session, code).await?;
        let is_gone = is_deleted && form.action != Action::Restore;
        names.push(if is_gone { format!("{name} (deleted in the meantime)") } else { name });
    }
    let teams =
        if form.action == Action::HandOver { receiving_teams(team_names(api, session).await?) } else { Vec::new() };
    let layout = Layout::new(api, Some(session), Section::Links);
    let count = if form.code.len() == 1 { "this link".to_owned() } else { links(form.code.len() as u64) };
    let (has_more, back) = (names.len() < form.code.len(), form.back(api));
    let status = mistake.as_ref().map_or(StatusCode::OK, |mistake| mistake.kind().status());
    let mistake = mistake.map(|mistake| sentence(mistake.detail()));
    Ok(page(status, &AskPage { layout, names, count, has_more, form, teams, last_deletion, zone, mistake, back }))
}

impl LastDeletion {
    fn links(&self) -> String {
        links(self.count as u64)
    }

    fn when(&self) -> String {
        time(self.since)
    }
}

impl AskPage {
    fn total(&self) -> String {
        number(self.form.code.len() as u64)
    }
}
