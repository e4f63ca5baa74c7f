//! Shows where a link leads, for an address that ends with `+`.
//!
//! **Invariant: a preview uses no visit, so for a link with a limit it shows only the target's host.**

use std::sync::Arc;

use axum::Json;
use axum::response::{IntoResponse, Response};
use serde::Serialize;
use stint_model::links::link::Link;
use stint_model::links::target_url::TargetUrl;
use stint_service::links::caches::Tier;
use stint_service::links::resolve::Follow;
use utoipa::ToSchema;

use super::Attempt;
use crate::http::error::Problem;
use crate::http::extract::visitors::wants_json;
use crate::http::html::message;

/// The preview of a link.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct LinkPreview {
    /// Its code or alias.
    #[schema(example = "4nBv2Kq")]
    code: String,
    /// The target. For a link with `max_visits`, the short URL.
    #[schema(example = "https://xn--bcher-kva.example/")]
    url: String,
    /// The target's host, with international names in readable form, unless they imitate Latin letters.
    #[schema(example = "bücher.example")]
    host: Option<String>,
    /// When it was created, RFC 3339.
    created_at: String,
    /// When it expires, RFC 3339.
    expires_at: Option<String>,
}

impl Attempt<'_> {
    /// Shows that the link leads to `url`. `None` if the link has changed.
    pub(super) async fn preview(
        &self,
        link: Arc<Link>,
        tier: Tier,
        url: &TargetUrl,
    ) -> Result<Option<Response>, Problem> {
        match self.api.resolve.follow(Arc::clone(&link), tier, false).await? {
            Some(Follow::To { limited, .. }) => Ok(Some(self.show_target(&link, url, limited))),
            Some(missed) => self.after_end(link, tier, &missed),
            None => Ok(None),
        }
    }

    pub(super) fn show_target(&self, link: &Link, url: &TargetUrl, is_limited: bool) -> Response {
        let encoded = self.api.encoded_short_url(link.domain(), self.name);
        if !wants_json(&self.request.headers) {
            let button = is_limited.then(|| self.button().leading_to(encoded));
            return message::preview(&self.visitor(), link, self.api.short_url(link.domain(), self.name), url, button);
        }
        let preview = LinkPreview {
            code: self.name.to_owned(),
            url: if is_limited { encoded } else { url.to_string() },
            // In an app's URL, the "host" can be the whole secret.
            host: url.readable_host().filter(|_| url.is_web() || !is_limited),
            created_at: link.created_at.to_string(),
            expires_at: link.content.as_ref().and_then(|content| content.expires_at).map(|expiry| expiry.to_string()),
        };
        Json(preview).into_response()
    }
}
