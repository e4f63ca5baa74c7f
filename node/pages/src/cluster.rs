//! `/ui/cluster`: whether all is well, what to do if not, and the state of each server.

mod manual;
mod panels;

use std::sync::Arc;

use askama::Template;
use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use axum::routing::get;
use stint_api::diagnosis::{Diagnosis, Verdict};
use stint_api::format::sentence;
use stint_api::http::error::Problem;
use stint_api::http::html::layout::{Layout, Section, page};
use stint_api::http::html::session::Session;
use stint_api::http::state::IdApi;
use stint_model::values::timestamp::UnixMs;

use self::panels::{Level, Panel, panels};

/// The routes of this page, and of the manual to which it links.
pub(super) fn routes() -> Router<Arc<IdApi>> {
    Router::new().route("/ui/cluster", get(show)).merge(manual::routes())
}

#[derive(Template)]
#[template(path = "cluster.html")]
struct ClusterPage {
    layout: Layout,
    diagnosis: Diagnosis,
    /// Whether the allocators' outage may be only an election.
    awaits_election: bool,
    panels: Vec<Panel>,
    /// When the diagnosis was made.
    time: String,
}

async fn show(State(api): State<Arc<IdApi>>, session: Session) -> Result<Response, Problem> {
    let layout = Layout::new(&api, Some(&session), Section::Cluster);
    let overview = api.cluster.watch(&session.permit()?).await;
    let now_ms = api.clock.unix_ms();
    let (mut diagnosis, panels) = (Diagnosis::from(&overview), panels(&overview, now_ms, &session.zone));
    let awaits_election =
        overview.awaits_election() && diagnosis.findings.first().is_some_and(|worst| worst.kind == "allocators-down");
    if awaits_election {
        "The allocators have no leader.".clone_into(&mut diagnosis.summary);
    } else if overview.is_leader_silent() && diagnosis.status == Verdict::Pass {
        let summary = "The leader doesn’t answer at the moment.".to_owned();
        diagnosis = Diagnosis { status: Verdict::Warn, summary, spare: None, ..diagnosis };
    }
    let time = session.zone.time(UnixMs::from_clock(now_ms));
    Ok(page(StatusCode::OK, &ClusterPage { layout, diagnosis, awaits_election, panels, time }))
}
