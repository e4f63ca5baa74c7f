//! Tests with other projects' programs: Chromium, nginx, PgBouncer, Patroni, Prometheus, and clients in other languages.
//! `cargo test` leaves them out. `make test-interop` installs these programs, and runs them.

#![expect(clippy::unwrap_used, reason = "a test that panics is a test that fails")]

mod browser;
mod chromium;
mod dashboards;
mod demo;
mod https;
mod id_clients;
mod id_faults;
mod id_rollbacks;
mod nginx;
mod outages;
mod patroni;
mod pgbouncer;
mod polling;
mod python;
mod redis_clients;
mod shortener_clients;
mod sso;
#[path = "../support/root.rs"]
#[expect(dead_code, unused_imports, reason = "the target `it` uses all of it")]
mod support;
