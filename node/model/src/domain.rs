//! Validated values, such as the parts of a link. This module does no I/O and uses only the standard library, `idgen`
//! and parsers.

pub mod access;
pub mod admission;
pub mod alias;
pub mod alias_length;
pub mod bin;
pub mod claims;
pub mod color;
pub mod database;
pub mod deployment;
pub mod disabled;
mod domain_id;
pub mod history;
pub mod hosts;
pub mod identity;
pub mod label;
pub mod link;
pub mod on_domain;
pub mod packed_link;
pub mod periods;
pub mod permit;
pub mod person;
pub mod rate;
pub mod redirect;
pub mod redis_key;
pub mod resumption;
pub mod search_text;
pub mod short_domain;
pub mod social;
pub mod sparse;
pub mod spreadsheet;
pub mod statistics;
pub mod target_url;
pub mod time_zone;
pub mod timestamp;
pub mod warning;
