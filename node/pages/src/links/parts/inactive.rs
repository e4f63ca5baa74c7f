//! Says why a link doesn't redirect.

use stint_api::http::state::Api;
use stint_model::links::link::{Link, LinkState};
use stint_model::values::timestamp::UnixMs;

/// Why visitors can't follow a link now, in a word or two.
pub(crate) fn inactive_reason(api: &Api, link: &Link, now: UnixMs) -> Option<&'static str> {
    match link.state_at(now) {
        _ if api.targets.blocks(link) => Some("Domain blocked"),
        LinkState::Scheduled(_) => Some("Scheduled"),
        LinkState::Live(_) => None,
        LinkState::Limited(_) => {
            let limit = link.content.as_ref()?.limit?;
            (limit.visits >= limit.max).then_some("Used up")
        }
        LinkState::Disabled(disabled) => Some(if disabled.is_legal() { "Blocked" } else { "Disabled" }),
        LinkState::Expired(_) => Some("Expired"),
        LinkState::Deleted => Some("Deleted"),
    }
}
