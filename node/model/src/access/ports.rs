//! The traits for storing keys, people and the audit log, for rate limits, and for single sign-on.

pub mod audit_store;
pub mod identity_provider;
pub mod key_store;
pub mod people_store;
pub mod rate_limiter;
