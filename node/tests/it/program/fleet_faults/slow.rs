//! The tests that `make test` leaves to `make test-slow`.

mod diagnosis;
mod failovers;
mod giving_up;
mod half_restored;
mod large_rows;
mod losses;
mod postgres;
mod stuck_log;
