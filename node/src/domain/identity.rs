//! What is known about the sender of a valid API key: the key's name, its rights, and the namespaces that it may use.

use stint_idgen::allocator::NamespaceName;
use wildmatch::WildMatch;

use super::access::{Caller, Scope, Scopes};
use super::label::Title;

/// The maximum number of patterns of one key.
const MAX_PATTERNS: usize = 100;

/// The sender of a valid API key.
#[derive(Clone, Debug, PartialEq)]
pub struct Identity {
    /// The number of the key, if it is in the database.
    pub key_id: Option<i64>,
    /// The name of the key.
    pub name: Title,
    /// Its owner and scopes.
    pub caller: Caller,
    /// The namespaces to which it is limited.
    pub namespaces: Namespaces,
}

/// The namespaces that a key may use, as patterns in which `*` stands for any text. By default, it may use all.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Namespaces(Option<Vec<WildMatch>>);

/// Why a key can't be limited to these namespaces.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NamespacesError {
    /// The list is empty or too long.
    #[error("name 1 to {MAX_PATTERNS} namespaces, or leave `namespaces` out to allow all")]
    Count,
    /// No namespace can match a pattern.
    #[error("`{0}` matches no namespace; use a name such as `orders`, or a pattern such as `orders.*`")]
    Pattern(String),
    /// The limit would have no effect with these scopes.
    #[error("a key with `namespaces` needs the scope `ids`, and can't have the scope `admin`")]
    Scopes,
}

/// A key may not use a namespace.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the API key may not use the namespace `{0}`; it needs the scope `ids`, and its `namespaces` must match")]
pub struct ForeignNamespace(pub NamespaceName);

impl Identity {
    /// The sender of the admin key.
    pub fn admin() -> Self {
        Self {
            key_id: None,
            name: Title::from_stored("admin".to_owned()),
            caller: Caller::BOOTSTRAP,
            namespaces: Namespaces::default(),
        }
    }

    /// Whether the key may see this namespace and get its IDs.
    pub fn may_use(&self, namespace: &str) -> bool {
        let matches = |patterns: &Vec<WildMatch>| patterns.iter().any(|pattern| pattern.matches(namespace));
        self.caller.scopes.allow(Scope::Ids) && self.namespaces.0.as_ref().is_none_or(matches)
    }

    /// Checks [`Identity::may_use`].
    ///
    /// # Errors
    /// [`ForeignNamespace`], whether the namespace exists or not.
    pub fn check(&self, namespace: &NamespaceName) -> Result<(), ForeignNamespace> {
        if self.may_use(namespace.as_str()) { Ok(()) } else { Err(ForeignNamespace(namespace.clone())) }
    }
}

impl Namespaces {
    /// The namespaces of a key with these scopes. Without `patterns`, it may use all.
    ///
    /// # Errors
    /// [`NamespacesError`]
    pub fn parse(patterns: Option<&[String]>, scopes: Scopes) -> Result<Self, NamespacesError> {
        let Some(patterns) = patterns else { return Ok(Self::default()) };
        if scopes.allow(Scope::Admin) || !scopes.allow(Scope::Ids) {
            return Err(NamespacesError::Scopes);
        }
        if !(1..=MAX_PATTERNS).contains(&patterns.len()) {
            return Err(NamespacesError::Count);
        }
        match patterns.iter().find(|pattern| pattern.replace('*', "a").parse::<NamespaceName>().is_err()) {
            Some(invalid) => Err(NamespacesError::Pattern(invalid.escape_default().take(70).collect())),
            None => Ok(Self(Some(patterns.iter().map(|pattern| WildMatch::new(pattern)).collect()))),
        }
    }

    /// The patterns. `None` if all namespaces are allowed.
    pub fn patterns(&self) -> Option<Vec<String>> {
        self.0.as_ref().map(|patterns| patterns.iter().map(ToString::to_string).collect())
    }

    /// The patterns as they are stored: separated by commas.
    pub fn to_stored(&self) -> Option<String> {
        self.patterns().map(|patterns| patterns.join(","))
    }

    /// The reverse of [`Namespaces::to_stored`].
    pub fn from_stored(stored: Option<&str>) -> Self {
        Self(stored.map(|stored| stored.split(',').map(WildMatch::new).collect()))
    }
}
