//! Errors as clients receive them, on the public port and on the port for the Redis protocol. This is the only place
//! that gives an error of a use case its kind and its words.
//!
//! A problem shows only fixed titles and details that were written for users. Messages from drivers and the consensus
//! layer are kept as `source`: they are logged with the request ID, and never sent.

mod catalogue;
mod failures;
mod kinds;
pub mod links;
mod mapping;
mod people;
mod pools;
mod recovery;
mod refusals;
mod short_domains;
mod waits;

use std::error::Error;
use std::sync::Arc;

pub use catalogue::ProblemKind;
pub use failures::Failures;
use http::StatusCode;
pub(crate) use refusals::{Key, Refused};
use stint_idgen::allocator::NamespaceName;
use stint_model::access::person::Team;
use stint_model::values::timestamp::UnixMs;
use stint_service::access::limits::Excess;
pub(crate) use waits::{SLOW, Wait, WaitEnd};

/// How many characters a detail and the name of a field can have. Both may quote the request.
const LONGEST_DETAIL: usize = 1000;
const LONGEST_FIELD: usize = 100;

/// An error that the client receives.
#[derive(Clone, Debug)]
pub struct Problem {
    kind: ProblemKind,
    detail: String,
    field: Option<String>,
    retry_after: Option<u64>,
    excess: Option<Box<Excess>>,
    is_guess: bool,
    for_page: Option<Box<PageData>>,
    namespace: Option<Box<NamespaceName>>,
    source: Option<Arc<dyn Error + Send + Sync>>,
}

/// What the page for a visitor shows of a problem. Its other words are in the visitor's language.
#[derive(Clone, Debug)]
pub(crate) enum PageData {
    /// The page asks for the link's password. It keeps the site from which the visitor came.
    Password(Option<String>),
    /// When the link begins or has ceased to work.
    Time(UnixMs),
    /// Why the link is disabled, in its owner's words.
    Reason(String),
    /// The link belongs to this other team of the person. `next` is the path of its page.
    OtherTeam { team: Team, next: String },
}

impl Problem {
    /// A problem with a detail for the user.
    pub fn new(kind: ProblemKind, detail: impl Into<String>) -> Self {
        let retry_after = (kind.status() == StatusCode::SERVICE_UNAVAILABLE).then_some(1);
        Self {
            kind,
            detail: shorten(detail.into(), LONGEST_DETAIL),
            field: None,
            retry_after,
            excess: None,
            is_guess: false,
            for_page: None,
            namespace: None,
            source: None,
        }
    }

    /// A problem with a field whose value can't be used.
    pub fn field(kind: ProblemKind, field: impl Into<String>, detail: impl Into<String>) -> Self {
        Self { field: Some(shorten(field.into(), LONGEST_FIELD)), ..Self::new(kind, detail) }
    }

    /// The answer of a node that serves only IDs to requests that need a database.
    pub(crate) fn ids_only() -> Self {
        Self::new(
            ProblemKind::IdsOnly,
            "this node serves only IDs (--ids-only); it has no links and no API keys except STINT_ADMIN_KEY and \
             those in auth.keys_path",
        )
    }

    /// The answer of a node that serves only IDs to requests that manage API keys.
    pub(crate) fn keys_only_in_a_file() -> Self {
        Self::new(
            ProblemKind::IdsOnly,
            "this node has no database (--ids-only), so its API keys are the lines of a file; add one with `stint keys \
             create --file keys.jsonl --name NAME --scopes ids`, delete a line to revoke one, and start each node with \
             STINT_AUTH__KEYS_PATH=keys.jsonl",
        )
    }

    /// Adds the cause, which is only logged.
    #[must_use]
    pub fn caused_by(mut self, source: impl Error + Send + Sync + 'static) -> Self {
        self.source = Some(Arc::new(source));
        self
    }

    /// Adds the namespace that the request was for, which is only logged.
    #[must_use]
    pub(crate) fn in_namespace(self, namespace: &NamespaceName) -> Self {
        Self { namespace: Some(Box::new(namespace.clone())), ..self }
    }

    /// After how many seconds the client may try again, if that can help.
    pub const fn retry_after(&self) -> Option<u64> {
        self.retry_after
    }

    /// The rate limit that was reached.
    pub(crate) fn excess(&self) -> Option<&Excess> {
        self.excess.as_deref()
    }

    /// Replaces the problem's detail.
    #[must_use]
    pub fn saying(self, detail: String) -> Self {
        Self { detail: shorten(detail, LONGEST_DETAIL), ..self }
    }

    /// Marks the problem as a possible guess of a code, key or password, which counts against the rate limit on
    /// guesses.
    #[must_use]
    pub const fn guessed(mut self) -> Self {
        self.is_guess = true;
        self
    }

    /// Whether the request counts against the rate limit on guessing codes, keys and passwords.
    pub const fn is_guess(&self) -> bool {
        self.is_guess
    }

    #[must_use]
    pub(crate) fn with_page_data(self, data: Option<PageData>) -> Self {
        Self { for_page: data.map(Box::new), ..self }
    }

    pub(crate) fn page_data(&self) -> Option<&PageData> {
        self.for_page.as_deref()
    }

    pub const fn kind(&self) -> ProblemKind {
        self.kind
    }

    /// What to tell the user.
    pub fn detail(&self) -> &str {
        &self.detail
    }

    /// The invalid field of the request, if there is one.
    pub fn invalid_field(&self) -> Option<&str> {
        self.field.as_deref()
    }

    pub fn source(&self) -> Option<&(dyn Error + 'static)> {
        self.source.as_deref().map(|source| source as _)
    }
}

/// Leaves out the middle of a text with more than `most` characters. Its end often says what to do.
fn shorten(text: String, most: usize) -> String {
    let (start, end) = (text.char_indices().nth(most / 2), text.char_indices().nth_back(most / 2 - 1));
    match start.zip(end) {
        Some(((start, _), (end, _))) if start < end => format!("{}…{}", &text[..start], &text[end..]),
        _ => text,
    }
}
