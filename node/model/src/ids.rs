//! The values and traits of the ID service. Its rules are in the crate `stint_idgen`.

pub mod periods;
pub mod ports;
pub mod redis_key;
pub mod resumption;
