//! The actions `url-stats`, `stats` and `db-stats`. They show the links of the sender's owner.

use std::collections::HashSet;

use stint_model::access::permit::{Permit, ReadLinks, Whose};
use stint_model::links::link::Link;
use stint_model::links::short_domain::on_domain::OnDomain;
use stint_model::ports::entropy::random_128;
use stint_service::links::lists::ListRequest;
use stint_service::links::stats::Selection;

use super::output::{Fields, Output};
use super::params::Params;
use super::{date, title};
use crate::http::error::{Problem, ProblemKind};
use crate::http::state::Api;

/// The response of the statistics actions if the format is plain text.
pub(super) const NOT_SIMPLE: &str = "Need either XML or JSON format for stats";
/// `stats` reads one page of a list, which has at most this many links.
const MAX_LINKS: usize = 1000;

pub(super) fn of_link(api: &Api, link: &Link, clicks: u64) -> Output {
    success(Fields::default().with("link", describe(api, link, clicks)))
}

pub(super) async fn of_all(api: &Api, reader: &Permit<ReadLinks>) -> Result<Output, Problem> {
    Ok(success(Fields::default().with("db-stats", totals(api, reader).await?)))
}

pub(super) async fn of_links(api: &Api, reader: &Permit<ReadLinks>, params: &Params) -> Result<Output, Problem> {
    let number = |name| if params.get(name).is_empty() { Some(0) } else { params.get(name).parse::<usize>().ok() };
    let range = number("start").zip(number("limit")).filter(|(start, limit)| start.saturating_add(*limit) <= MAX_LINKS);
    let (start, limit) = range.ok_or_else(|| {
        let detail = format!("`start` and `limit` must be numbers whose sum is at most {MAX_LINKS}");
        Problem::new(ProblemKind::InvalidQuery, detail)
    })?;
    let links = if limit == 0 { Vec::new() } else { sorted(api, reader, params.get("filter"), start + limit).await? };
    let mut fields = Fields::default();
    if links.len() > start {
        let mut shown = Fields::default();
        for (position, (link, clicks)) in (1..=limit).zip(&links[start..]) {
            shown = shown.with(&format!("link_{position}"), describe(api, link, *clicks));
        }
        fields = fields.with("links", shown);
    }
    Ok(success(fields.with("stats", totals(api, reader).await?)))
}

/// Links with their clicks, sorted as YOURLS's `filter` says. Returns at least `count` links if that many exist.
async fn sorted(
    api: &Api,
    reader: &Permit<ReadLinks>,
    filter: &str,
    count: usize,
) -> Result<Vec<(Link, u64)>, Problem> {
    let mut links;
    match filter {
        "last" => links = newest(api, reader, count).await?,
        "bottom" => {
            links = newest(api, reader, MAX_LINKS).await?;
            links.sort_by_key(|(_, clicks)| *clicks);
        }
        "rand" | "random" => {
            links = newest(api, reader, MAX_LINKS).await?;
            links.sort_by_cached_key(|_| random_128(&*api.entropy));
        }
        _ => {
            let page = api.lists.list_by_clicks(reader, Whose::Own, OnDomain::Any, None, count).await?;
            links = page.links.into_iter().map(|(link, clicks)| (link, clicks.unsigned_abs())).collect();
            // The list by clicks omits links that were never clicked, so append the newest of those.
            if page.next.is_none() {
                let listed: HashSet<_> = links.iter().map(|(link, _)| link.key).collect();
                let newest = newest(api, reader, count).await?;
                links.extend(newest.into_iter().filter(|(link, _)| !listed.contains(&link.key)));
            }
        }
    }
    Ok(links)
}

async fn newest(api: &Api, reader: &Permit<ReadLinks>, limit: usize) -> Result<Vec<(Link, u64)>, Problem> {
    let request = ListRequest {
        whose: Whose::Own,
        tags: Vec::new(),
        search: None,
        domain: OnDomain::Any,
        deleted: false,
        after: None,
        limit,
    };
    let links = api.lists.list(reader, request).await?.links;
    let totals = api.stats.totals(reader, &links).await?;
    let with_clicks = |link: Link| {
        let clicks = totals.get(&link.key).copied().unwrap_or(0);
        (link, clicks)
    };
    Ok(links.into_iter().map(with_clicks).collect())
}

async fn totals(api: &Api, reader: &Permit<ReadLinks>) -> Result<Fields, Problem> {
    let clicks = api.stats.total(&Selection::links(reader, Whose::Own, OnDomain::Any)?).await?;
    let links = api.lists.count(reader, Whose::Own, 1_000_000).await?;
    Ok(Fields::default().with("total_links", links).with("total_clicks", clicks))
}

/// A link in YOURLS's format. `ip` is empty, because Stint doesn't store the creator's address.
fn describe(api: &Api, link: &Link, clicks: u64) -> Fields {
    Fields::default()
        .with("shorturl", api.short_url(link.domain(), &api.code(link)))
        .with("url", link.content_or_blank().url.as_str())
        .with("title", title(link))
        .with("timestamp", date(link))
        .with("ip", "")
        .with("clicks", clicks)
}

fn success(fields: Fields) -> Output {
    Output::ok(fields.with("statusCode", "200").with("message", "success"), NOT_SIMPLE)
}
