//! The tests that `make test` leaves to `make test-slow`.

mod renewal;
