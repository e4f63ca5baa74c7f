//! An error of the API, as its clients read it.

use serde::Deserialize;

/// The server's error for one request, as in a response of the type `application/problem+json`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct Rejection {
    pub status: u16,
    #[serde(rename = "type")]
    pub kind: String,
    pub title: String,
    pub field: Option<Box<str>>,
    pub detail: String,
    pub request_id: Option<String>,
}
