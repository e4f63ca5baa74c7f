//! Selects links by their short domain, for lists and statistics.

use super::DomainId;

/// The domain on which links must be.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum OnDomain {
    #[default]
    Any,
    /// The domain of `http.public_url`.
    First,
    /// A domain that an operator has added.
    Further(DomainId),
}

impl OnDomain {
    /// Only this domain. `None` is the first one.
    pub fn only(domain: Option<DomainId>) -> Self {
        domain.map_or(Self::First, Self::Further)
    }

    /// Whether a link on this domain is selected.
    pub fn includes(self, domain: Option<DomainId>) -> bool {
        self == Self::Any || self == Self::only(domain)
    }
}
