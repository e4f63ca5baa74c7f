//! `/ui/statistics`: the statistics of a team's links, or of those with a tag, on a domain or in a campaign.

use std::sync::Arc;

use askama::Template;
use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use axum::routing::get;
use stint_api::http::error::Problem;
use stint_api::http::extract::Query;
use stint_api::http::html::layout::{Layout, Section, page};
use stint_api::http::html::session::Session;
use stint_api::http::links::wire::parameters::{on_domain, whose};
use stint_api::http::site::zone::Zone;
use stint_api::http::state::Api;
use stint_model::access::permit::{Permit, ReadLinks, Whose};
use stint_model::values::label::spellings;
use stint_service::links::stats::Selection;
use stint_service::links::stats::shared::Shown;

use super::sharing::{Shares, Sharing};
use super::{Audience, Statistics, StatisticsQuery, sharing};
use crate::links::parts::domain_choice;
use crate::links::parts::domain_choice::Choice;
use crate::links::parts::file_name::name_table;
use crate::own_links;

pub(crate) fn routes() -> Router<Arc<Api>> {
    Router::new().route("/ui/statistics", get(show))
}

#[derive(Template)]
#[template(path = "statistics_page.html")]
struct StatisticsPage {
    layout: Layout,
    /// The hosts among which the visitor can choose.
    domains: Vec<Choice>,
    statistics: Statistics,
    /// The form for sharing the statistics, if the page is about one tag.
    sharing: Option<Sharing>,
    /// The list of the team's shared statistics. Empty if the page has a filter.
    shared: Shares,
}

async fn show(
    State(api): State<Arc<Api>>,
    session: Session,
    zone: Zone,
    Query(mut query): Query<StatisticsQuery>,
) -> Result<Response, Problem> {
    // Tags belong to one team, so the statistics of all owners ignore the tag filter.
    if query.owner == "all" {
        query.tag.clear();
    }
    if !query.tag.is_empty() {
        query.domain.clear();
    }
    let selection = select(&api, &session.permit()?, &query).await?;
    let team = if query.owner == "all" { "all teams" } else { session.identity.team_name.as_str() };
    let statistics = match Statistics::load_or_save(&api, selection, query, &zone, Audience::Team).await? {
        Ok(statistics) => statistics,
        Err(file) => return Ok(name_table(file, "statistics", team)),
    };
    let StatisticsQuery { tag, domain, owner, campaign, .. } = &statistics.query;
    let sharing = if owner.is_empty() && !tag.is_empty() {
        Sharing::load(&api, &session, &Shown::Tag(tag.clone())).await?
    } else {
        None
    };
    let shared = if [tag, domain, owner, campaign].iter().all(|filter| filter.is_empty()) {
        sharing::of_team(&api, &session, &statistics.query).await?
    } else {
        Shares::default()
    };
    let layout = Layout::new(&api, Some(&session), Section::Statistics);
    let domains = domain_choice::for_filter(&api, session.identity.caller, domain);
    Ok(page(StatusCode::OK, &StatisticsPage { layout, domains, statistics, sharing, shared }))
}

async fn select(api: &Api, reader: &Permit<ReadLinks>, query: &StatisticsQuery) -> Result<Selection, Problem> {
    let whose: Whose = if query.owner.is_empty() { own_links(api, reader.caller) } else { whose(Some(&query.owner))? };
    if query.tag.is_empty() {
        return Ok(Selection::links(reader, whose, on_domain(api, Some(&query.domain)).await?)?);
    }
    let spellings = spellings(std::slice::from_ref(&query.tag), &api.lists.tags(reader, whose).await?);
    Ok(api.stats.with_current_links(Selection::tag(reader, whose, spellings)?).await?)
}
