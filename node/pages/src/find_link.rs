//! Loads the link that a page is about.

use stint_api::http::error::Problem;
use stint_api::http::state::Api;
use stint_api::problem::links::refused;
use stint_model::domain::link::Link;
use stint_model::domain::permit::{Permit, ReadLinks};

/// The link with this code or alias, if the reader may see it.
pub(super) async fn find(api: &Api, code: &str, reader: &Permit<ReadLinks>) -> Result<Link, Problem> {
    api.links.get(code, reader).await.map_err(|error| refused(error, reader.caller))
}
