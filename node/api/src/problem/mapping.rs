//! Turns the errors of the use cases into problems.

use stint_idgen::allocator::{NamespaceSpec, Refusal};
use stint_model::access::identity::ForeignNamespace;
use stint_model::access::permit::Denied;
use stint_model::access::rate::Policy;
use stint_model::ids::ports::id_source::IdError;
use stint_model::links::alias::AliasError;
use stint_model::links::target_url::TargetUrlError;
use stint_model::ports::coordination::{CoordinationError, MemberError};
use stint_model::ports::store_error::StoreError;
use stint_service::access::keys::tokens::TokenError;
use stint_service::access::limits::Excess;
use stint_service::ids::decode::DecodeError;
use stint_service::ids::issue::{GapCause, IssueError, MAX_COUNT_IN_RANGES};
use stint_service::ids::namespaces::{INT53_LIMIT, NamespaceError};
use stint_service::links::create::{CreateError, TargetField};
use stint_service::links::long_reads::ReadError;
use stint_service::links::targets::TargetRefusal;
use stint_tasks::batch::BatchError;
use stint_tasks::shares::Busy;

use super::{Problem, ProblemKind};

impl From<TargetUrlError> for Problem {
    fn from(error: TargetUrlError) -> Self {
        Self::field(ProblemKind::InvalidUrl, "url", error.to_string())
    }
}

impl From<AliasError> for Problem {
    fn from(error: AliasError) -> Self {
        let kind = match error {
            AliasError::Reserved => ProblemKind::AliasReserved,
            AliasError::Empty | AliasError::TooLong | AliasError::BadCharacter | AliasError::BadSeparator => {
                ProblemKind::InvalidAlias
            }
        };
        Self::field(kind, "alias", error.to_string())
    }
}

impl From<ForeignNamespace> for Problem {
    fn from(error: ForeignNamespace) -> Self {
        Self::field(ProblemKind::Forbidden, "namespace", error.to_string()).in_namespace(&error.0)
    }
}

impl From<StoreError> for Problem {
    fn from(error: StoreError) -> Self {
        let problem = match &error {
            _ if error.is_timeout() => {
                Self::new(ProblemKind::Unavailable, "the database took too long; try again shortly")
            }
            StoreError::Unavailable { .. } => {
                Self::new(ProblemKind::Unavailable, "the database is not available; try again shortly")
            }
            // Errors with the same text are logged only once. Name the operation, so that each
            // operation gets a log line.
            StoreError::Refused { operation, .. } => Self::new(
                ProblemKind::DatabaseRefused,
                format!(
                    "the database refused a statement ({operation}); trying again won't help until the operator has \
                     fixed the cause, which is in the log"
                ),
            ),
            StoreError::Corrupt { .. } => Self::new(ProblemKind::Internal, "the database contains an invalid value"),
        };
        problem.caused_by(error)
    }
}

impl From<BatchError> for Problem {
    fn from(error: BatchError) -> Self {
        match error {
            BatchError::Overloaded => {
                Self::new(ProblemKind::Overloaded, "too many writes are waiting; try again shortly")
            }
            BatchError::Stopping => Self::new(ProblemKind::Unavailable, "this node is stopping; try again"),
            BatchError::Store(error) => error.into(),
        }
    }
}

