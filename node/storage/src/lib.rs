//! Implementations of the storage ports. Only this module knows which database is used.

mod click_leaders;
mod click_sums;
mod columns;
#[cfg(test)]
mod conformance;
mod letters;
mod link_row;
pub mod migrations;
mod new_links;
mod on_domain;
mod page;
mod portable;
pub mod postgres;
pub mod sqlite;
mod summed;
#[cfg(test)]
#[path = "../tests/it/support/postgres.rs"]
#[expect(dead_code, reason = "only the tests of whole nodes upgrade and move servers")]
pub(crate) mod test_postgres;
pub(crate) mod transfer;
