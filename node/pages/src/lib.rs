//! The pages for people. They share their frame and the files in `node/api/static` with the pages for visitors. A page
//! calls the same use cases as the API, with the same checks. Only copying, live updates and detecting the time zone
//! need JavaScript.

mod access;
mod cluster;
mod ids;
mod links;

use std::sync::Arc;

use axum::extract::State;
use axum::response::Redirect;
use axum::routing::get;
use axum::{Router, middleware};
use stint_api::http::state::{Api, IdApi};
use stint_model::access::permit::Whose;
use stint_model::access::{Caller, OwnerId, Scope};

use self::access::{account, invitation, keys, login, people, sso, teams};
use self::ids::pools;
use self::links::statistics::{sharing, team as team_statistics};
use self::links::{abuse, bin, domains, home, import, link, other_hosts, report};

/// The pages of a node with links.
pub fn routes(api: &Arc<Api>) -> Router<Arc<Api>> {
    home::routes()
        .merge(login::routes(&api.common, Some(api)))
        .merge(invitation::routes())
        .merge(account::routes())
        .merge(people::routes())
        .merge(keys::routes())
        .merge(teams::routes())
        .merge(sso::routes())
        .merge(links::list::routes())
        .merge(link::routes())
        .merge(bin::routes())
        .merge(import::routes())
        .merge(console().with_state(Arc::clone(&api.common)))
        .merge(abuse::routes())
        .merge(domains::routes())
        .merge(team_statistics::routes())
        .merge(sharing::routes())
        .route_layer(middleware::from_fn_with_state(Arc::clone(api), other_hosts::divert))
        .merge(report::routes())
}

/// The pages of a node that serves only IDs.
pub fn ids_only_routes(api: &Arc<IdApi>) -> Router<Arc<IdApi>> {
    let front = async |api: State<Arc<IdApi>>| Redirect::to(&format!("{}/ui/ids", api.settings.base_path()));
    console().merge(login::routes(api, None)).route("/", get(front))
}

/// "IDs" and "Cluster", which need no database.
fn console() -> Router<Arc<IdApi>> {
    ids::routes().merge(pools::routes()).merge(cluster::routes())
}

/// Whose links the pages list by default. In `stint dev`, admins also see anonymous links, because that is usually
/// one person, who may have created them before signing in.
fn own_links(api: &Api, caller: Caller) -> Whose {
    let is_founder = caller.owner == OwnerId::ADMIN && caller.scopes.allow(Scope::Admin);
    if api.settings.lists_anonymous && is_founder { Whose::OwnAndAnonymous } else { Whose::Own }
}
