//! The reasons for which a request creates no link.

use stint_model::ids::ports::id_source::IdError;
use stint_model::links::alias::Alias;
use stint_model::links::alias::length::AliasLength;
use stint_model::ports::store_error::StoreError;
use stint_model::values::timestamp::UnixMs;
use stint_tasks::batch::BatchError;
use stint_tasks::shares::Busy;

use crate::links::short_domains::DomainError;
use crate::links::targets::TargetRefusal;

/// Why no link was created.
#[derive(Debug, thiserror::Error)]
pub enum CreateError {
    #[error("the alias `{0}` is taken")]
    AliasTaken(Alias),
    #[error("nearly all names with {} characters are taken; choose a greater length", .0.get())]
    AliasLengthUsedUp(AliasLength),
    /// The request sets this field on an anonymous link.
    #[error("an anonymous link can't have `{0}`; create a link with an API key")]
    NeedsTeam(&'static str),
    /// The owner's link with this alias is in the bin.
    #[error("`{0}` is the name of a link in your team's bin")]
    InBin(Alias),
    /// The request would change where these names of an existing link lead, and doesn't list them.
    #[error("`{name}` belongs to a link that also has {unlisted}, whose visitors would get the new target too")]
    UnlistedNames { name: Alias, unlisted: String },
    /// Another link has a name that can be mistaken for this alias.
    #[error("another link has a name that looks like `{0}`")]
    SimilarAlias(Alias),
    /// The part before a slash is the name of another owner's link.
    #[error("`{0}` is a path below another link")]
    BelowOtherLink(Alias),
    #[error("a link can have at most {0} other or former names")]
    TooManyNames(usize),
    /// One of the link's other names is refused, for this reason.
    #[error(transparent)]
    OtherName(Box<Self>),
    /// The target in this field isn't allowed.
    #[error("a target is not allowed")]
    Target(TargetField, #[source] TargetRefusal),
    /// The rule with this index needs the visitor's country, which this node can't find.
    #[error("this service doesn't know the countries of visitors")]
    NoCountries(usize),
    /// The link would expire before it begins to redirect.
    #[error("the link would never work")]
    EmptyPeriod,
    /// The short domain refuses the link or its name.
    #[error(transparent)]
    Domain(#[from] DomainError),
    /// Too many requests wait to be stored, or for the hash of a password.
    #[error(transparent)]
    Busy(#[from] Busy),
    #[error("the expiry {0} has passed")]
    ExpiryPassed(UnixMs),
    /// The request allows reuse, but has settings that an existing link doesn't have.
    #[error("a link can be reused only if the request contains nothing but a URL and tags")]
    ReuseNotPlain,
    #[error("the idempotency key was used for another request")]
    IdempotencyMismatch,
    /// The link that the request is about got another owner.
    #[error("the link was handed to another owner")]
    HandedOver,
    /// An earlier request with the same idempotency key created the link.
    #[error("the link that this request created was deleted since")]
    DeletedSince,
    /// The link to rename doesn't have the expected version.
    #[error("the link was changed in the meantime")]
    Stale,
    #[error("no link key is available")]
    Ids(#[from] IdError),
    #[error("the link could not be stored")]
    Store(#[source] BatchError),
}

impl CreateError {
    /// Checks that a link with this start and expiry works at some time.
    pub(crate) fn check_period(start: Option<UnixMs>, expiry: Option<UnixMs>) -> Result<(), Self> {
        if start.zip(expiry).is_some_and(|(start, expiry)| expiry <= start) { Err(Self::EmptyPeriod) } else { Ok(()) }
    }
}

impl From<StoreError> for CreateError {
    fn from(error: StoreError) -> Self {
        Self::Store(BatchError::Store(error))
    }
}

/// Where a link has one of its targets. It is shown as the field's name in the API.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TargetField {
    Url,
    Rule(usize),
    ExpiredUrl,
}

impl std::fmt::Display for TargetField {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Url => f.write_str("url"),
            Self::Rule(index) => write!(f, "rules[{index}].url"),
            Self::ExpiredUrl => f.write_str("expired_url"),
        }
    }
}
