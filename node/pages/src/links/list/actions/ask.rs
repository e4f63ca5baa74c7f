//! The confirmation page for disabling, ending, deleting or handing over links, and for changing more links than were
//! ticked. It also asks for a missing tag.

use askama::Template;
use axum::http::StatusCode;
use axum::response::Response;
use stint_api::format::{number, sentence};
use stint_api::http::error::Problem;
use stint_api::http::html::layout::{Layout, Section, page};
use stint_api::http::html::session::Session;
use stint_api::http::links::find_link::find;
use stint_api::http::site::zone::Zone;
use stint_api::http::state::Api;
use stint_model::access::OwnerId;

use super::selection::{LastDeletion, name_of};
use super::{Action, ActionForm};
use crate::links::bin::{receiving_teams, team_names};
use crate::links::list::filter::Filter;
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
    /// Whether an operator is about to disable a link that its team can enable again.
    is_for_other_team: bool,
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
        let is_gone = is_deleted && !form.is_in_bin();
        names.push(if is_gone { format!("{name} (deleted in the meantime)") } else { name });
    }
    let teams =
        if form.action == Action::HandOver { receiving_teams(team_names(api, session).await?) } else { Vec::new() };
    let layout = Layout::new(api, Some(session), Section::Links);
    let is_for_other_team =
        layout.is_admin && form.action == Action::Disable && has_other_team(api, session, &form).await;
    let count = if form.code.len() == 1 { "this link".to_owned() } else { links(form.code.len() as u64) };
    let (has_more, back) = (names.len() < form.code.len(), form.back(api));
    let status = mistake.as_ref().map_or(StatusCode::OK, |mistake| mistake.kind().status());
    let mistake = mistake.map(|mistake| sentence(mistake.detail()));
    Ok(page(
        status,
        &AskPage { layout, names, count, has_more, is_for_other_team, form, teams, last_deletion, zone, mistake, back },
    ))
}

/// Whether a selected link belongs to a team, other than the built-in ones. Without `owner=all`, all links of a list
/// have the same team, so the first one tells.
async fn has_other_team(api: &Api, session: &Session, form: &ActionForm) -> bool {
    if Filter::parse(&form.list).is_ok_and(|filter| filter.is_for_all()) {
        return true;
    }
    let (Ok(reader), Some(code)) = (session.permit(), form.code.first()) else { return false };
    let link = find(api, code, &reader).await;
    link.is_ok_and(|link| link.owner != OwnerId::ADMIN && link.owner != OwnerId::ANONYMOUS)
}

impl LastDeletion {
    fn links(&self) -> String {
        links(self.count as u64)
    }

    fn when(&self, zone: &Zone) -> String {
        zone.time(self.since)
    }
}

impl AskPage {
    fn total(&self) -> String {
        number(self.form.code.len() as u64)
    }
}
