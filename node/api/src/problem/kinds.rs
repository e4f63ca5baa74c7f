//! API errors about periodic namespaces (IDs that begin with a date), scrambled namespaces (IDs in no visible order),
//! and namespace patterns such as `tickets.*`.

use stint_idgen::allocator::{NamespaceName, PeriodUnit, Periodic, Refusal, Shape};
use stint_model::ids::ports::id_source::SeedLimit;
use stint_model::ports::coordination::NamespaceReport;
use stint_model::values::timestamp::UnixMs;

use super::{Problem, ProblemKind};

impl Problem {
    /// Rewrites a `namespace-differs` to list the existing namespace's settings, if the existing or the requested
    /// namespace is periodic or scrambled.
    pub(crate) fn showing_shape_of(self, existing: &NamespaceReport) -> Self {
        let (name, spec) = (&existing.status.name, &existing.status.spec);
        let settings = match &existing.shape {
            None if self.field.as_deref() == Some("kind") => {
                return self.saying(format!("`{name}` already exists with kind counter; use another name"));
            }
            None => return self,
            Some(Shape::Periodic(Periodic { unit, time_zone, digits })) => {
                let period = match unit {
                    PeriodUnit::Day => "day",
                    PeriodUnit::Month => "month",
                    PeriodUnit::Year => "year",
                };
                format!("kind periodic, digits {digits}, period {period}, time_zone {time_zone}")
            }
            Some(Shape::Scrambled { digits }) => {
                format!("kind scrambled, digits {digits}, max_block {}", spec.max_block)
            }
        };
        let quota = spec.quota.map_or_else(|| "no quota".to_owned(), |quota| format!("quota {quota}"));
        // Any of these settings can be the one that differs, so the problem names no field.
        let detail = format!("`{name}` already exists with {settings}, {quota}; use another name or these settings");
        Self::new(ProblemKind::NamespaceDiffers, detail)
    }
}

/// The error for a seed that needs an admin, with the admin's command.
pub(super) fn seed_too_high(namespace: &NamespaceName, seed: u64, limit: SeedLimit) -> Problem {
    let command = format!("stint namespaces set {namespace} --floor {}", seed.saturating_add(1));
    let reason = match limit {
        SeedLimit::Skip(most) => {
            format!(
                "seeds may skip only {most} IDs from the start; an admin can run `{command}`, or set a higher floor"
            )
        }
        SeedLimit::Floor => format!(
            "the namespace is in use, and would still issue that ID; remove the seed from your program, or let an admin \
             run `{command}`"
        ),
        SeedLimit::LastId => format!("the namespace has no higher ID; an admin can run `{command} --max N`"),
    };
    Problem::new(ProblemKind::InvalidField, format!("{seed} is too high, because {reason}"))
}

/// Converts the allocators' refusal to an API error. `None` unless it is about a periodic (date-prefixed) or scrambled
/// namespace, or a namespace pattern such as `tickets.*`.
pub(super) fn refused(refusal: &Refusal) -> Option<Problem> {
    let with = |kind, advice: &str| Problem::new(kind, format!("{refusal}; {advice}"));
    Some(match refusal {
        Refusal::OtherShape(name) => Problem::field(
            ProblemKind::NamespaceDiffers,
            "kind",
            format!("`{name}` already exists with another `kind`, `digits`, `period` or `time_zone`; use another name"),
        ),
        Refusal::PeriodFull { left, ends_ms, .. } => {
            let fewer = if *left > 0 { "request fewer, or " } else { "" };
            let next = UnixMs::from_clock(*ends_ms);
            with(ProblemKind::PeriodFull, &format!("{fewer}wait until {next}, or use a namespace with more `digits`"))
        }
        Refusal::OtherPeriod { now_ms } => Problem::new(
            ProblemKind::Unavailable,
            format!(
                "the allocators' time, about {}, is in another period than this node's clock; once all clocks are \
                 right, wait for 30 s, or run `stint cluster reset-time` if that time is in the future",
                // Rounded to the minute, because the log only deduplicates errors with the same text.
                UnixMs::from_clock(now_ms - now_ms % 60_000)
            ),
        ),
        Refusal::PeriodIsPast { .. } => with(
            ProblemKind::PeriodIsPast,
            "a clock was wrong: see \"Numbers that start again\" in docs/ids/id-kinds.md",
        ),
        Refusal::ShapeInPattern(_) => {
            Problem::field(ProblemKind::InvalidField, "name", format!("{refusal}; use another name"))
        }
        Refusal::UnknownPattern(_) => with(ProblemKind::PatternNotFound, "GET /api/v1/patterns lists those that exist"),
        Refusal::PatternDiffers(_) => with(ProblemKind::PatternDiffers, "GET /api/v1/patterns shows them"),
        Refusal::PatternsOverlap(_) => with(ProblemKind::PatternDiffers, "use another prefix"),
        Refusal::Retired(_) => with(ProblemKind::NamespaceRetired, "it issues no IDs unless an admin reinstates it"),
        Refusal::LimitTooLow { .. } => Problem::field(ProblemKind::InvalidField, "max", refusal.to_string()),
        Refusal::PatternFull { .. } => with(ProblemKind::PatternFull, "an admin can raise its `max_namespaces`"),
        Refusal::TooManyPatterns(_) => with(ProblemKind::TooManyNamespaces, "use an existing one"),
        Refusal::NoRoomForPattern { .. } => {
            Problem::field(ProblemKind::TooManyNamespaces, "max_namespaces", refusal.to_string())
        }
        _ => return None,
    })
}
