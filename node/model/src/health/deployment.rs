//! The identity of a deployment: all nodes with one database.

use std::fmt;

/// A random number in the database that identifies a deployment. Unlike the code key, it differs between production and
/// a copy restored from its dump.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DeploymentId(pub u64);

impl fmt::Display for DeploymentId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:012x}", self.0)
    }
}
