//! The public port: routes, errors, and the layers that every request passes through.
//!
//! Imports go one way: the server and the router use the pages (`ui`), the pages use the API (`routes`), and both use
//! `html`. All other modules are below these.

mod account;
pub mod brand;
pub mod capacity;
pub mod cursor;
pub mod error;
mod extract;
mod hosts;
mod html;
mod layers;
pub mod limits;
mod manual;
mod openapi;
mod router;
mod routes;
mod sealer;
pub mod server;
pub mod sessions;
mod shortcut;
mod spreadsheet;
pub mod sso;
pub mod state;
mod streams;
mod ui;
mod visitors;

pub use manual::Manual;
pub use router::{document, ids_only_router, router};
pub use shortcut::Routes;
