//! Load tests of Stint that check every answer, not only response times.
//!
//! - [`cli`]: the command line
//! - [`session`]: one run from the first check to the verdict, and the smoke test
//! - [`report`]: the verdict as JSON, in words and as a page
//! - `terminal`: writes to stderr
//! - `targets`: the servers' addresses, and a check that they work
//! - `wire`: requests and answers of the API, as bytes and JSON
//! - `run`: what all users of a run share: links, counts, times
//! - `scenarios`: what a user does
//! - `verify`: checks of answers, codes, IDs and counts
//! - `measurement`: the servers' memory and headroom under load
//! - `attack`: runs the load with goose
//!
//! The tests depend only on the HTTP API: they use none of the server's code, only the rules of `idgen`.

pub mod cli;
pub mod report;
pub mod session;

mod attack;
mod measurement;
mod run;
mod scenarios;
mod targets;
mod terminal;
mod verify;
mod wire;
mod zipf;
