//! `/ui/cluster`: whether all is well, what to do if not, and the state of each server.

mod advice;
mod manual;
mod panels;

use std::sync::Arc;

use askama::Template;
use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use axum::routing::get;
use stint_api::http::error::Problem;
use stint_api::http::html::format::time;
use stint_api::http::html::layout::{Layout, Section, page};
use stint_api::http::html::session::Session;
use stint_api::http::state::Api;
use stint_service::cluster::Overview;

use self::advice::Advice;
use self::panels::{Level, Panel, panels};

/// The routes of this page, and of the manual to which it links.
pub(super) fn routes() -> Router<Arc<Api>> {
    Router::new().route("/ui/cluster", get(show)).merge(manual::routes())
}

/// The template of the page.
#[derive(Template)]
#[template(path = "cluster.html")]
struct ClusterPage {
    layout: Layout,
    /// The overall status of the cluster.
    level: Level,
    /// The most important finding, or that there is none.
    verdict: Advice,
    /// The other findings.
    others: Vec<Advice>,
    uses: Vec<Usage>,
    panels: Vec<Panel>,
    /// The node that answered, and when.
    node: String,
    time: String,
}

/// What people do with Stint, and whether it works.
struct Usage {
    name: &'static str,
    works: bool,
}

async fn show(State(api): State<Arc<Api>>, session: Session) -> Result<Response, Problem> {
    let layout = Layout::new(&api, Some(&session), Section::Cluster);
    Ok(page(StatusCode::OK, &ClusterPage::new(layout, &api.cluster.inspect(&session.permit()?).await)))
}

impl ClusterPage {
    fn new(layout: Layout, overview: &Overview) -> Self {
        let findings = overview.findings();
        let level = match findings.first() {
            None => Level::Good,
            Some(worst) if worst.is_outage() => Level::Bad,
            Some(_) => Level::Warn,
        };
        let uses = [
            ("Following links", Some(overview.can_follow)),
            ("Making links", Some(overview.can_create())),
            ("Drawing IDs", overview.can_draw()),
        ];
        Self {
            layout,
            level,
            verdict: Advice::verdict(overview, &findings),
            others: findings.iter().skip(1).map(Advice::about).collect(),
            uses: uses.into_iter().filter_map(|(name, works)| Some(Usage { name, works: works? })).collect(),
            panels: panels(overview),
            node: overview.node.clone(),
            time: time(overview.at),
        }
    }
}
