//! Reads the server's patterns, for `stint patterns` and `stint namespaces`.

use serde::Deserialize;
use serde::de::DeserializeOwned;
use stint_idgen::allocator::NamespaceName;

use crate::client::http::{ApiClient, Call};
use crate::client::record::{FieldText as _, Record};

pub(super) const PATH: &str = "/api/v1/patterns";

#[derive(Debug, Deserialize)]
struct Patterns<T> {
    patterns: Vec<T>,
}

pub(super) async fn list<T: DeserializeOwned>(client: &ApiClient) -> anyhow::Result<Vec<T>> {
    Ok(client.json::<Patterns<T>>(&Call::get(PATH)).await?.patterns)
}

/// The pattern that matches this name.
pub(super) async fn matching(name: &NamespaceName, client: &ApiClient) -> anyhow::Result<Option<Record>> {
    let matches = |pattern: &Record| name.as_str().starts_with(pattern.text("pattern").trim_end_matches('*'));
    Ok(list(client).await?.into_iter().find(matches))
}
