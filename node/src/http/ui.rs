//! The pages for people. Templates are in `node/templates`, and the files that pages load in `node/static`. A page
//! calls the same use cases as the API, with the same checks. Only copying, live updates and detecting the time zone
//! need JavaScript.

mod abuse;
mod cluster;
mod home;
mod ids;
mod import;
mod link;
mod links;
mod login;
pub(super) mod problems;
mod report;
pub(super) mod static_files;
mod statistics;

use std::sync::Arc;

use axum::Router;

use super::state::Api;

/// The routes of all pages, except the ones that every node has.
pub(super) fn routes() -> Router<Arc<Api>> {
    home::routes()
        .merge(login::routes())
        .merge(links::routes())
        .merge(link::routes())
        .merge(import::routes())
        .merge(ids::routes())
        .merge(cluster::routes())
        .merge(report::routes())
        .merge(abuse::routes())
        .merge(statistics::routes())
}
