//! Implementations of all ports except the databases: the shared cache, clicks, the sources of IDs, rate limits
//! and the provider of single sign-on. Only this crate talks to Redis.

pub mod cache;
pub mod clicks;
pub mod ids;
pub mod limits;
pub mod oidc;
pub mod redis_server;
