//! The tests that `make test` leaves to `make test-slow`.

mod balancer;
mod clocks;
mod health;
mod identity;
mod init;
mod life_cycle;
mod lost;
mod members;
mod older_data;
mod recovery;
mod regions;
mod settings;
pub(crate) mod sickness;
mod tls;
mod unconfirmed;
mod witnesses;
