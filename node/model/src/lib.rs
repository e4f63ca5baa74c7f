//! What all layers of Stint share: values that are always valid, and the traits through which the use cases reach the
//! outside (the modules `ports`). Both are sorted by product: [`ids`], [`links`], and what they have in common.

pub mod access;
pub mod backoff;
pub mod durable;
pub mod health;
pub mod ids;
pub mod links;
pub mod ports;
pub mod release;
pub mod values;
