//! Creates, changes and lists patterns such as `tickets.*`, whose namespaces begin at their first use.

use std::sync::Arc;

use stint_idgen::allocator::{Command, Creation, NamespaceName, PatternAction, PatternStatus, Refusal, Reply};
use stint_model::domain::permit::{Administer, Permit};
use stint_model::ports::coordination::{Allocator, Listed};
use stint_model::ports::id_source::{IdError, submit};

use crate::audit::AuditLog;
use crate::namespaces::{BadSetting, NamespaceChange, NamespaceError, NamespaceSettings};

/// How many namespaces a pattern may have, unless its creator says otherwise.
const DEFAULT_MAX_NAMESPACES: u32 = 1_000;

/// A change to a pattern. What is left out stays as it is.
#[derive(Clone, Copy, Debug, Default)]
pub struct PatternChange {
    /// How many namespaces it may have.
    pub max_namespaces: Option<u32>,
    /// The lowest ID at which new namespaces begin.
    pub floor: Option<u64>,
    /// Whether `floor` is above the IDs of all its namespaces, so that their pause can end.
    pub resume: bool,
}

/// Creates, changes and lists patterns.
#[derive(Debug)]
pub struct ManagePatterns {
    allocator: Arc<dyn Allocator>,
    audit: AuditLog,
}

/// The prefix of a pattern such as `tickets.*`. `None` if the text is no pattern.
pub fn prefix_of(pattern: &str) -> Option<NamespaceName> {
    pattern.strip_suffix('*')?.parse().ok().filter(PatternStatus::is_prefix)
}

impl ManagePatterns {
    /// Keeps the patterns in `allocator`.
    pub const fn new(allocator: Arc<dyn Allocator>, audit: AuditLog) -> Self {
        Self { allocator, audit }
    }

    /// Creates a pattern whose namespaces are counters with these settings. The flag tells whether it is new.
    pub async fn create(
        &self,
        by: &Permit<Administer>,
        pattern: &str,
        settings: &NamespaceSettings,
        max_namespaces: Option<u32>,
    ) -> Result<(PatternStatus, bool), NamespaceError> {
        let prefix = prefix_of(pattern).ok_or(BadSetting::Pattern)?;
        let (spec, max_namespaces) = (settings.spec()?, max_namespaces.unwrap_or(DEFAULT_MAX_NAMESPACES));
        let creation = Creation::Pattern { prefix: prefix.clone(), spec, ordered: settings.ordered, max_namespaces };
        let details = format!("at most {max_namespaces} namespaces, starting at {}", spec.start);
        self.apply(by, &prefix, ("pattern.create", details), creation.request(settings.never_existed)).await
    }

    /// Changes a pattern, and returns it.
    pub async fn change(
        &self,
        by: &Permit<Administer>,
        prefix: &NamespaceName,
        PatternChange { max_namespaces, floor, resume }: PatternChange,
    ) -> Result<PatternStatus, NamespaceError> {
        let found = self.allocator.pattern_of(prefix).await?.filter(|found| found.prefix == *prefix);
        let mut pattern = found.ok_or_else(|| IdError::Refused(Refusal::UnknownPattern(prefix.clone())))?;
        let (_, counter) = NamespaceChange { floor, resume, ..NamespaceChange::default() }.applied_to(pattern.spec)?;
        let command = |action| Command::Pattern { prefix: prefix.clone(), action };
        // The floor comes last, because it can't be undone.
        if let Some(most) = max_namespaces {
            let action = PatternAction::SetMaxNamespaces(most);
            (pattern, _) =
                self.apply(by, prefix, ("pattern.max_namespaces", most.to_string()), command(action)).await?;
        }
        if let Some((id, counter)) = floor.zip(counter) {
            let (name, action) = if resume {
                ("pattern.resume", PatternAction::Resume(counter))
            } else {
                ("pattern.floor", PatternAction::RaiseFloor(counter))
            };
            (pattern, _) = self.apply(by, prefix, (name, id.to_string()), command(action)).await?;
        }
        Ok(pattern)
    }

    /// All patterns, sorted by prefix.
    pub async fn list(&self, _: &Permit<Administer>) -> Result<Vec<PatternStatus>, NamespaceError> {
        Ok(self.allocator.status_with(&Listed::Nothing).await?.1.patterns)
    }

    async fn apply(
        &self,
        by: &Permit<Administer>,
        prefix: &NamespaceName,
        (name, details): (&str, String),
        command: Command,
    ) -> Result<(PatternStatus, bool), NamespaceError> {
        let submitting = submit(&*self.allocator, command);
        match self.audit.record_for_allocators(by, name, format!("`{prefix}*`: {details}"), submitting).await? {
            Reply::Pattern { status, created } => Ok((status, created)),
            reply => unreachable!("unexpected reply to a change of a pattern: {reply:?}"),
        }
    }
}
