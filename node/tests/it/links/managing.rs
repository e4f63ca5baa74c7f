//! Finding, changing and deleting links.

mod addressing;
mod api;
mod commands;
mod history;
mod notes;
mod search;
mod time_zones;
