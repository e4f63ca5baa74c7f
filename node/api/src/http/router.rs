//! All routes of the public port. Nodes that serve only IDs have no database, so they have only some of the routes.

mod openapi;
pub(crate) mod shortcut;

use std::sync::Arc;
use std::time::Duration;

use axum::body::Bytes;
use axum::extract::{Request, State};
use axum::http::{HeaderValue, Method, Uri, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use axum::routing::{any, get};
use axum::{Router, middleware};
use tower_http::cors::{AllowHeaders, AllowOrigin, Any, CorsLayer};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use self::openapi::to_json;
use self::shortcut::Routes;
use super::error::{Problem, ProblemKind};
use super::extract::Authenticated;
use super::ids::routes::{cluster, issue as ids, namespaces, patterns, pools, recovery, workers};
use super::layers;
use super::links::routes::{compat, domains, manage as links, redirect, reports, short_domains, stats};
use super::routes::{audit, docs, health, keys, problems, static_files};
use super::state::{Api, IdApi};

/// The documented routes of every node.
fn id_routes() -> OpenApiRouter<Arc<IdApi>> {
    OpenApiRouter::default()
        .routes(routes!(ids::issue_ids))
        .routes(routes!(ids::next::next_id))
        .routes(routes!(ids::decode::decode_id))
        .routes(routes!(ids::audit::read_audit))
        .routes(routes!(namespaces::create_namespace, namespaces::list_namespaces))
        .routes(routes!(namespaces::get_namespace, namespaces::update_namespace))
        .routes(routes!(ids::counters::find_counters))
        .routes(routes!(ids::grants::list_grants))
        .routes(routes!(patterns::create_pattern, patterns::list_patterns))
        .routes(routes!(patterns::update_pattern))
        .routes(routes!(workers::lease_worker))
        .routes(routes!(workers::renew_worker, workers::release_worker))
        .routes(routes!(pools::create_pool, pools::list_pools))
        .routes(routes!(pools::update_pool))
        .routes(routes!(pools::list_pool_leases))
        .routes(routes!(cluster::show_cluster))
        .routes(routes!(cluster::add_member))
        .routes(routes!(cluster::remove_member))
        .routes(routes!(cluster::transfer_leader))
        .routes(routes!(cluster::reset_time))
        .routes(routes!(recovery::recover_cluster))
        .routes(routes!(health::health))
        .routes(routes!(health::diagnose))
}

/// The documented routes that need a database.
fn link_routes() -> OpenApiRouter<Arc<Api>> {
    OpenApiRouter::default()
        .routes(routes!(links::create_link, links::list::list_links))
        .routes(routes!(links::bulk::create_links))
        .routes(routes!(links::get_link, links::update_link, links::delete_link))
        .routes(routes!(links::history::link_history))
        .routes(routes!(links::bin::move_to_bin))
        .routes(routes!(links::bin::restore_link))
        .routes(routes!(links::bin::list_bin))
        .routes(routes!(links::owner::hand_over_link))
        .routes(routes!(links::stats::link_stats, links::stats::reset_link_stats))
        .routes(routes!(links::stats::watch_link))
        .routes(routes!(stats::show_stats))
        .routes(routes!(stats::missing_codes))
        .routes(routes!(stats::watch_stats))
        .routes(routes!(links::qr::qr_code))
        .routes(routes!(keys::create_key, keys::list_keys))
        .routes(routes!(keys::revoke_key))
        .routes(routes!(keys::rotate_key))
        .routes(routes!(keys::show_token))
        .routes(routes!(links::shorten::shorten))
        .routes(routes!(domains::list_domains))
        .routes(routes!(domains::put_domain, domains::remove_domain))
        .routes(routes!(short_domains::list_short_domains))
        .routes(routes!(short_domains::put_short_domain, short_domains::remove_short_domain))
        .routes(routes!(short_domains::hosts::preview_host))
        .routes(routes!(short_domains::hosts::put_other_host, short_domains::hosts::remove_other_host))
        .routes(routes!(short_domains::put_logo, short_domains::remove_logo))
        .routes(routes!(reports::report_link, reports::dismiss_reports))
        .routes(routes!(reports::list_reports))
        .routes(routes!(audit::read_audit_log))
        .routes(routes!(redirect::follow, redirect::unlock))
}

/// The OpenAPI document as JSON. `docs/openapi.json` is its committed copy; a test compares them.
pub fn document() -> String {
    document_under("")
}

/// The OpenAPI document as JSON, for a server that clients reach under the path prefix `base`.
fn document_under(base: &str) -> String {
    to_json([id_routes().into_openapi(), link_routes().into_openapi()], base)
}

/// The public port of a node with links.
pub fn router(api: Arc<Api>, pages: Router<Arc<Api>>) -> Routes {
    let common = Arc::clone(&api.common);
    let (documented, _) = link_routes().split_for_parts();
    let following = get(redirect::follow).post(redirect::unlock).fallback(method_not_allowed);
    let routes = documented
        // A link may also have the alias `bulk`.
        .route("/api/v1/links/bulk", get(links::get_link).patch(links::update_link).delete(links::delete_link))
        // People copy a trailing slash by mistake, and mail programs add one.
        .route(layers::FOLLOW_SLASH, following.clone())
        .route(
            layers::FOLLOW_LONGER,
            following.layer(middleware::from_fn_with_state(Arc::clone(&common), refuse_reserved)),
        )
        .merge(compat::routes())
        .merge(pages)
        .with_state(Arc::clone(&api));
    Routes { links: Some(api), ..complete(routes, common) }
}

/// The public port of a node that serves only IDs. Routes that need a database return the error `ids-only`.
pub fn ids_only_router(api: Arc<IdApi>, pages: Router<Arc<IdApi>>) -> Routes {
    let missing = link_routes().into_openapi().paths.paths.into_keys();
    let routes = missing.fold(pages, |routes, path| routes.route(&path, any(ids_only)));
    let document = Bytes::from(to_json([id_routes().into_openapi()], api.settings.base_path()));
    complete(routes.route(docs::IDS_ONLY, get(async move || openapi(document))), api)
}

/// Adds the routes and middleware that every node has: IDs, static files, documentation and CORS.
fn complete(own: Router<Arc<IdApi>>, api: Arc<IdApi>) -> Routes {
    let document = Bytes::from(document_under(api.settings.base_path()));
    let router = own
        .merge(id_routes())
        .route("/static/{file}", get(static_files::file))
        .route("/openapi.json", get(async move || openapi(document)))
        .route("/docs/problems/{slug}", get(problems::problem))
        .route("/docs", get(docs::moved))
        .route("/docs/", get(docs::file))
        .route("/docs/{*path}", get(docs::file))
        .fallback(not_found)
        .method_not_allowed_fallback(method_not_allowed)
        .layer(middleware::from_fn_with_state(Arc::clone(&api), layers::handle_request))
        .with_state(Arc::clone(&api));
    let origins = &api.settings.cors_origins;
    let router = if origins.is_empty() { router } else { router.layer(cors(origins)) };
    Routes { router, ids: Some(api), links: None }
}

/// Cookies are never allowed, so other sites need their own API key.
fn cors(origins: &[String]) -> CorsLayer {
    let listed = || AllowOrigin::list(origins.iter().filter_map(|origin| origin.parse().ok()));
    CorsLayer::new()
        .allow_origin(if origins.iter().any(|origin| origin == "*") { AllowOrigin::any() } else { listed() })
        .allow_methods([Method::GET, Method::POST, Method::PUT, Method::PATCH, Method::DELETE])
        .allow_headers(AllowHeaders::mirror_request())
        .expose_headers(Any)
        .max_age(Duration::from_hours(1))
}

/// Answers `not-found` for unknown paths under a reserved prefix, such as `/api/v2/links`, without looking for a link.
async fn refuse_reserved(api: State<Arc<IdApi>>, uri: Uri, request: Request, next: Next) -> Response {
    if layers::is_own_path(&uri) { not_found(api, uri).await.into_response() } else { next.run(request).await }
}

fn openapi(document: Bytes) -> impl IntoResponse {
    ([(header::CONTENT_TYPE, HeaderValue::from_static("application/json"))], document)
}

/// The error for routes that need a database. A wrong API key is still reported first, as on other nodes.
async fn ids_only(_: Option<Authenticated>, uri: Uri) -> Problem {
    if uri.path().starts_with("/api/v1/keys") { Problem::keys_only_in_a_file() } else { Problem::ids_only() }
}

async fn not_found(State(api): State<Arc<IdApi>>, uri: Uri) -> Problem {
    let shown: String = uri.path().chars().take(100).collect();
    Problem::new(ProblemKind::NotFound, format!("there is nothing at `{shown}`; see {}/docs", api.settings.public_url))
}

async fn method_not_allowed() -> Problem {
    Problem::new(ProblemKind::MethodNotAllowed, "use one of the methods in the `Allow` header")
}
