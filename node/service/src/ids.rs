//! The use cases of the ID service. `issue` answers every request for IDs.

pub mod allocators;
pub mod decode;
pub mod fence;
pub mod issue;
pub mod namespaces;
pub mod patterns;
pub mod pools;
pub mod settings;
pub mod warm_up;
pub mod workers;
