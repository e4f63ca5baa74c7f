//! Starting, watching and stopping the program.

mod admin_port;
mod crash;
mod doctor;
mod https;
mod roles;
pub(crate) mod startup;
mod traces;
mod version;
