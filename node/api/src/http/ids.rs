//! The ID service over HTTP. The same over the Redis protocol is in [`crate::resp`].

mod new_namespaces;
pub(crate) mod routes;
pub mod wire;
pub(crate) mod witnesses;
