//! The commands of the ID service.

pub(crate) mod cluster;
mod counters;
mod floors;
pub(crate) mod issue;
pub(crate) mod namespaces;
mod pattern_list;
pub(crate) mod patterns;
pub(crate) mod pools;
