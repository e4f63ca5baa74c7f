//! The routes for links and their visitors, with one module per resource.

pub(crate) mod compat;
pub(crate) mod domains;
pub(crate) mod manage;
pub(crate) mod redirect;
pub(crate) mod reports;
pub(crate) mod short_domains;
pub(crate) mod stats;
