//! Lists links, newest first or by their clicks.
//!
//! SQLite doesn't know how many links a short domain has, so it can't choose between the domain's index and that of a
//! tag. The statements here say which one to go through.

use sqlx::{AssertSqlSafe, SqlitePool};
use stint_model::access::OwnerId;
use stint_model::links::link::Link;
use stint_model::links::ports::link_search::ClickPosition;
use stint_model::links::ports::link_store::ListQuery;
use stint_model::links::short_domain::on_domain::OnDomain;
use stint_model::values::timestamp::UnixMs;

use super::row::{LinkRow, link};
use crate::on_domain::{FEW, on_domain, total_on_domain};
use crate::paging::{read_links, read_page};

#[derive(sqlx_macros::FromRow)]
struct ClickedRow {
    #[sqlx(flatten)]
    link: LinkRow,
    clicks: i64,
}

/// The condition for the live links on a domain, of the owner `?1` or of all.
pub(super) fn live_links(owner: Option<OwnerId>, domain: OnDomain) -> String {
    let whose = if owner.is_some() { "links.owner_id = ?1" } else { "true" };
    format!("{whose} AND links.url IS NOT NULL AND {}", on_domain(domain))
}

async fn has_few_links(pool: &SqlitePool, owner: Option<OwnerId>, domain: OnDomain) -> sqlx::Result<bool> {
    if !matches!(domain, OnDomain::Further(_)) {
        return Ok(false);
    }
    let count = format!("SELECT count(*) < ?2 FROM (SELECT 1 FROM links WHERE {} LIMIT ?2)", live_links(owner, domain));
    sqlx::query_scalar(AssertSqlSafe(count)).bind(owner.map(|owner| owner.0)).bind(FEW).fetch_one(pool).await
}

pub(super) async fn newest(pool: &SqlitePool, query: ListQuery) -> sqlx::Result<Vec<Link>> {
    let ListQuery { owner, tag, domain, deleted, after, limit } = query;
    let (created_at, key) = after.map_or((UnixMs::MAX.get(), i64::MAX), |it| (it.created_at.get(), it.key.get()));
    let (live, on_domain) = (live_links(owner, domain), on_domain(domain));
    let page = "(created_at, key) < (?2, ?3) ORDER BY created_at DESC, key DESC LIMIT ?4";
    let statement = match (owner, &tag) {
        (Some(_), Some(_)) if has_few_links(pool, owner, domain).await? => format!(
            "SELECT links.* FROM links CROSS JOIN link_tags AS tagged USING (owner_id, created_at, key)
             WHERE {live} AND tagged.tag = ?5 AND {page}"
        ),
        // Scans the tag's index only between the creation times of the domain's oldest and newest link.
        (Some(_), Some(_)) if matches!(domain, OnDomain::Further(_)) => format!(
            "SELECT links.* FROM link_tags AS tagged CROSS JOIN links USING (key)
             WHERE tagged.owner_id = ?1 AND tagged.tag = ?5 AND {on_domain}
               AND (tagged.created_at, tagged.key) < (min(?2, (SELECT max(created_at) FROM links WHERE {live}) + 1), ?3)
               AND tagged.created_at >= (SELECT min(created_at) FROM links WHERE {live})
             ORDER BY tagged.created_at DESC, tagged.key DESC LIMIT ?4"
        ),
        (Some(_), Some(_)) => format!(
            "SELECT links.* FROM link_tags AS tagged CROSS JOIN links USING (key)
             WHERE tagged.owner_id = ?1 AND tagged.tag = ?5 AND (tagged.created_at, tagged.key) < (?2, ?3)
               AND {on_domain}
             ORDER BY tagged.created_at DESC, tagged.key DESC LIMIT ?4"
        ),
        (None, _) if deleted => {
            format!("SELECT * FROM links WHERE key < ?3 AND {on_domain} ORDER BY key DESC LIMIT ?4")
        }
        _ => format!("SELECT * FROM links WHERE {live} AND {page}"),
    };
    let list = sqlx::query_as(AssertSqlSafe(statement)).bind(owner.map(|owner| owner.0)).bind(created_at).bind(key);
    read_links(list.bind(i64::try_from(limit).unwrap_or(i64::MAX)).bind(tag).fetch(pool), link).await
}

pub(super) async fn by_clicks(
    pool: &SqlitePool,
    owner: Option<OwnerId>,
    domain: OnDomain,
    after: Option<ClickPosition>,
    limit: usize,
) -> sqlx::Result<Vec<(Link, i64)>> {
    let (clicks, key) = after.map_or((i64::MAX, i64::MAX), |after| (after.clicks, after.key.get()));
    let (whose, on_domain) = (if owner.is_some() { "= ?1" } else { "IS NOT NULL" }, total_on_domain(domain));
    let statement = format!(
        "SELECT links.*, total.clicks FROM click_totals AS total CROSS JOIN links USING (key)
         WHERE total.owner_id {whose} AND {on_domain} AND (total.clicks, total.key) < (?2, ?3)
         ORDER BY total.clicks DESC, total.key DESC LIMIT ?4"
    );
    let list = sqlx::query_as(AssertSqlSafe(statement)).bind(owner.map(|owner| owner.0)).bind(clicks).bind(key);
    let rows = list.bind(i64::try_from(limit).unwrap_or(i64::MAX)).fetch(pool);
    read_page(rows, |row: ClickedRow| Ok((link(row.link)?, row.clicks))).await
}
