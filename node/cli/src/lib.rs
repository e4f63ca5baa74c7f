//! The command line ([`args`]), and the commands that call a server ([`client`]). They know only its HTTP API.

pub mod args;
pub mod client;
