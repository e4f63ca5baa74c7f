//! Answers the paths to which pages of earlier versions send the form of a link.
//!
//! Such a page can stay open during an upgrade. On it, "Afterwards, send visitors to" means a rule, which needs the link's
//! password. Saving it as `expired_url` would open that address to everybody.

use std::sync::Arc;

use askama::Template;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use stint_api::http::html::layout::{Layout, Section, page};
use stint_api::http::state::Api;

#[derive(Template)]
#[template(path = "outdated.html")]
struct OutdatedPage {
    layout: Layout,
}

pub(crate) async fn ask_for_reload(State(api): State<Arc<Api>>) -> Response {
    page(StatusCode::CONFLICT, &OutdatedPage { layout: Layout::new(&api, None, Section::Home) })
}
