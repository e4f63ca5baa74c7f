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
use stint_api::diagnosis::Diagnosis;
use stint_api::http::error::Problem;
use stint_api::http::html::format::{sentence, time};
use stint_api::http::html::layout::{Layout, Section, page};
use stint_api::http::html::session::Session;
use stint_api::http::state::Api;
use stint_model::domain::timestamp::UnixMs;

use self::panels::{Level, Panel, panels};

/// The routes of this page, and of the manual to which it links.
pub(super) fn routes() -> Router<Arc<Api>> {
    Router::new().route("/ui/cluster", get(show)).merge(manual::routes())
}

#[derive(Template)]
#[template(path = "cluster.html")]
struct ClusterPage {
    layout: Layout,
    diagnosis: Diagnosis,
    panels: Vec<Panel>,
    /// When the diagnosis was made.
    time: String,
}

async fn show(State(api): State<Arc<Api>>, session: Session) -> Result<Response, Problem> {
    let layout = Layout::new(&api, Some(&session), Section::Cluster);
    let overview = api.cluster.inspect(&session.permit()?).await;
    let now_ms = api.clock.unix_ms();
    let (diagnosis, panels) = (Diagnosis::from(&overview), panels(&overview, now_ms));
    Ok(page(StatusCode::OK, &ClusterPage { layout, diagnosis, panels, time: time(UnixMs::from_clock(now_ms)) }))
}
