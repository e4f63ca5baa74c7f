//! What a node knows about its database and its certificates, for the diagnosis.

pub mod certificate;
pub mod database;
pub mod deployment;
pub mod warning;
