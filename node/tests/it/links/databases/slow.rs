//! The tests that `make test` leaves to `make test-slow`.

mod changes;
pub(crate) mod connecting;
mod distance;
mod edits;
mod forks;
mod logins;
mod managed;
mod privileges;
mod redis_services;
mod refusals;
mod replicas;
mod shared_cache;
mod shared_redis;
mod slow_servers;
mod sources;
mod stalls;
mod stuck;
pub(crate) mod timelines;
