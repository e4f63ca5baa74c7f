//! Which link names (codes and aliases) work on a host.

use super::DomainId;

/// The codes and aliases that a host serves: those of its own short domain, and those that it has inherited from the
/// first domain (`http.public_url`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct NameSet {
    /// The host's own short domain. `None` is the first domain (`http.public_url`).
    pub domain: Option<DomainId>,
    /// The host also serves the codes and aliases that the first domain (`http.public_url`) had before this domain ID
    /// was assigned. `None` if it serves none of them.
    pub older_than: Option<DomainId>,
}

impl NameSet {
    /// All names of the first domain.
    pub const FIRST: Self = Self { domain: None, older_than: None };

    /// Only the names that were given on this domain.
    pub const fn given_on(domain: Option<DomainId>) -> Self {
        Self { domain, older_than: None }
    }

    /// The host's number, if one alias can mean two links on it: a link of its own domain, and a link inherited from
    /// the first domain. That can happen if the host was added later than its domain.
    pub fn overlap(self) -> Option<DomainId> {
        self.older_than.filter(|_| self.older_than > self.domain)
    }
}
