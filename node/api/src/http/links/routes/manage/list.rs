//! `GET /api/v1/links`: lists and searches links.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use serde::{Deserialize, Serialize};
use stint_model::access::permit::Whose;
use stint_model::links::link::Link;
use stint_model::links::ports::link_search::ClickPosition;
use stint_model::links::ports::link_store::ListPosition;
use stint_service::links::lists::ListRequest;
use utoipa::{IntoParams, ToSchema};

use crate::http::error::documented::{AccessProblems, ServerProblems};
use crate::http::error::{Problem, ProblemBody, ProblemKind};
use crate::http::extract::{Authenticated, Query, page_size};
use crate::http::links::wire::links::LinkResponse;
use crate::http::links::wire::parameters::{on_domain, whose};
use crate::http::state::Api;

/// A page of links.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct ListLinksResponse {
    /// The links, in the order of `sort`.
    links: Vec<LinkResponse>,
    /// Pass this as `cursor` to get the next page. It is null on the last page.
    next_cursor: Option<String>,
}

/// Which links to list.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct ListLinksParams {
    /// Only links whose code, names, target, title, notes or tags contain all words of this text, in any order and
    /// case. A short URL finds its link. One or two ASCII characters find only links whose code, name, title or a tag
    /// is exactly this text.
    q: Option<String>,
    /// Only links with this tag.
    tag: Option<String>,
    /// Only links on the short domain with this host.
    #[param(example = "go.example.com")]
    domain: Option<String>,
    /// The number of an owner, or `all`. Only for API keys with the scope `admin`. The default is the key's own owner.
    #[param(pattern = "^(all|[+-]?[0-9]+)$")]
    owner: Option<String>,
    /// Whether deleted links are listed as well. Only with `owner=all`.
    deleted: Option<bool>,
    /// Whether to include the hashes of passwords, for an export. Ignored unless the key has the scope `links:write`.
    password_hashes: Option<bool>,
    /// Whether to include each link's `team` and total `clicks`, for an export.
    details: Option<bool>,
    /// `newest` (default) or `clicks`. By clicks, only links are listed that were followed at least once, and `q`,
    /// `tag` and `deleted` can't be used.
    #[param(inline)]
    sort: Option<ListOrder>,
    /// The `next_cursor` of the previous page.
    cursor: Option<String>,
    /// The maximum number of links, 1 to 1,000. The default is 100. A page also ends when its links have 2 MiB, so only
    /// `next_cursor` says whether there are more.
    #[param(minimum = 1, maximum = 1000)]
    limit: Option<usize>,
}

/// The order of a list.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum ListOrder {
    /// The newest links first.
    Newest,
    /// The links with the most clicks first.
    Clicks,
}

/// List links
///
/// The newest links come first, or those with the most clicks. Lists and searches take about the same time however many
/// links there are.
#[utoipa::path(
    get,
    path = "/api/v1/links",
    tag = "Links",
    params(ListLinksParams),
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 200, description = "A page of links", body = ListLinksResponse),
        (status = 400, description = "`invalid-query`", body = ProblemBody, content_type = "application/problem+json"),
        AccessProblems,
        ServerProblems,
    )
)]
pub(crate) async fn list_links(
    State(api): State<Arc<Api>>,
    authenticated: Authenticated,
    Query(params): Query<ListLinksParams>,
) -> Result<Json<ListLinksResponse>, Problem> {
    // Check the domain before the scope, so that even a write-only API key learns whether a host is a short domain.
    let domain = on_domain(&api, params.domain.as_deref()).await?;
    let reader = authenticated.permit()?;
    let (whose, limit) = (whose(params.owner.as_deref())?, page_size(params.limit)?);
    let with_hashes = params.password_hashes == Some(true);
    let with_details = params.details == Some(true);
    let teams = if with_details { Some(api.links.team_names(&reader).await?) } else { None };
    let show = |link: &Link, clicks| {
        let mut shown = LinkResponse::new(&api, link);
        shown.clicks = clicks;
        shown.team = teams.as_ref().and_then(|teams| teams.get(&link.owner).cloned());
        shown.password_hash = link.options().password_hash.clone().filter(|hash| with_hashes && !hash.is_empty());
        shown
    };
    if params.sort == Some(ListOrder::Clicks) {
        let page = api.lists.list_by_clicks(&reader, whose, domain, params.after_clicks(&api)?, limit).await?;
        return Ok(Json(ListLinksResponse {
            links: page.links.iter().map(|(link, clicks)| show(link, Some(*clicks))).collect(),
            next_cursor: page.next.map(|position| api.cursors.seal_clicks(position)),
        }));
    }
    let after = params.after(&api)?;
    if whose == Whose::All && params.tag.is_some() {
        return Err(Problem::new(ProblemKind::InvalidQuery, "`tag` can't be used with `owner=all`; name one owner"));
    }
    let deleted = params.deleted.unwrap_or(false);
    if whose != Whose::All && deleted {
        return Err(Problem::new(ProblemKind::InvalidQuery, "`deleted` can only be used with `owner=all`"));
    }
    let request =
        ListRequest { whose, tags: params.tag.into_iter().collect(), domain, search: params.q, deleted, after, limit };
    let page = api.lists.list(&reader, request).await?;
    let totals = if with_details { Some(api.stats.totals(&reader, &page.links).await?) } else { None };
    let clicks = |link: &Link| Some(totals.as_ref()?.get(&link.key).map_or(0, |clicks| clicks.cast_signed()));
    Ok(Json(ListLinksResponse {
        links: page.links.iter().map(|link| show(link, clicks(link))).collect(),
        next_cursor: page.next.map(|position| api.cursors.seal(position)),
    }))
}

impl ListLinksParams {
    fn after(&self, api: &Api) -> Result<Option<ListPosition>, Problem> {
        self.cursor.as_ref().map(|cursor| api.cursors.open(cursor).ok_or_else(invalid_cursor)).transpose()
    }

    /// The position in a list by clicks, which can't be filtered.
    fn after_clicks(&self, api: &Api) -> Result<Option<ClickPosition>, Problem> {
        if self.q.is_some() || self.tag.is_some() || self.deleted.is_some() {
            let detail = "`sort=clicks` can't be combined with `q`, `tag` or `deleted`";
            return Err(Problem::new(ProblemKind::InvalidQuery, detail));
        }
        self.cursor.as_ref().map(|cursor| api.cursors.open_clicks(cursor).ok_or_else(invalid_cursor)).transpose()
    }
}

fn invalid_cursor() -> Problem {
    let detail = "`cursor` must be the `next_cursor` of an earlier answer to the same request, unchanged; leave it \
                  out to begin again";
    Problem::new(ProblemKind::InvalidQuery, detail)
}
