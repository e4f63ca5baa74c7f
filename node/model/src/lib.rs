//! What all layers of Stint share: values that are always valid ([`domain`]), and the traits through which the use
//! cases reach the outside ([`ports`]).

pub mod domain;
pub mod durable;
pub mod json_object;
pub mod ports;
pub mod rejection;
pub mod release;
