//! The routes for IDs, with one module per resource.

pub(crate) mod cluster;
pub(crate) mod issue;
pub(crate) mod namespaces;
pub(crate) mod patterns;
pub(crate) mod pools;
pub(crate) mod recovery;
pub(crate) mod workers;
