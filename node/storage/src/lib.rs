//! Implementations of the storage ports. Only this crate knows which database is used.

mod clicks;
mod columns;
#[cfg(test)]
mod conformance;
mod letters;
mod link_row;
pub mod migrations;
mod new_links;
mod on_domain;
mod paging;
mod portable;
pub mod postgres;
pub mod sqlite;
pub mod transfer;

pub use self::portable::Stores;
