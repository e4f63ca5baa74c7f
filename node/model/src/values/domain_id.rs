//! The number of a short domain, which aliases and domains both refer to.

use std::fmt;

/// The ID of a further domain: a short domain that an operator has added. IDs are positive, and rise in the order of
/// registration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct DomainId(i32);

impl DomainId {
    /// `None` unless the number is positive.
    pub const fn new(number: i32) -> Option<Self> {
        if number > 0 { Some(Self(number)) } else { None }
    }

    pub const fn get(self) -> i32 {
        self.0
    }
}

impl fmt::Display for DomainId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
