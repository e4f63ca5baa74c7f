//! New links, their names and their targets.

mod aliases;
mod api;
pub(crate) mod bulk;
mod names;
mod other_names;
mod random_aliases;
mod real_urls;
mod shorten;
pub(crate) mod takeovers;
mod targets;
