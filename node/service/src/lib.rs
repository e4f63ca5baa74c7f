//! The use cases. They use ports, and know nothing of HTTP, SQL or Raft.

pub mod access;
pub mod diagnosis;
pub mod health;
pub mod ids;
pub mod leavers;
pub mod links;
pub mod tasks;
