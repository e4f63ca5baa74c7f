//! What a process reports about itself: its log, metrics and traces, and which work keeps failing.

pub mod failing;
pub mod log;
pub mod metrics;
pub mod traces;
