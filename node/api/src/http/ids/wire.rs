//! The formats that the routes for IDs share with the command line.

pub mod cluster;
pub(crate) mod int64;
pub mod namespaces;
