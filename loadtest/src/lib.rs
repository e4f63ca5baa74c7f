//! Load tests of Stint that check every answer, not only response times.
//!
//! - [`cli`]: the command line
//! - [`session`]: everything from the first check to the verdict
//! - [`interruption`]: SIGINT and SIGTERM
//! - [`report`]: the verdict as JSON, in words and as a page
//! - `terminal`, `numbers`: write to stderr, and format numbers
//! - `targets`: the servers' addresses, a check that they work, and the namespace for IDs
//! - `connections`: the HTTP clients, and each user's own connections
//! - `wire`, `resp`: requests and answers of the API, and of the Redis port
//! - `pace`: when users send their requests
//! - `run`: what all users of a run share: links, counts, times
//! - `scenarios`: what a user does
//! - `verify`: checks of answers, codes, IDs, counts and thresholds
//! - `measurement`: the servers' memory and headroom under load
//! - `attack`: runs the load with goose
//! - `clean_up`: removes a run's links
//!
//! The tests depend only on the HTTP API and the Redis port: they use none of the server's code, only the rules of
//! `idgen`.

pub mod cli;
pub mod interruption;
pub mod report;
pub mod session;

mod attack;
mod clean_up;
mod connections;
mod measurement;
mod numbers;
mod pace;
mod resp;
mod run;
mod scenarios;
mod targets;
mod terminal;
mod verify;
mod wire;
mod zipf;
