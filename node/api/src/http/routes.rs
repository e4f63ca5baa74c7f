//! The routes that belong to neither product, with one module per resource.

pub(super) mod audit;
pub(super) mod docs;
pub(super) mod health;
pub(super) mod keys;
pub(super) mod problems;
pub(super) mod static_files;
