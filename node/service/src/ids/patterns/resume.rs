//! Resumes the namespaces that match a pattern, such as `tickets.*`, after a restore has paused them. Each continues
//! above its own highest ID. A request is checked before its first step, and every step can be repeated.

use futures_util::future::try_join_all;
use stint_idgen::allocator::{Command, NamespaceName, PatternStatus};
use stint_model::access::permit::{Administer, Permit};
use stint_model::ids::ports::id_source::{IdError, submit};
use stint_model::ids::resumption::{Counter, ListError, Tenants, Unlisted};
use stint_model::ports::coordination::{Listed, NamespaceReport, NamespaceStatus};

use super::{ManagePatterns, PatternChange};
use crate::ids::namespaces::NamespaceError;

/// The most namespaces in one change. Their commands are sent at once, so that they share commits.
const MAX_NAMESPACES: usize = 100;

/// A namespace, and the counter at which it continues.
type Floor = (NamespaceName, u64);

fn invalid(field: &'static str, reason: impl Into<String>) -> NamespaceError {
    NamespaceError::HighestIds { field, reason: reason.into() }
}

impl ManagePatterns {
    /// Checks a request to resume, and returns the counter at which each namespace in its `highest_ids` continues.
    pub(super) async fn own_floors(
        &self,
        pattern: &PatternStatus,
        change: &PatternChange,
    ) -> Result<Vec<Floor>, NamespaceError> {
        let PatternChange { floor, resume, ref highest_ids, complete, .. } = *change;
        if !resume && (complete || !highest_ids.is_empty()) {
            return Err(invalid("resume", "`highest_ids` and `complete` end a pause, so also set `resume`"));
        }
        if complete && floor.is_some() {
            return Err(invalid("complete", "the other namespaces are unused or need a `floor`: leave one out"));
        }
        if highest_ids.len() > MAX_NAMESPACES {
            return Err(invalid("highest_ids", format!("name at most {MAX_NAMESPACES} namespaces in each request")));
        }
        if !resume {
            return Ok(Vec::new());
        }
        let unlisted = Unlisted::of(complete, floor);
        let tenants = self.tenants(pattern, change, unlisted).await?;
        tenants.check(highest_ids, unlisted)?;
        highest_ids.iter().map(|(name, id)| Ok((name.clone(), tenants.counter(name)?.position_above(*id)))).collect()
    }

    /// Reads the namespaces that a change concerns.
    async fn tenants(
        &self,
        pattern: &PatternStatus,
        change: &PatternChange,
        unlisted: Unlisted,
    ) -> Result<Tenants, NamespaceError> {
        let listed = try_join_all(change.highest_ids.keys().map(|name| self.allocator.current_namespace(name))).await?;
        let mut reports: Vec<_> = listed.into_iter().flatten().collect();
        if unlisted != Unlisted::StayPaused {
            let (status, condition) = self.allocator.status_with(&Listed::Refusing).await?;
            reports.extend(status.namespaces.into_iter().map(|namespace| condition.report(namespace)));
        }
        let PatternStatus { spec, floor, paused, .. } = *pattern;
        Ok(Tenants {
            prefix: pattern.prefix.clone(),
            template: Counter {
                spec,
                floor: spec.id(floor).unwrap_or(spec.limit),
                paused,
                compact: false,
                granted: 0,
                retired: false,
            },
            count: pattern.namespaces,
            max_count: change.max_namespaces.unwrap_or(pattern.max_namespaces),
            known: reports.into_iter().filter(|report| pattern.covers(&report.status.name)).map(tenant).collect(),
        })
    }

    /// Resumes each paused namespace at its counter in `floors`, and recreates any that a restore has lost. Returns the
    /// updated pattern.
    pub(super) async fn resume_each(
        &self,
        by: &Permit<Administer>,
        pattern: PatternStatus,
        floors: &[Floor],
    ) -> Result<PatternStatus, NamespaceError> {
        let details = format!("`{}*`: {} namespaces, each above its highest ID", pattern.prefix, floors.len());
        let resuming = try_join_all(floors.iter().map(|floor| self.resume_one(floor)));
        self.audit.record_for_allocators(by, "pattern.resume", details, resuming).await?;
        Ok(self.allocator.pattern_of(&pattern.prefix).await?.unwrap_or(pattern))
    }

    async fn resume_one(&self, (name, floor): &Floor) -> Result<(), IdError> {
        submit(&*self.allocator, Command::BeginNamespace { name: name.clone() }).await?;
        submit(&*self.allocator, Command::Resume { namespace: name.clone(), floor: *floor }).await?;
        self.issuer.drop_below(name, *floor);
        self.issuer.reopen(name);
        Ok(())
    }
}

fn tenant(
    NamespaceReport { status, paused, shape, compact, retired, .. }: NamespaceReport,
) -> (NamespaceName, Option<Counter>) {
    let NamespaceStatus { name, spec, floor, totals, .. } = status;
    let floor = spec.id(floor).unwrap_or(spec.limit);
    (name, shape.is_none().then_some(Counter { spec, floor, paused, compact, granted: totals.granted, retired }))
}

impl From<ListError> for NamespaceError {
    fn from(error: ListError) -> Self {
        match error {
            ListError::Invalid { field, reason } => invalid(field, reason),
            ListError::Refused(refusal) => IdError::Refused(refusal).into(),
        }
    }
}
