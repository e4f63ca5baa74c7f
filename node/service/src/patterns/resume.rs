//! Resumes the namespaces that match a pattern, such as `tickets.*`, after a restore has paused them. Each continues
//! above its own highest ID. Every step can be repeated.

use futures_util::future::try_join_all;
use stint_idgen::allocator::{Command, NamespaceName, PatternStatus};
use stint_model::domain::permit::{Administer, Permit};
use stint_model::ports::coordination::Listed;
use stint_model::ports::id_source::{IdError, submit};

use super::{ManagePatterns, PatternChange};
use crate::namespaces::NamespaceError;

/// The most namespaces in one change. Their commands are sent at once, so that they share commits.
const MAX_NAMESPACES: usize = 100;

/// How many namespaces an error names.
const NAMED: usize = 10;

/// A namespace, and the counter at which it continues.
type Floor = (NamespaceName, u64);

fn invalid(field: &'static str, reason: impl Into<String>) -> NamespaceError {
    NamespaceError::HighestIds { field, reason: reason.into() }
}

impl ManagePatterns {
    /// Validates the request's `highest_ids`, and returns the counter at which each of these namespaces continues.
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
        try_join_all(highest_ids.iter().map(|(name, highest)| self.floor_above(pattern, name, *highest))).await
    }

    async fn floor_above(
        &self,
        pattern: &PatternStatus,
        name: &NamespaceName,
        highest: u64,
    ) -> Result<Floor, NamespaceError> {
        let stored = self.allocator.namespace(name).await?;
        if !pattern.covers(name) || stored.as_ref().is_some_and(|stored| stored.shape.is_some()) {
            return Err(invalid("highest_ids", format!("`{name}` is no counter of the pattern `{}*`", pattern.prefix)));
        }
        let (spec, lowest) = stored.map_or((pattern.spec, pattern.floor), |it| (it.status.spec, it.status.floor));
        if highest >= spec.limit {
            return Err(invalid(
                "highest_ids",
                format!("`{name}` has no ID {highest}: its IDs end below {}", spec.limit),
            ));
        }
        // The allocators' counter (`lowest`) can be higher, if the last issued IDs never reached the client's table.
        Ok((name.clone(), spec.counter_from(highest + 1).unwrap_or_else(|| spec.counter_limit()).max(lowest)))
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
        submit(&*self.allocator, Command::Resume { namespace: name.clone(), floor: *floor }).await.map(drop)
    }

    /// Checks that the operator's list of highest IDs has covered every namespace in use. An incomplete list may come
    /// from the wrong table or column, and trusting it would repeat IDs.
    pub(super) async fn check_complete(&self, pattern: &PatternStatus) -> Result<(), NamespaceError> {
        let (status, condition) = self.allocator.status_with(&Listed::Refusing).await?;
        let missing: Vec<_> = status
            .namespaces
            .iter()
            .filter(|it| {
                pattern.covers(&it.name)
                    && condition.paused.contains(&it.name)
                    && !condition.shapes.contains_key(&it.name)
            })
            .filter(|it| it.totals.granted > 0 || it.floor > pattern.floor)
            .map(|it| format!("`{}`", it.name))
            .collect();
        if missing.is_empty() {
            return Ok(());
        }
        let (count, names) = (missing.len(), missing[..missing.len().min(NAMED)].join(", "));
        let reason = format!(
            "the list lacks {count} of the namespaces in use, such as {names}, so the pattern stays paused; \
             add each with its highest ID, or with 0 if your table has none"
        );
        Err(invalid("complete", reason))
    }
}
