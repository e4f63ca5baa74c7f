//! The shortener.

mod abuse;
mod compat;
pub(crate) mod creating;
mod databases;
mod following;
mod import;
mod managing;
mod pages;
pub(crate) mod short_domains;
mod statistics;
