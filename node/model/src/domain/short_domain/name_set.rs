//! Which names answer on a host.

use super::DomainId;

/// The names of one domain, and those that a host has inherited from the first domain.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct NameSet {
    /// The domain. `None` is the first one.
    pub domain: Option<DomainId>,
    /// The host inherits the names that were given before this number existed. `None` if it inherits none.
    pub older_than: Option<DomainId>,
}

impl NameSet {
    /// All names of the first domain.
    pub const FIRST: Self = Self { domain: None, older_than: None };

    /// Only the names that were given on this domain.
    pub const fn given_on(domain: Option<DomainId>) -> Self {
        Self { domain, older_than: None }
    }

    /// The number of the host, if it inherits names that its domain can have too. That is so if it is newer than the
    /// domain.
    pub fn overlap(self) -> Option<DomainId> {
        self.older_than.filter(|_| self.older_than > self.domain)
    }
}
