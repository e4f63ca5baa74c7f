//! Sends the visitors of a link that has expired or is used up to its `expired_url`.

use std::sync::Arc;

use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use stint_clicks::Target;
use stint_model::links::link::{Link, LinkContent};
use stint_service::links::caches::Tier;
use stint_service::links::resolve::Follow;

use super::options::{counted_query, with_request};
use super::outcome::{blocked, found_in};
use super::{Attempt, Redirect};
use crate::http::error::Problem;

impl Attempt<'_> {
    /// Whether the link is used up, and so leads to an address that needs no password. Without a password, counting the
    /// visit finds that out.
    pub(super) async fn skips_password(&self, link: &Arc<Link>, tier: Tier) -> Result<bool, Problem> {
        let options = link.options();
        Ok(options.password_hash.is_some()
            && options.expired_url.is_some()
            && self.api.resolve.follow(Arc::clone(link), tier, false).await? == Some(Follow::UsedUp))
    }

    /// Answers for a link that can't be followed: with its `expired_url` if that applies, and otherwise with the reason.
    pub(super) fn after_end(&self, link: Arc<Link>, tier: Tier, missed: &Follow) -> Result<Option<Response>, Problem> {
        let (Some(url), Follow::Expired(_) | Follow::UsedUp) = (&link.options().expired_url, missed) else {
            return Err(self.miss(missed));
        };
        if self.api.targets.blocks(&link) {
            return Err(blocked(self.api));
        }
        let url = with_request(self.request, url, link.options(), "").ok_or_else(|| self.miss(missed))?;
        if self.is_preview {
            return Ok(Some(self.show_target(&link.showing_only(Some(LinkContent::new(url.clone()))), &url, false)));
        }
        // The link may be extended, so nobody may remember this redirect.
        let redirect = Redirect { status: StatusCode::FOUND, ..Redirect::new(self.api, &url, false)? };
        found_in(self.api, tier).increment(1);
        let query = counted_query(&link, &url);
        self.record(Target::Link(link), &query);
        Ok(Some(redirect.into_response(HeaderMap::new())))
    }
}
