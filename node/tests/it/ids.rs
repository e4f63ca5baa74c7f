//! The ID service: its allocators, its namespaces, and its interfaces.

mod cluster;
mod commands;
mod console;
mod fences;
mod issue;
mod kinds;
mod namespaces;
mod pools;
mod resp;
mod snowflake;
mod workers;