impl From<IdError> for Problem {
    fn from(error: IdError) -> Self {
        match error {
            IdError::Refused(Refusal::UnknownNamespace(name)) if name.is_snowflake() => Self::field(
                ProblemKind::NamespaceNotFound,
                "namespace",
                "Snowflake IDs have no namespace to show; `stint pools list` has their settings",
            ),
            IdError::Refused(Refusal::UnknownNamespace(name)) => Self::field(
                ProblemKind::NamespaceNotFound,
                "namespace",
                format!("there is no namespace `{name}`; create it with POST /api/v1/namespaces"),
            ),
            IdError::Refused(Refusal::NamespaceDiffers { name, spec }) => Self::new(
                ProblemKind::NamespaceDiffers,
                format!("`{name}` already exists with {}; use another name or these settings", settings(&spec)),
            ),
            IdError::Refused(Refusal::QuotaReached { namespace, quota }) => Self::new(
                ProblemKind::QuotaReached,
                format!(
                    "the quota of `{namespace}` is {quota}, and too little of it is left for this node; raise it with \
                     PATCH /api/v1/namespaces/{namespace}"
                ),
            ),
            IdError::Refused(Refusal::Exhausted(_)) | IdError::Exhausted => Self::new(
                ProblemKind::IdsExhausted,
                "the namespace has too few IDs left; request fewer, raise its `max` (unless it is scrambled), or \
                 create another one",
            ),
            IdError::Refused(Refusal::BadSpec) => {
                Self::field(ProblemKind::InvalidField, "start", "use a `start` below the namespace's limit")
            }
            IdError::Refused(Refusal::TooManyNamespaces(most)) => Self::new(
                ProblemKind::TooManyNamespaces,
                format!("all {most} possible namespaces exist, or are set aside for patterns; use an existing one"),
            ),
            IdError::Refused(refusal @ (Refusal::Ordered(_) | Refusal::NotOrdered(_))) => Self::field(
                ProblemKind::NamespaceDiffers,
                "ordered",
                format!("{refusal}, which can't be changed; use another name"),
            ),
            IdError::SeedTooHigh { namespace, seed, limit } => super::kinds::seed_too_high(&namespace, seed, limit),
            IdError::Allocator(error) => error.into(),
            IdError::Fence(error @ StoreError::Refused { .. }) => error.into(),
            IdError::Stalled { .. } | IdError::Fence(_) | IdError::Snowflake(_) => {
                Self::new(ProblemKind::Unavailable, "no new IDs are available at the moment; nothing was changed")
                    .caused_by(error)
            }
            IdError::Refused(ref refusal) if let Some(problem) = super::pools::refused(refusal) => problem,
            IdError::Refused(ref refusal) if let Some(problem) = super::recovery::refused(refusal) => problem,
            IdError::Refused(ref refusal) if let Some(problem) = super::kinds::refused(refusal) => problem,
            IdError::Refused(_) | IdError::LaneTaken => {
                Self::new(ProblemKind::Internal, "the source of IDs refused to issue any").caused_by(error)
            }
        }
    }
}

/// The settings of a namespace, as a request would state them.
fn settings(spec: &NamespaceSpec) -> String {
    let NamespaceSpec { start, stride, offset, .. } = spec;
    let quota = spec.quota.map_or_else(|| "no quota".to_owned(), |quota| format!("quota {quota}"));
    let int53 = spec.limit <= INT53_LIMIT;
    let (max, remainder, max_block) = (spec.limit - 1, spec.remainder(), spec.max_block);
    format!(
        "start {start}, stride {stride}, offset {offset}, {quota}, int53 {int53}, max {max}, remainder {remainder}, \
         max_block {max_block}"
    )
}

impl From<CoordinationError> for Problem {
    fn from(error: CoordinationError) -> Self {
        let detail = match error {
            _ if error.is_unconfigured() => "this needs allocators, and the node has none; see cluster.allocators",
            CoordinationError::Unavailable { .. } => "the allocators don't respond at the moment; nothing was changed",
            CoordinationError::OutcomeUnknown { .. } => "the allocators may have done this; you can safely repeat it",
        };
        Self::new(ProblemKind::Unavailable, detail).caused_by(error)
    }
}

impl From<MemberError> for Problem {
    fn from(error: MemberError) -> Self {
        match error {
            MemberError::Refused(why) => Self::new(ProblemKind::MemberChangeRefused, why),
            MemberError::Coordination(error @ CoordinationError::OutcomeUnknown { .. }) => Self::new(
                ProblemKind::Unavailable,
                "the allocators may have made this change; check GET /api/v1/cluster before you repeat it",
            )
            .caused_by(error),
            MemberError::Coordination(error) => error.into(),
        }
    }
}

