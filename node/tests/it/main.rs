//! Integration tests of the whole node, in this process or as the real program, with real sockets, files and databases.

#![expect(clippy::unwrap_used, reason = "a test that panics is a test that fails")]

mod ids;
mod links;
mod program;

#[path = "../support/root.rs"]
mod support;
