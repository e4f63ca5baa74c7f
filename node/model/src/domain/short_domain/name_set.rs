//! Which link names (codes and aliases) work on a host.

use super::DomainId;

/// The names of one domain, and those that a host has inherited from the first domain.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct NameSet {
    /// The domain. `None` is the first one.
    pub domain: Option<DomainId>,
    /// The host inherits the first domain's names from before this domain ID was assigned. `None` if it inherits none.
    pub older_than: Option<DomainId>,
}

impl NameSet {
    /// All names of the first domain.
    pub const FIRST: Self = Self { domain: None, older_than: None };

    /// Only the names that were given on this domain.
    pub const fn given_on(domain: Option<DomainId>) -> Self {
        Self { domain, older_than: None }
    }

    /// The host's number, if an inherited name can collide with a name of the host's own domain. That can happen if the
    /// host was added later than the domain.
    pub fn overlap(self) -> Option<DomainId> {
        self.older_than.filter(|_| self.older_than > self.domain)
    }
}
