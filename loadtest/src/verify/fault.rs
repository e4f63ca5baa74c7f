//! Describes what is wrong with an answer.

use std::fmt;

/// What is wrong with an answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Fault {
    /// The kind of fault. Reports count faults by kind.
    pub(crate) kind: Kind,
    /// For people: what the answer was, and what it should have been.
    pub(crate) detail: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// There was no answer, so the result is unknown.
    NoAnswer,
    /// The status is wrong. If it is 5xx, the request may have had an effect.
    Status(u16),
    /// The Redis port has no IDs at the moment, like 429 or 5xx in HTTP.
    Unavailable,
    /// Any other error of the Redis port.
    Refused,
    /// The answer doesn't match the API's description.
    Malformed,
    /// A redirect or stored URL differs from the URL that was sent.
    WrongUrl,
    /// A code or ID was issued before.
    Duplicate,
    /// An ID of an ordered namespace is below one that was answered before its request was sent.
    OutOfOrder,
    /// The same URL has two codes, or a link was returned that must not be reused.
    Reuse,
    /// An alias was given to no request, or to more than one.
    Alias,
}

impl Fault {
    pub(crate) fn new(kind: Kind, detail: impl Into<String>) -> Self {
        Self { kind, detail: detail.into() }
    }

    /// Whether the server may have carried out and counted the request.
    pub(crate) const fn may_have_succeeded(&self) -> bool {
        matches!(self.kind, Kind::NoAnswer | Kind::Malformed | Kind::Unavailable | Kind::Status(500..))
    }

    /// Whether `--max-failed` can allow this fault: the server said nothing, or that it can't answer now. Every other
    /// fault is a wrong answer.
    pub(crate) const fn is_excusable(&self) -> bool {
        matches!(self.kind, Kind::NoAnswer | Kind::Unavailable | Kind::Status(429 | 500..))
    }

    /// The worst of several faults of one answer, as an error. Among equally bad ones, it is the first.
    pub(crate) fn worst(faults: impl IntoIterator<Item = Self>) -> Result<(), Self> {
        faults.into_iter().min_by_key(|fault| (fault.is_excusable(), fault.kind != Kind::Duplicate)).map_or(Ok(()), Err)
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.kind, self.detail)
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoAnswer => f.write_str("no answer"),
            Self::Status(status) => write!(f, "status {status}"),
            Self::Unavailable => f.write_str("unavailable"),
            Self::Refused => f.write_str("refused"),
            Self::OutOfOrder => f.write_str("out of order"),
            Self::Malformed => f.write_str("malformed answer"),
            Self::WrongUrl => f.write_str("wrong URL"),
            Self::Duplicate => f.write_str("duplicate"),
            Self::Reuse => f.write_str("wrong reuse"),
            Self::Alias => f.write_str("wrong alias"),
        }
    }
}
