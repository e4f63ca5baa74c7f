//! `/ui/statistics`: the statistics of a team's links, or of those with a tag, on a domain or in a campaign.

use std::sync::Arc;

use askama::Template;
use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use axum::routing::get;

use super::statistics::{Audience, Statistics, StatisticsQuery};
use crate::domain::label::spellings;
use crate::domain::permit::{Permit, ReadLinks, Whose};
use crate::http::error::Problem;
use crate::http::extract::Query;
use crate::http::html::layout::{Layout, Section, page};
use crate::http::html::session::Session;
use crate::http::html::zone::Zone;
use crate::http::routes::links::list::{on_domain, whose};
use crate::http::state::Api;
use crate::http::ui::domain_choice::{self, Choice};
use crate::http::ui::own_links;
use crate::http::ui::sharing::{self, Sharing};
use crate::service::lists::Among;
use crate::service::shared_stats::Shown;
use crate::service::stats::Selection;

/// The routes of this page.
pub(super) fn routes() -> Router<Arc<Api>> {
    Router::new().route("/ui/statistics", get(show))
}

/// The template of the page.
#[derive(Template)]
#[template(path = "statistics_page.html")]
struct StatisticsPage {
    layout: Layout,
    /// The hosts among which the visitor can choose.
    domains: Vec<Choice>,
    statistics: Statistics,
    /// For a tag.
    sharing: Option<Sharing>,
    /// For the whole team: the name and the page of everything that it shares.
    shared: Vec<(String, String)>,
}

async fn show(
    State(api): State<Arc<Api>>,
    session: Session,
    zone: Zone,
    Query(mut query): Query<StatisticsQuery>,
) -> Result<Response, Problem> {
    // Tags belong to a team.
    if query.owner == "all" {
        query.tag.clear();
    }
    if !query.tag.is_empty() {
        query.domain.clear();
    }
    let selection = select(&api, &session.permit()?, &query).await?;
    let statistics = match Statistics::load_or_save(&api, selection, query, &zone, Audience::Team).await? {
        Ok(statistics) => statistics,
        Err(file) => return Ok(file),
    };
    let StatisticsQuery { tag, domain, owner, campaign, .. } = &statistics.query;
    let (sharing, shared) = match (owner.is_empty() && domain.is_empty() && campaign.is_empty(), tag.is_empty()) {
        (true, true) => (None, sharing::of_team(&api, &session).await?),
        (true, false) => (Sharing::load(&api, &session, &Shown::Tag(tag.clone())).await?, Vec::new()),
        (false, _) => (None, Vec::new()),
    };
    let layout = Layout::new(&api, Some(&session), Section::Statistics);
    let domains = domain_choice::for_filter(&api, session.identity.caller, domain);
    Ok(page(StatusCode::OK, &StatisticsPage { layout, domains, statistics, sharing, shared }))
}

async fn select(api: &Api, reader: &Permit<ReadLinks>, query: &StatisticsQuery) -> Result<Selection, Problem> {
    let whose: Whose = if query.owner.is_empty() { own_links(api, reader.caller) } else { whose(Some(&query.owner))? };
    let tags = match &query.tag {
        tag if tag.is_empty() => Vec::new(),
        tag => spellings(std::slice::from_ref(tag), &api.lists.tags(reader, whose).await?),
    };
    let among = Among::new(reader, whose, on_domain(api, Some(&query.domain)).await?, tags)?;
    Ok(api.ranks.with_current_links(Selection::of_links(reader, among)).await?)
}
