//! The short domains among which a form lets people choose.

use stint_api::http::error::{Problem, ProblemKind};
use stint_api::http::state::Api;
use stint_model::access::permit::{ManageTeam, Permit};
use stint_model::access::{Caller, Scope};

/// The hosts of the further short domains on which the caller can create links. Operators can use any team's.
pub(crate) fn open_hosts(api: &Api, caller: Caller) -> Vec<String> {
    let is_operator = caller.scopes.allow(Scope::Admin);
    let domains = if is_operator { api.short_domains.all() } else { api.short_domains.open_to(caller.owner) };
    domains.iter().filter(|domain| domain.takes_links()).map(|domain| domain.host.clone()).collect()
}

/// The hosts for a new link, beginning with the first domain. Empty if there is no choice.
pub(crate) fn for_new_links(api: &Api, caller: Caller) -> Vec<Choice> {
    with_first(api, open_hosts(api, caller))
}

/// The hosts that a filter offers, including domains that are closed to new links. `chosen` is always included.
pub(crate) fn for_filter(api: &Api, caller: Caller, chosen: &str) -> Vec<Choice> {
    let mut domains = api.short_domains.all();
    domains.retain(|domain| caller.scopes.allow(Scope::Admin) || domain.is_for(caller.owner) || domain.host == chosen);
    with_first(api, domains.iter().map(|domain| domain.host.clone()).collect())
}

/// The host that the caller's team has made its default. Empty for the first domain, or if the host is no longer open.
pub(crate) async fn default_host(api: &Api, caller: Caller) -> String {
    let open = open_hosts(api, caller);
    if open.is_empty() {
        return String::new();
    }
    // The default only preselects a choice, so a failed read must not fail the page.
    let default = api.people.default_domain_of(caller.owner).await.unwrap_or_default();
    let domain = default.and_then(|id| api.short_domains.by_id(id));
    domain.map(|domain| domain.host.clone()).filter(|host| open.contains(host)).unwrap_or_default()
}

/// Makes the host the team's default. An empty host stands for the first domain.
pub(crate) async fn choose_default(api: &Api, by: &Permit<ManageTeam>, host: &str) -> Result<(), Problem> {
    if !host.is_empty() && !open_hosts(api, by.caller).iter().any(|open| open == host) {
        return Err(Problem::field(ProblemKind::InvalidField, "domain", "your team can't make links on this domain"));
    }
    let domain = api.short_domains.all().into_iter().find(|domain| domain.host == host);
    Ok(api.people.choose_default_domain(by, domain.as_deref()).await?)
}

/// A domain in a form.
pub(crate) struct Choice {
    pub(crate) host: String,
    /// The host in Unicode instead of Punycode.
    pub(crate) label: String,
}

fn with_first(api: &Api, further: Vec<String>) -> Vec<Choice> {
    let first = (!further.is_empty()).then(|| api.short_domains.public_host().to_owned());
    first.into_iter().chain(further).map(|host| Choice { label: idna::domain_to_unicode(&host).0, host }).collect()
}
