//! Loads the link that a route or page is about.

use stint_model::access::permit::{Permit, ReadLinks};
use stint_model::links::link::Link;

use crate::http::error::Problem;
use crate::http::state::Api;
use crate::problem::links::refused;

/// The link with this code or alias, if the reader may see it.
pub async fn find(api: &Api, code: &str, reader: &Permit<ReadLinks>) -> Result<Link, Problem> {
    api.links.get(code, reader).await.map_err(|error| refused(error, reader.caller))
}
