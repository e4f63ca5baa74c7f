//! The public port: routes, errors, and the layers that every request passes through.
//!
//! Imports go one way: the server and the router use the routes (in `ids`, `links` and `routes`), which use `html`. All
//! other modules are below these. The pages for people are a crate of their own, whose routes the router is given.

pub mod access;
mod context;
pub mod error;
pub mod extract;
pub mod html;
pub mod ids;
mod layers;
pub mod limits;
pub mod links;
mod router;
mod routes;
pub mod server;
pub mod site;
pub mod state;

pub use self::router::shortcut::Routes;
pub use self::site::manual::Manual;
pub use context::account;
pub use router::{document, ids_only_router, router};
