//! The API and the redirects, with one module per resource. Nothing here uses a page.

pub(super) mod audit;
pub(super) mod cluster;
pub(super) mod compat;
pub(super) mod docs;
pub(super) mod domains;
pub(crate) mod follow;
pub(super) mod health;
pub(super) mod ids;
pub(super) mod keys;
pub(crate) mod links;
pub(super) mod namespaces;
pub(super) mod patterns;
pub(super) mod pools;
pub(super) mod problems;
pub(crate) mod recovery;
pub(crate) mod reports;
pub(crate) mod short_domains;
pub(super) mod static_files;
pub(crate) mod stats;
pub(super) mod workers;
