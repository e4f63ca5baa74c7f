//! The values and traits of the shortener. The values are always valid, and do no I/O.

pub mod alias;
pub mod bin;
pub mod campaign;
pub mod history;
pub mod hosts;
pub mod link;
pub mod ports;
pub mod redirect;
pub mod short_domain;
pub mod statistics;
pub mod tables;
pub mod target_url;
