//! Statistics about clicks: how many there were, when, by how many people, and from where. They take limited space,
//! whatever visitors send, and contain nothing by which a person could be recognized.

pub mod calendar;
pub mod count;
pub mod figures;
pub mod leaders;
pub mod period;
pub mod retention;
pub mod subject;
pub mod tally;
pub mod values;
pub mod visitors;
