//! The public port: routes, errors, and the layers that every request passes through.
//!
//! Imports go one way: the server and the router use the API (`routes`), which uses `html`. All other modules are below
//! these. The pages for people are a crate of their own, whose routes the router is given.

pub mod anonymous;
pub mod brand;
pub mod capacity;
mod context;
pub mod cursor;
pub mod error;
pub mod extract;
pub mod find_link;
pub mod hosts;
pub mod html;
mod layers;
pub mod limits;
pub mod manual;
pub mod new_links;
mod new_namespaces;
mod openapi;
mod router;
mod routes;
mod sealer;
pub mod server;
pub mod sessions;
mod shortcut;
pub mod sso;
pub mod state;
mod streams;
pub mod time_limits;
pub mod visitor_limits;
mod visitors;
pub mod wire;
mod witnesses;

pub use context::account;
pub use manual::Manual;
pub use router::{document, ids_only_router, router};
pub use shortcut::Routes;
