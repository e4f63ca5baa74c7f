//! The short domains among which a form lets people choose.

use stint_api::http::state::Api;
use stint_model::domain::access::{Caller, Scope};

/// The further hosts on which the caller can create links. An operator can use those of all teams.
pub(super) fn open_hosts(api: &Api, caller: Caller) -> Vec<String> {
    let is_operator = caller.scopes.allow(Scope::Admin);
    let domains = if is_operator { api.short_domains.all() } else { api.short_domains.open_to(caller.owner) };
    domains.iter().filter(|domain| domain.takes_links()).map(|domain| domain.host.clone()).collect()
}

/// The hosts for a new link, beginning with the first domain. Empty if there is no choice.
pub(super) fn for_new_links(api: &Api, caller: Caller) -> Vec<Choice> {
    with_first(api, open_hosts(api, caller))
}

/// The same for a filter, which also has the closed domains. `chosen` is always among them.
pub(super) fn for_filter(api: &Api, caller: Caller, chosen: &str) -> Vec<Choice> {
    let mut domains = api.short_domains.all();
    domains.retain(|domain| caller.scopes.allow(Scope::Admin) || domain.is_for(caller.owner) || domain.host == chosen);
    with_first(api, domains.iter().map(|domain| domain.host.clone()).collect())
}

/// A domain in a form.
pub(super) struct Choice {
    pub(super) host: String,
    /// The host as people read it.
    pub(super) label: String,
}

fn with_first(api: &Api, further: Vec<String>) -> Vec<Choice> {
    let first = (!further.is_empty()).then(|| api.short_domains.public_host().to_owned());
    first.into_iter().chain(further).map(|host| Choice { label: idna::domain_to_unicode(&host).0, host }).collect()
}
