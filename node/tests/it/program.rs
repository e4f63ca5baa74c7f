//! What both products share: access, running a node, and keeping its data.

mod access;
mod bad_input;
mod command_line;
mod compose;
mod data;
mod demo;
mod documents;
mod fleet_faults;
mod harness;
mod readme;
pub(crate) mod running;
