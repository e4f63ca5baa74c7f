//! Access rights: owners, scopes and API keys.

pub mod admission;
pub mod claims;
pub mod identity;
pub mod permit;
pub mod person;
pub mod ports;
pub mod rate;

use std::fmt;
use std::str::FromStr;

use sha2::{Digest, Sha256};

/// The owner of links. Owner 0 has the links that were created without an API key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct OwnerId(pub i64);

impl OwnerId {
    /// The owner of links that were created without an API key.
    pub const ANONYMOUS: Self = Self(0);
    /// The owner that the admin key acts for.
    pub const ADMIN: Self = Self(1);
}

/// A permission of an API key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Scope {
    /// See the owner's links.
    LinksRead,
    /// Create, change and delete the owner's links.
    LinksWrite,
    /// Only shorten URLs, without an alias or options, as with `GET /api/v1/shorten`.
    LinksShorten,
    /// Get IDs.
    Ids,
    /// Everything, for all owners. This includes API keys, namespaces and the cluster.
    Admin,
}

impl Scope {
    const ALL: [Self; 5] = [Self::LinksRead, Self::LinksWrite, Self::LinksShorten, Self::Ids, Self::Admin];

    /// The scope's name in requests.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::LinksRead => "links:read",
            Self::LinksWrite => "links:write",
            Self::LinksShorten => "links:shorten",
            Self::Ids => "ids",
            Self::Admin => "admin",
        }
    }

    const fn bit(self) -> u8 {
        match self {
            Self::LinksRead => 1,
            Self::LinksWrite => 2,
            Self::Ids => 4,
            Self::Admin => 8,
            Self::LinksShorten => 16,
        }
    }
}

/// A text that isn't the name of a scope.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("use one of links:read, links:write, links:shorten, ids, admin")]
pub struct UnknownScope;

impl FromStr for Scope {
    type Err = UnknownScope;

    fn from_str(text: &str) -> Result<Self, UnknownScope> {
        Self::ALL.into_iter().find(|scope| scope.as_str() == text).ok_or(UnknownScope)
    }
}

/// A set of scopes, stored as bits: `links:read` 1, `links:write` 2, `ids` 4, `admin` 8, `links:shorten` 16.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Scopes(u8);

impl Scopes {
    /// A set with a single scope.
    pub const fn only(scope: Scope) -> Self {
        Self(scope.bit())
    }

    /// Whether the set allows `scope`. `admin` allows everything.
    pub const fn allow(self, scope: Scope) -> bool {
        self.0 & (scope.bit() | Scope::Admin.bit()) != 0
    }

    pub const fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// The scopes as stored bits.
    pub const fn bits(self) -> u8 {
        self.0
    }

    /// The set with these stored bits. Unknown bits are ignored.
    pub const fn from_bits(bits: u8) -> Self {
        Self(bits & 31)
    }

    pub fn iter(self) -> impl Iterator<Item = Scope> {
        Scope::ALL.into_iter().filter(move |scope| self.0 & scope.bit() != 0)
    }
}

impl FromIterator<Scope> for Scopes {
    fn from_iter<I: IntoIterator<Item = Scope>>(scopes: I) -> Self {
        Self(scopes.into_iter().fold(0, |bits, scope| bits | scope.bit()))
    }
}

/// The SHA-256 of an API key. The key itself is never stored. It has 128 random bits, so a plain hash can't be
/// reversed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ApiKeyHash(pub [u8; 32]);

impl ApiKeyHash {
    /// Hashes `key`, which can be any text.
    pub fn of(key: &str) -> Self {
        Self(Sha256::digest(key.as_bytes()).into())
    }
}

/// A new API key: `stint_` and 32 hexadecimal digits, from 128 random bits. It is shown only once.
pub struct ApiKey(String);

impl ApiKey {
    /// Creates a key from these random bits.
    pub fn from_random(bits: [u8; 16]) -> Self {
        Self(format!("stint_{:032x}", u128::from_be_bytes(bits)))
    }

    /// The key as clients send it.
    pub fn expose(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for ApiKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ApiKey(***)")
    }
}

/// The sender of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Caller {
    /// The owner whose links the caller creates and sees.
    pub owner: OwnerId,
    pub scopes: Scopes,
}

impl Caller {
    /// A caller with the admin key.
    pub(crate) const BOOTSTRAP: Self = Self { owner: OwnerId::ADMIN, scopes: Scopes::only(Scope::Admin) };

    /// Whether the caller has access to links of `owner`: its own, or all with the scope `admin`.
    pub fn may_touch(self, owner: OwnerId) -> bool {
        self.scopes.allow(Scope::Admin) || (self.owner == owner && owner != OwnerId::ANONYMOUS)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scopes_are_the_same_after_conversion_to_bits_or_text_and_back() {
        let scopes: Scopes = [Scope::LinksRead, Scope::Ids].into_iter().collect();
        assert_eq!(Scopes::from_bits(scopes.bits()), scopes);
        assert!(scopes.iter().all(|scope| scope.as_str().parse() == Ok(scope)));
        assert!(scopes.allow(Scope::Ids) && !scopes.allow(Scope::LinksWrite));
        assert_eq!("root".parse::<Scope>(), Err(UnknownScope));
    }

    #[test]
    fn admin_allows_everything() {
        let admin = Scopes::only(Scope::Admin);
        assert!(Scope::ALL.into_iter().all(|scope| admin.allow(scope)));
        assert!(Caller::BOOTSTRAP.may_touch(OwnerId(77)));
    }

    #[test]
    fn debug_output_never_contains_an_api_key() {
        let key = ApiKey::from_random([7; 16]);
        assert_eq!(key.expose().len(), 38);
        assert!(!format!("{key:?}").contains(key.expose()));
    }

    #[test]
    fn only_admins_can_access_anonymous_links() {
        let caller = Caller { owner: OwnerId::ANONYMOUS, scopes: Scopes::only(Scope::LinksWrite) };
        assert!(!caller.may_touch(OwnerId::ANONYMOUS));
    }
}
