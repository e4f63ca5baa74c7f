//! The scripts in `compose/`.

mod smoke_verdicts;
mod up;