impl From<IssueError> for Problem {
    fn from(error: IssueError) -> Self {
        match error {
            IssueError::OwnNamespace => {
                Self::field(ProblemKind::Forbidden, "namespace", "`links` is reserved for Stint; use another namespace")
            }
            IssueError::BadCount { most: MAX_COUNT_IN_RANGES, .. } => Self::field(
                ProblemKind::InvalidField,
                "count",
                format!("request 1 to {MAX_COUNT_IN_RANGES} IDs at a time"),
            ),
            IssueError::BadCount { most, .. } => Self::field(
                ProblemKind::InvalidField,
                "count",
                format!(
                    "request 1 to {most} IDs at a time, or {MAX_COUNT_IN_RANGES} as `ranges` (not for Snowflake, \
                     ordered or scrambled IDs)"
                ),
            ),
            IssueError::NoSnowflakes => Self::field(
                ProblemKind::NamespaceNotFound,
                "namespace",
                "this node doesn't issue Snowflake IDs; start it with `--ids snowflake`, or an allocator with \
                 `STINT_IDS__SOURCE=snowflake`",
            ),
            IssueError::NotConsecutive(cause) => {
                let why = match cause {
                    GapCause::Stride => "they have a stride",
                    GapCause::Scrambled => "they are scrambled",
                    GapCause::Snowflake => "they are Snowflake IDs",
                };
                let detail =
                    format!("the IDs of this namespace aren't consecutive, because {why}; request one at a time");
                Self::field(ProblemKind::InvalidField, "count", detail)
            }
            IssueError::NotReservable => Self::field(
                ProblemKind::IdsNotReservable,
                "as",
                format!("{error} as `ranges`; request them as a list when you need them, or upgrade your client"),
            ),
            IssueError::Foreign(error) => error.into(),
            IssueError::Source(error) => error.into(),
        }
    }
}

impl From<NamespaceError> for Problem {
    fn from(error: NamespaceError) -> Self {
        match error {
            NamespaceError::Own(name) => Self::field(
                ProblemKind::Forbidden,
                "name",
                format!("`{name}` is reserved for Stint and can't be created or changed; use another name"),
            ),
            NamespaceError::HighestIds { field, reason } => Self::field(ProblemKind::InvalidField, field, reason),
            NamespaceError::Setting(error) => Self::field(ProblemKind::InvalidField, error.field(), error.to_string()),
            NamespaceError::Foreign(error) => error.into(),
            NamespaceError::Source(error) => error.into(),
            NamespaceError::Allocator(error) => error.into(),
        }
    }
}

impl From<DecodeError> for Problem {
    fn from(error: DecodeError) -> Self {
        match error {
            DecodeError::Malformed => Self::new(
                ProblemKind::IdNotFound,
                "this isn't an ID; use a decimal number below 2^64, Base62 (with `as=base62` if it has only digits), \
                 or a client's text, which ends with `_` and 13 digits of Base32",
            ),
            DecodeError::Denied(error) => error.into(),
            DecodeError::NotAdmin | DecodeError::Scrambled | DecodeError::HiddenBlocks(_) => {
                Self::new(ProblemKind::Forbidden, error.to_string())
            }
            DecodeError::NotScrambled(_) => Self::field(ProblemKind::InvalidField, "name", error.to_string()),
            DecodeError::OtherDigits(_) => Self::field(ProblemKind::InvalidField, "ids", error.to_string()),
            DecodeError::NoLinks => Self::ids_only(),
            DecodeError::Foreign { .. } => Self::new(ProblemKind::IdNotFound, error.to_string()),
            DecodeError::Source(error) => error.into(),
        }
    }
}

fn name_taken(detail: String) -> Problem {
    Problem::field(ProblemKind::AliasTaken, "alias", detail)
}

impl From<CreateError> for Problem {
    fn from(error: CreateError) -> Self {
        match error {
            CreateError::AliasTaken(alias) => name_taken(format!(
                "`{alias}` belongs to another link, or belonged to a deleted one; choose another alias"
            )),
            CreateError::UnlistedNames { .. } => name_taken(format!("{error}; to agree, add that to the other names")),
            CreateError::AliasLengthUsedUp(_) => {
                Self::field(ProblemKind::AliasTaken, "alias_length", error.to_string())
            }
            CreateError::NeedsTeam(field) => Self::field(ProblemKind::Forbidden, field, error.to_string()),
            CreateError::InBin(_) => name_taken(format!("{error}; restore it, or delete it for good first")),
            CreateError::SimilarAlias(_) | CreateError::BelowOtherLink(_) => {
                name_taken(format!("{error}; choose another alias"))
            }
            CreateError::TooManyNames(_) => Self::field(
                ProblemKind::InvalidAlias,
                "alias",
                format!("{error}; use one of them, or create a new link"),
            ),
            CreateError::OtherName(cause) => super::links::other_name(*cause),
            CreateError::Target(field, refusal) => refuse_target(field, &refusal),
            CreateError::NoCountries(rule) => Self::field(
                ProblemKind::InvalidField,
                format!("rules[{rule}].countries"),
                format!("{error}; the operator must set clicks.country_database or clicks.country_header first"),
            ),
            CreateError::EmptyPeriod => {
                Self::field(ProblemKind::InvalidField, "valid_from", "the link must start before it expires")
            }
            CreateError::Domain(error) => error.into(),
            CreateError::Busy(error) => error.into(),
            CreateError::ExpiryPassed(expiry) => Self::field(
                ProblemKind::InvalidField,
                "expires_at",
                format!("{expiry} is in the past; use a time in the future"),
            ),
            CreateError::ReuseNotPlain => Self::field(
                ProblemKind::InvalidField,
                "reuse",
                "`reuse` can only be true if the request has no other field except `url` and `tags`",
            ),
            CreateError::IdempotencyMismatch => Self::new(
                ProblemKind::IdempotencyKeyReused,
                "this Idempotency-Key was already used for a different request; use a new one",
            ),
            CreateError::HandedOver => Self::new(
                ProblemKind::Forbidden,
                "an operator has handed the link to another team in the meantime; nothing was changed",
            ),
            CreateError::DeletedSince => Self::new(ProblemKind::LinkDeleted, error.to_string()),
            CreateError::Stale => super::links::stale(&[]),
            CreateError::Ids(IdError::Exhausted) => Self::new(
                ProblemKind::Unavailable,
                "all codes are used up: existing links still work, but no new ones can be created",
            ),
            CreateError::Ids(error) => error.into(),
            CreateError::Store(error) => error.into(),
        }
    }
}

