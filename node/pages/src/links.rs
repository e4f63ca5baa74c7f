//! The pages of the shortener.

pub(crate) mod abuse;
pub(crate) mod bin;
pub(crate) mod domains;
mod form;
pub(crate) mod home;
pub(crate) mod import;
pub(crate) mod link;
pub(crate) mod list;
pub(crate) mod other_hosts;
mod parts;
mod qr;
pub(crate) mod report;
pub(crate) mod statistics;
