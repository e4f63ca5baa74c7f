//! `/ui/ids/pools`: the pools of worker IDs, and who holds the leases of one of them.

use std::sync::Arc;
use std::time::Duration;

use askama::Template;
use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use axum::routing::get;
use serde::Deserialize;
use stint_api::format::span;
use stint_api::http::error::{Problem, ProblemKind};
use stint_api::http::extract::Query;
use stint_api::http::html::layout::{Layout, Section, page};
use stint_api::http::html::session::Session;
use stint_api::http::state::IdApi;
use stint_idgen::allocator::{NamespaceName, PoolLease, PoolStatus};
use stint_model::access::permit::UseIds;

pub(crate) fn routes() -> Router<Arc<IdApi>> {
    Router::new().route("/ui/ids/pools", get(show))
}

#[derive(Template)]
#[template(path = "pools.html")]
struct PoolsPage {
    layout: Layout,
    pools: Vec<PoolStatus>,
    /// The pool whose leases are shown. `None` if the visitor may use no pool.
    chosen: Option<NamespaceName>,
    leases: Vec<LeaseRow>,
}

/// A lease in the table.
struct LeaseRow {
    worker: u16,
    holder: String,
    is_released: bool,
    ends_in: String,
}

/// The query of the page.
#[derive(Deserialize)]
struct PoolChoice {
    pool: Option<String>,
}

async fn show(
    State(api): State<Arc<IdApi>>,
    session: Session,
    Query(choice): Query<PoolChoice>,
) -> Result<Response, Problem> {
    let sender = session.permit::<UseIds>()?;
    let pools: Vec<_> = api.pools.list(&sender).await?.into_iter().map(|pool| pool.status).collect();
    let chosen: Option<NamespaceName> = match choice.pool {
        Some(name) => {
            Some(name.parse().map_err(|_| Problem::new(ProblemKind::PoolNotFound, "no pool can have this name"))?)
        }
        None => pools.first().map(|pool| pool.name.clone()),
    };
    let leases = match &chosen {
        Some(name) => api.pools.leases(&sender, name).await?,
        None => Vec::new(),
    };
    let now_ms = api.clock.unix_ms();
    let leases = leases.into_iter().map(|lease| LeaseRow::new(lease, now_ms)).collect();
    let layout = Layout::new(&api, Some(&session), Section::Ids);
    Ok(page(StatusCode::OK, &PoolsPage { layout, pools, chosen, leases }))
}

impl LeaseRow {
    fn new(lease: PoolLease, now_ms: u64) -> Self {
        Self {
            worker: lease.worker.get(),
            holder: lease.label,
            is_released: lease.is_released,
            ends_in: span(Duration::from_millis(lease.lease_until_ms.saturating_sub(now_ms))),
        }
    }
}
