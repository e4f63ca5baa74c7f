//! What both databases share about clicks: everything but the statements that differ.

pub(crate) mod additions;
pub(crate) mod chunks;
pub(crate) mod leaders;
pub(crate) mod queue;
pub(crate) mod reads;
pub(crate) mod reset;
pub(crate) mod retention;
pub(crate) mod rows;
pub(crate) mod statements;
pub(crate) mod sums;
pub(crate) mod writes;
