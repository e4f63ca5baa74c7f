//! Creates, changes and lists patterns such as `tickets.*`, whose namespaces are created at their first use.

mod resume;

use std::collections::BTreeMap;
use std::sync::Arc;

use stint_idgen::allocator::{Command, Creation, NamespaceName, PatternAction, PatternStatus, Refusal, Reply, Setting};
use stint_model::access::permit::{Administer, Permit};
use stint_model::ids::ports::id_source::{IdError, NamespaceSource, submit};
use stint_model::ports::coordination::{Allocator, CoordinationError, Listed};

use super::namespaces::{BadSetting, NamespaceChange, NamespaceError, NamespaceSettings};
use super::settings::SettingWriter;
use crate::access::audit::AuditLog;

/// How many namespaces a pattern may have, unless its creator says otherwise.
const DEFAULT_MAX_NAMESPACES: u32 = 1_000;

/// A change to a pattern. What is left out stays as it is.
#[derive(Clone, Debug, Default)]
pub struct PatternChange {
    /// How many namespaces the pattern may have.
    pub max_namespaces: Option<u32>,
    /// The lowest ID at which new namespaces begin.
    pub floor: Option<u64>,
    /// Resumes the paused namespaces in `highest_ids`. With `floor` or `complete`, also resumes all the others.
    pub resume: bool,
    /// The highest ID in use, by namespace. Each listed namespace continues above its ID.
    pub highest_ids: BTreeMap<NamespaceName, u64>,
    /// Asserts that `highest_ids`, in this change or earlier changes, has listed every namespace that issued IDs.
    pub complete: bool,
}

/// A pattern with all its settings.
#[derive(Debug)]
pub struct PatternReport {
    pub status: PatternStatus,
    /// Whether the pattern's namespaces never skip IDs.
    pub compact: bool,
}

/// Creates, changes and lists patterns.
#[derive(Debug)]
pub struct ManagePatterns {
    issuer: Arc<dyn NamespaceSource>,
    allocator: Arc<dyn Allocator>,
    audit: AuditLog,
    writer: SettingWriter,
}

/// The prefix of a pattern such as `tickets.*`. `None` if the text is no pattern.
pub fn prefix_of(pattern: &str) -> Option<NamespaceName> {
    pattern.strip_suffix('*')?.parse().ok().filter(PatternStatus::is_prefix)
}

impl ManagePatterns {
    pub fn new(issuer: Arc<dyn NamespaceSource>, allocator: Arc<dyn Allocator>, audit: AuditLog) -> Self {
        Self { issuer, allocator, audit, writer: SettingWriter::default() }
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
        let creation = if settings.compact {
            Creation::CompactPattern { prefix: prefix.clone(), spec, max_namespaces }
        } else {
            Creation::Pattern { prefix: prefix.clone(), spec, ordered: settings.ordered, max_namespaces }
        };
        let details = format!("at most {max_namespaces} namespaces, starting at {}", spec.start);
        let creating = submit(&*self.allocator, creation.request(settings.never_existed));
        self.apply(by, &prefix, ("pattern.create", details), creating).await
    }

    /// Changes a pattern, and returns it.
    pub async fn change(
        &self,
        by: &Permit<Administer>,
        prefix: &NamespaceName,
        change: PatternChange,
    ) -> Result<PatternReport, NamespaceError> {
        let PatternReport { status: mut pattern, compact } = self.get(by, prefix).await?;
        let floors = self.own_floors(&pattern, &change).await?;
        let PatternChange { max_namespaces, floor, complete, .. } = change;
        let resume = change.resume && (floor.is_some() || floors.is_empty() && !complete);
        let (_, counter) =
            NamespaceChange { floor, resume, ..NamespaceChange::default() }.applied_to(pattern.spec, pattern.floor)?;
        let command = |action| submit(&*self.allocator, Command::Pattern { prefix: prefix.clone(), action });
        // Apply `max_namespaces` first, because raising the floor (the ID at which namespaces begin) can't be undone.
        if let Some(most) = max_namespaces {
            let setting = |max_namespaces| Setting::Pattern { prefix: prefix.clone(), max_namespaces };
            let writing = self.writer.set(&*self.allocator, setting(pattern.max_namespaces), setting(most));
            (pattern, _) = self.apply(by, prefix, ("pattern.max_namespaces", most.to_string()), writing).await?;
            pattern.max_namespaces = most;
        }
        if !floors.is_empty() {
            pattern = self.resume_each(by, pattern, &floors).await?;
        }
        if complete {
            let action = PatternAction::Resume(pattern.floor);
            (pattern, _) = self
                .apply(by, prefix, ("pattern.resume", "all other namespaces are unused".to_owned()), command(action))
                .await?;
        }
        if let Some((id, counter)) = floor.zip(counter) {
            let (name, action) = if resume {
                ("pattern.resume", PatternAction::Resume(counter))
            } else {
                ("pattern.floor", PatternAction::RaiseFloor(counter))
            };
            (pattern, _) = self.apply(by, prefix, (name, id.to_string()), command(action)).await?;
        }
        Ok(PatternReport { status: pattern, compact })
    }

    async fn get(&self, by: &Permit<Administer>, prefix: &NamespaceName) -> Result<PatternReport, NamespaceError> {
        if let Some(found) = self.list(by).await?.into_iter().find(|found| found.status.prefix == *prefix) {
            return Ok(found);
        }
        // Any member gives the list, and may lag behind. But only a leader says that no pattern matches a name.
        if self.allocator.pattern_of(prefix).await?.is_some_and(|found| found.prefix == *prefix) {
            return Err(CoordinationError::unavailable("an allocator doesn't know the pattern yet").into());
        }
        Err(IdError::Refused(Refusal::UnknownPattern(prefix.clone())).into())
    }

    /// All patterns, sorted by prefix.
    pub async fn list(&self, _: &Permit<Administer>) -> Result<Vec<PatternReport>, NamespaceError> {
        let (_, condition) = self.allocator.status_with(&Listed::Nothing).await?;
        let report = |status: PatternStatus| PatternReport {
            compact: condition.compact_patterns.contains(&status.prefix),
            status,
        };
        Ok(condition.patterns.into_iter().map(report).collect())
    }

    async fn apply(
        &self,
        by: &Permit<Administer>,
        prefix: &NamespaceName,
        (name, details): (&str, String),
        submitting: impl Future<Output = Result<Reply, IdError>>,
    ) -> Result<(PatternStatus, bool), NamespaceError> {
        match self.audit.record_for_allocators(by, name, format!("`{prefix}*`: {details}"), submitting).await? {
            Reply::Pattern { status, created } => Ok((status, created)),
            reply => unreachable!("unexpected reply to a change of a pattern: {reply:?}"),
        }
    }
}
