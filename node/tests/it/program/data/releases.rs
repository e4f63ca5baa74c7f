//! The two promises of `docs/reference/releases.md`, checked against what was recorded from earlier releases.

mod data;
mod interface;

/// The directory with the interface of the last release, and with a directory of data for each release.
const RECORDED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/it/program/data/releases/recorded");
