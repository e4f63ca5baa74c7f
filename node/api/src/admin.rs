//! The admin port: metrics, liveness, readiness and the log level. It has no authentication, so it must not be public.

use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use stint_service::diagnosis::{FeatureStatus, InspectCluster, Overview};
use stint_service::health::{Check, Condition, Health};
use stint_tasks::lifecycle::Readiness;
use stint_telemetry::log::LogLevel;
use stint_telemetry::metrics::{AdminMetrics, Registry};
use tokio::sync::Mutex;

/// What the admin port shows.
#[derive(Clone, Debug)]
pub struct Admin {
    pub registry: Registry,
    /// Metrics of the node as a whole.
    pub metrics: AdminMetrics,
    pub health: Health,
    /// Reports whether redirects, new links and IDs work. `None` on an allocator.
    pub cluster: Option<Arc<InspectCluster>>,
    /// Whether the node is stopping.
    pub readiness: Readiness,
    /// The log filter.
    pub log_level: LogLevel,
}

pub fn router(admin: Admin) -> Router {
    let rendering = Arc::default();
    Router::new()
        .route("/metrics", get(move |State(admin)| metrics(admin, Arc::clone(&rendering))))
        .route("/livez", get(livez))
        .route("/readyz", get(readyz))
        .route("/readyz/ids", get(readyz_for_ids))
        .route("/log-level", get(log_level).put(set_log_level))
        .with_state(admin)
}

/// Renders the metrics on a blocking thread, for one scrape at a time.
///
/// With thousands of namespaces, that takes longer than Raft's heartbeats may pause, so on a worker thread it would
/// cause an election. Requests for IDs don't wait for it, because they count through handles, without a lock. Only a new
/// series needs a lock of the recorder, which a scrape holds while it copies the handles, but not while it formats them.
async fn metrics(admin: Admin, rendering: Arc<Mutex<()>>) -> Response {
    let guard = rendering.lock_owned().await;
    // The thread holds the lock, because it continues even if the scraper hangs up.
    let rendered = tokio::task::spawn_blocking(move || {
        let _guard = guard;
        render(&admin)
    });
    let content_type = HeaderValue::from_static("text/plain; version=0.0.4; charset=utf-8");
    match rendered.await {
        Ok(text) => ([(header::CONTENT_TYPE, content_type)], text).into_response(),
        Err(_) => StatusCode::INTERNAL_SERVER_ERROR.into_response(),
    }
}

fn render(admin: &Admin) -> String {
    let report = admin.health.report();
    admin.metrics.set_ready(!admin.readiness.is_stopping() && !report.iter().any(Check::has_failed));
    for check in &report {
        admin.metrics.set_component(check.name, check.condition == Condition::Healthy);
    }
    if let Some(cluster) = &admin.cluster {
        measure(&admin.metrics, &cluster.remembered());
    }
    admin.registry.render()
}

fn measure(metrics: &AdminMetrics, overview: &Overview) {
    for (feature, works) in overview.features() {
        let share = match works {
            FeatureStatus::Up => 1.0,
            FeatureStatus::Degraded(_) => 0.5,
            FeatureStatus::Down => 0.0,
        };
        metrics.set_works(feature.name(), share);
    }
    if let Some(database) = &overview.database {
        metrics.set_write_blocker(database.write_blocker.as_ref().map(|write_blocker| write_blocker.cause));
        if database.primary.is_some() {
            metrics.set_synchronous(database.is_synchronous);
        }
    }
}

/// Always succeeds. If the process doesn't respond at all, a restart may help.
async fn livez() -> &'static str {
    "ok\n"
}

async fn readyz(State(admin): State<Admin>) -> (StatusCode, String) {
    readiness(&admin, admin.health.report())
}

/// Like `/readyz`, but IDs in the node's memory aren't enough. The kinds of IDs that depend on the allocators (ordered,
/// periodic and Snowflake) must work too.
async fn readyz_for_ids(State(admin): State<Admin>) -> (StatusCode, String) {
    readiness(&admin, admin.health.report().into_iter().map(Check::for_all_ids).collect())
}

/// Returns 200 if the node takes requests, with a line for each thing worth knowing. Otherwise returns 503, with a line
/// for each problem.
fn readiness(admin: &Admin, report: Vec<Check>) -> (StatusCode, String) {
    let (mut problems, mut notes) = (String::new(), String::new());
    if admin.readiness.is_stopping() {
        problems += "stopping\n";
    }
    for Check { name, condition } in report {
        match condition {
            Condition::Healthy => {}
            Condition::Degraded(lines) => notes.extend(lines.iter().map(|line| format!("{name}: {line}\n"))),
            Condition::Failed(reason) => problems.extend([format!("{name}: {reason}\n")]),
        }
    }
    if problems.is_empty() {
        (StatusCode::OK, format!("ok\n{notes}"))
    } else {
        (StatusCode::SERVICE_UNAVAILABLE, problems)
    }
}

async fn log_level(State(admin): State<Admin>) -> String {
    format!("{}\n", admin.log_level.get())
}

async fn set_log_level(State(admin): State<Admin>, filter: String) -> (StatusCode, String) {
    match admin.log_level.set(filter.trim()) {
        Ok(()) => (StatusCode::OK, format!("{}\n", admin.log_level.get())),
        Err(error) => (StatusCode::BAD_REQUEST, format!("{error}\n")),
    }
}