fn refuse_target(field: TargetField, refusal: &TargetRefusal) -> Problem {
    let kind = match refusal {
        TargetRefusal::Scheme(_) | TargetRefusal::LongHost => ProblemKind::InvalidUrl,
        TargetRefusal::LeadsBack(_) => ProblemKind::LinkLoop,
        TargetRefusal::Blocked(_) | TargetRefusal::Shortener(_) | TargetRefusal::Private(_) => {
            ProblemKind::TargetRefused
        }
    };
    Problem::field(kind, field.to_string(), refusal.to_string())
}

impl From<Busy> for Problem {
    fn from(error: Busy) -> Self {
        Self::new(ProblemKind::Overloaded, error.to_string()).caused_by(error)
    }
}

impl From<Denied> for Problem {
    fn from(error: Denied) -> Self {
        Self::new(ProblemKind::Forbidden, error.to_string())
    }
}

impl From<TokenError> for Problem {
    fn from(error: TokenError) -> Self {
        match error {
            TokenError::Unknown => Self::new(ProblemKind::Unauthorized, error.to_string()).guessed(),
            TokenError::TooPowerful | TokenError::Outdated | TokenError::NoToken => {
                Self::new(ProblemKind::Forbidden, error.to_string())
            }
            TokenError::Store(error) => error.into(),
        }
    }
}

impl From<ReadError> for Problem {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::Denied(error) => error.into(),
            ReadError::Busy(error) => error.into(),
            ReadError::Store(error) if error.is_timeout() => {
                let detail = "reading this took the database too long; ask for less, such as a shorter period, or try again later";
                Self::new(ProblemKind::Unavailable, detail).caused_by(error)
            }
            ReadError::SumsPending(error) => {
                let detail = "this tag's statistics took too long. Stint speeds up busy tags by adding up their past \
                              days in the background; try again in a few minutes, or choose a shorter period";
                Self::new(ProblemKind::Unavailable, detail).caused_by(error)
            }
            ReadError::Store(error) => error.into(),
            ReadError::Crashed => Self::new(ProblemKind::Internal, error.to_string()),
        }
    }
}

impl From<Excess> for Problem {
    fn from(excess: Excess) -> Self {
        let (count, period, seconds) = (excess.rate.count, excess.rate.period, excess.retry_after());
        let detail = match excess.policy {
            Policy::Create => format!("an API key can create {count} links in {period:?}; try again in {seconds} s"),
            Policy::Anonymous => {
                format!(
                    "without an API key, an address can create {count} links in {period:?}; try again in {seconds} s"
                )
            }
            Policy::Guess => format!(
                "this address sent more than {count} unknown codes or API keys in {period:?}; try again in {seconds} s"
            ),
            Policy::Follow => {
                format!("an address can follow {count} links in {period:?}; try again in {seconds} s")
            }
        };
        Self {
            retry_after: Some(seconds),
            excess: Some(Box::new(excess)),
            ..Self::new(ProblemKind::RateLimited, detail)
        }
    }
}
