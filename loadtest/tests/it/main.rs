//! Runs the load test against a small fake server. The load test must detect each of the server's defects.

#![expect(clippy::unwrap_used, reason = "a test that panics is a test that fails")]

mod defects;
mod fake_server;
mod ids;
mod mistakes;
mod no_defects;
mod program;
mod schedules;
mod stopping;
