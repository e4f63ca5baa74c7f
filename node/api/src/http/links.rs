//! The shortener over HTTP. `routes::redirect` answers visitors.

pub mod find_link;
pub mod new_links;
pub(crate) mod routes;
pub mod visitor_limits;
pub mod wire;
