//! Why a node refuses a call, as sent to the caller: a status, a word for programs, and a sentence for people.

use std::fmt;

use http::StatusCode;

use crate::ports::coordination::{CoordinationError, MemberError};
use crate::ports::error_chain::Chain;

/// The header that contains the word for the refusal's kind.
pub(crate) const REFUSED: &str = "stint-refused";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RefusalKind {
    /// The cluster secret is missing or wrong.
    Secret,
    /// The caller belongs to another cluster.
    Cluster,
    /// The call is for another node, or for another data directory of that node.
    Target,
    /// The caller is not the member that it claims to be.
    Sender,
    /// The node has no data and belongs to no cluster yet.
    Empty,
    /// The message can't be read.
    Message,
    /// The requested change of members is impossible.
    Members,
    /// The call had no effect, and can be repeated.
    Unavailable,
    /// It is unknown whether the call had an effect.
    Unknown,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Refusal {
    pub(crate) kind: RefusalKind,
    /// The explanation for people, one sentence.
    pub(crate) message: String,
}

const WORDS: [(RefusalKind, &str, StatusCode); 9] = [
    (RefusalKind::Secret, "secret", StatusCode::UNAUTHORIZED),
    (RefusalKind::Cluster, "cluster", StatusCode::CONFLICT),
    (RefusalKind::Target, "target", StatusCode::MISDIRECTED_REQUEST),
    (RefusalKind::Sender, "sender", StatusCode::FORBIDDEN),
    (RefusalKind::Empty, "empty", StatusCode::NOT_FOUND),
    (RefusalKind::Message, "message", StatusCode::BAD_REQUEST),
    (RefusalKind::Members, "members", StatusCode::CONFLICT),
    (RefusalKind::Unavailable, "unavailable", StatusCode::SERVICE_UNAVAILABLE),
    (RefusalKind::Unknown, "unknown", StatusCode::GATEWAY_TIMEOUT),
];

impl RefusalKind {
    /// The word for this kind in the header, and the HTTP status.
    pub(crate) fn word_and_status(self) -> (&'static str, StatusCode) {
        let row = WORDS.iter().find(|(kind, _, _)| *kind == self).expect("every kind has a word");
        (row.1, row.2)
    }

    /// The kind for a word from the header.
    pub(crate) fn of(word: &str) -> Option<Self> {
        WORDS.iter().find(|(_, known, _)| *known == word).map(|(kind, _, _)| *kind)
    }

    /// Whether the two nodes don't belong together. Then configuration or data is wrong, and an operator must fix it.
    pub(crate) const fn is_about_identity(self) -> bool {
        matches!(self, Self::Secret | Self::Cluster | Self::Sender | Self::Target)
    }
}

impl Refusal {
    pub(crate) fn new(kind: RefusalKind, message: impl Into<String>) -> Self {
        Self { kind, message: message.into() }
    }

    /// The refusal of a message that can't be decoded.
    pub(crate) fn unreadable(error: impl std::error::Error + 'static) -> Self {
        Self::new(RefusalKind::Message, format!("the message can't be read: {}", Chain(&error)))
    }
}

impl From<CoordinationError> for Refusal {
    fn from(error: CoordinationError) -> Self {
        let kind = match error {
            CoordinationError::Unavailable { .. } => RefusalKind::Unavailable,
            CoordinationError::OutcomeUnknown { .. } => RefusalKind::Unknown,
        };
        Self::new(kind, Chain(&error).to_string())
    }
}

impl From<MemberError> for Refusal {
    fn from(error: MemberError) -> Self {
        match error {
            MemberError::Refused(message) => Self::new(RefusalKind::Members, message),
            MemberError::Coordination(error) => error.into(),
        }
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}
