//! What several pages about links show or answer.

pub(crate) mod changes;
pub(crate) mod diversion;
pub(crate) mod domain_choice;
pub(crate) mod file_name;
pub(crate) mod inactive;
pub(crate) mod names;
pub(crate) mod scripted;
pub(crate) mod tags;
