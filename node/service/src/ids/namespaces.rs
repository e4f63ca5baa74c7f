//! Creates, changes and shows namespaces of IDs.

mod kinds;
mod remaining_ids;
mod settings;

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
pub use kinds::{Kind, Rest};
pub use remaining_ids::{Order, RemainingIds};
pub use settings::{BadSetting, INT53_LIMIT, NamespaceChange, NamespaceSettings};
use stint_idgen::allocator::{
    Command, Creation, NamespaceName, NamespaceSpec, PatternStatus, Refusal, Reply, Setting, Shape,
};
use stint_model::access::identity::{ForeignNamespace, Identity};
use stint_model::access::permit::{Administer, Permit};
use stint_model::ids::ports::id_source::{IdError, NamespaceSource, submit};
use stint_model::ports::clock::Clock;
use stint_model::ports::coordination::{Allocator, CoordinationError, Listed, NamespaceReport, NamespaceStatus};

use super::settings::SettingWriter;
use crate::access::audit::AuditLog;

/// How many namespaces a list reads at once while it searches for those that a key may use.
const SCANNED_AT_ONCE: usize = 1_000;

/// Why a namespace can't be created, changed or shown.
#[derive(Debug, thiserror::Error)]
pub enum NamespaceError {
    /// The sender may not use the namespace.
    #[error(transparent)]
    Foreign(#[from] ForeignNamespace),
    #[error("the namespace `{0}` is reserved for Stint's own IDs")]
    Own(NamespaceName),
    #[error("a setting is invalid")]
    Setting(#[from] BadSetting),
    /// A request to resume the paused namespaces that match a pattern, such as `tickets.*`, has invalid or incomplete
    /// `highest_ids`.
    #[error("{reason}")]
    HighestIds {
        /// The field of the request.
        field: &'static str,
        /// What is wrong, and what to do.
        reason: String,
    },
    /// The allocator refused the request, or didn't respond.
    #[error("the request to the allocator failed")]
    Source(#[from] IdError),
    #[error("the allocator didn't respond")]
    Allocator(#[from] CoordinationError),
}

/// Creates, changes and shows namespaces.
#[derive(Debug)]
pub struct ManageNamespaces {
    issuer: Arc<dyn NamespaceSource>,
    allocator: Arc<dyn Allocator>,
    audit: AuditLog,
    clock: Arc<dyn Clock>,
    writer: SettingWriter,
    limits: SettingWriter,
    retirements: SettingWriter,
}

/// The result of creating a namespace, which may have existed already.
#[derive(Debug)]
pub struct Created {
    pub spec: NamespaceSpec,
    /// What the namespace's IDs look like. `None` if they are plain counters.
    pub shape: Option<Shape>,
    /// Whether IDs rise in the order of the requests.
    pub ordered: bool,
    /// False if the namespace existed already.
    pub is_new: bool,
}

/// Some namespaces, sorted by name.
#[derive(Debug)]
pub struct NamespacePage {
    pub namespaces: Vec<NamespaceReport>,
    /// Whether another page follows.
    pub more: bool,
}

impl ManageNamespaces {
    /// Changes namespaces through `issuer`, which issues their IDs, and reads them from `allocator`.
    pub fn new(
        issuer: Arc<dyn NamespaceSource>,
        allocator: Arc<dyn Allocator>,
        audit: AuditLog,
        clock: Arc<dyn Clock>,
    ) -> Self {
        let (writer, limits, retirements) = Default::default();
        Self { issuer, allocator, audit, clock, writer, limits, retirements }
    }

    /// Creates a namespace, unless it exists with these settings.
    pub async fn create(
        &self,
        by: &Permit<Administer>,
        name: NamespaceName,
        settings: NamespaceSettings,
    ) -> Result<Created, NamespaceError> {
        refuse_own(&name)?;
        let (shape, spec) = (settings.shape()?, settings.spec()?);
        let details = match &shape {
            None => format!("`{name}`, starting at {}", spec.start),
            Some(Shape::Periodic(periodic)) => format!("`{name}`, periodic with {} digits", periodic.digits),
            Some(Shape::Scrambled { digits }) => format!("`{name}`, scrambled with {digits} digits"),
        };
        let creation = match shape.clone() {
            Some(shape) => Creation::Shaped { name, shape, key: None, quota: spec.quota, max_block: spec.max_block },
            None if settings.compact => Creation::CompactCounter { name, spec },
            None => Creation::Counter { name, spec, ordered: settings.ordered },
        };
        let creating = self.issuer.create_namespace(creation, settings.never_existed);
        let (spec, is_new) = self.audit.record_for_allocators(by, "namespace.create", details, creating).await?;
        Ok(Created {
            spec,
            shape,
            ordered: settings.ordered || settings.compact || settings.kind == Kind::Periodic,
            is_new,
        })
    }

    /// Changes a namespace, and returns it. Nodes keep their reserved IDs, unless some are below a new floor. A floor
    /// creates a missing namespace of a pattern.
    pub async fn change(
        &self,
        by: &Permit<Administer>,
        name: &NamespaceName,
        change: NamespaceChange,
    ) -> Result<NamespaceReport, NamespaceError> {
        refuse_own(name)?;
        by.check(name)?;
        let before = match self.allocator.current_namespace(name).await? {
            Some(found) => found,
            None if change.floor.is_some() => self.begin(by, name, change).await?,
            None => return Err(IdError::Refused(Refusal::UnknownNamespace(name.clone())).into()),
        };
        // Check everything first, because a raised floor (the next ID to grant) can't be undone.
        if let Some(shape) = &before.shape {
            change.check_for(shape, before.status.floor, self.clock.unix_ms())?;
        }
        let (spec, floor) = change.applied_to(before.status.spec, before.status.floor)?;
        if change.resume && before.paused {
            check_resumption(&spec, floor, before.status.floor)?;
        }
        if change.retired == Some(true) {
            self.set_retired(by, &before, true).await?;
        }
        if spec.limit < before.status.spec.limit {
            let [old, new] =
                [before.status.spec, spec].map(|it| Setting::Limit { name: name.clone(), limit: it.limit });
            let lowering = self.limits.set(&*self.allocator, old, new);
            self.audit
                .record_for_allocators(by, "namespace.max", format!("`{name}`: {}", spec.limit - 1), lowering)
                .await?;
        }
        let mut commands = Vec::new();
        if spec.limit > before.status.spec.limit {
            let raise = Command::RaiseLimit { namespace: name.clone(), limit: spec.limit };
            commands.push(("namespace.max", spec.limit - 1, raise));
        }
        commands.extend(change.floor.zip(floor).map(|(id, floor)| {
            if change.resume {
                ("namespace.resume", id, Command::Resume { namespace: name.clone(), floor })
            } else {
                ("namespace.floor", id, Command::RaiseFloor { namespace: name.clone(), floor })
            }
        }));
        for (action, id, command) in commands {
            let submitting = submit(&*self.allocator, command);
            self.audit.record_for_allocators(by, action, format!("`{name}`: {id}"), submitting).await?;
            self.issuer.reopen(name);
        }
        if let Some(floor) = floor {
            self.issuer.drop_below(name, floor);
        }
        let spec = NamespaceSpec { limit: spec.limit, ..before.status.spec };
        let spec = self.update_and_record(by, name, spec, change).await?;
        // This comes last, so that no ID is issued below a floor of the same change.
        if change.retired == Some(false) {
            self.set_retired(by, &before, false).await?;
        }
        // A node may already have reserved the next block, so the namespace isn't read again.
        let mut after = before;
        after.status = NamespaceStatus { spec, floor: after.status.floor.max(floor.unwrap_or(0)), ..after.status };
        after.paused &= !change.resume;
        after.retired = change.retired.unwrap_or(after.retired);
        Ok(after)
    }

    async fn set_retired(
        &self,
        by: &Permit<Administer>,
        before: &NamespaceReport,
        retired: bool,
    ) -> Result<(), IdError> {
        if before.retired == retired {
            return Ok(());
        }
        let name = &before.status.name;
        let [old, new] = [before.retired, retired].map(|retired| Setting::Retirement { name: name.clone(), retired });
        let action = if retired { "namespace.retire" } else { "namespace.reinstate" };
        let writing = self.retirements.set(&*self.allocator, old, new);
        self.audit.record_for_allocators(by, action, format!("`{name}`"), writing).await?;
        self.issuer.drop_below(name, u64::MAX);
        Ok(())
    }

    /// Creates a namespace with the settings of its pattern, if `change` is valid for them.
    async fn begin(
        &self,
        by: &Permit<Administer>,
        name: &NamespaceName,
        change: NamespaceChange,
    ) -> Result<NamespaceReport, NamespaceError> {
        let unknown = || IdError::Refused(Refusal::UnknownNamespace(name.clone()));
        let pattern = self.allocator.pattern_of(name).await?.ok_or_else(unknown)?;
        let (spec, floor) = change.applied_to(pattern.spec, pattern.floor)?;
        if change.resume && pattern.paused {
            check_resumption(&spec, floor, pattern.floor)?;
        }
        let beginning = submit(&*self.allocator, Command::BeginNamespace { name: name.clone() });
        let details = format!("`{name}`, with the settings of `{}*`", pattern.prefix);
        self.audit.record_for_allocators(by, "namespace.create", details, beginning).await?;
        Ok(self.allocator.current_namespace(name).await?.ok_or_else(unknown)?)
    }

    /// Like [`Self::update`], with an entry in the audit log for each setting. Both settings share one commit.
    async fn update_and_record(
        &self,
        by: &Permit<Administer>,
        name: &NamespaceName,
        old: NamespaceSpec,
        change: NamespaceChange,
    ) -> Result<NamespaceSpec, IdError> {
        if change.quota.is_none() && change.max_block.is_none() {
            return Ok(old);
        }
        let mut updating = self.update(name, old, change).boxed();
        if let Some(max_block) = change.max_block {
            let details = format!("`{name}`: {max_block}");
            updating = self.audit.record_for_allocators(by, "namespace.max_block", details, updating).boxed();
        }
        if let Some(quota) = change.quota {
            let details = quota.map_or_else(|| format!("`{name}`: none"), |quota| format!("`{name}`: {quota}"));
            updating = self.audit.record_for_allocators(by, "namespace.quota", details, updating).boxed();
        }
        updating.await
    }

    /// Writes the quota and the block size that `change` names, and returns the new settings.
    async fn update(
        &self,
        name: &NamespaceName,
        old: NamespaceSpec,
        change: NamespaceChange,
    ) -> Result<NamespaceSpec, IdError> {
        let changed = move |current: &Setting| {
            let Setting::Namespace { quota, max_block, .. } = *current else {
                unreachable!("{current:?} is no namespace")
            };
            let (quota, max_block) = (change.quota.unwrap_or(quota), change.max_block.unwrap_or(max_block));
            Ok::<_, IdError>(Setting::Namespace { name: current.name().clone(), quota, max_block })
        };
        let reply = self.writer.change(&*self.allocator, Setting::of_namespace(name, &old), changed).await?;
        let Reply::Namespace { spec, .. } = reply else { unreachable!("unexpected reply to an update: {reply:?}") };
        self.issuer.reopen(name);
        // A concurrent change may have overwritten this one in the same commit.
        let (quota, max_block) = (change.quota.unwrap_or(spec.quota), change.max_block.unwrap_or(spec.max_block));
        Ok(NamespaceSpec { quota, max_block, ..spec })
    }

    /// The namespace with this name. It can be one of Stint's own.
    pub async fn get(&self, sender: &Identity, name: &NamespaceName) -> Result<NamespaceReport, NamespaceError> {
        sender.check(name)?;
        let found = self.allocator.namespace(name).await?;
        Ok(found.ok_or_else(|| IdError::Refused(Refusal::UnknownNamespace(name.clone())))?)
    }

    /// The pattern that this name is known to match.
    pub async fn pattern_of(&self, name: &NamespaceName) -> Option<PatternStatus> {
        self.allocator.pattern_of(name).await.ok()?
    }

    /// The first `limit` namespaces that `sender` may use, and whose names come after `after`.
    pub async fn list(&self, sender: &Identity, after: &str, limit: usize) -> Result<NamespacePage, NamespaceError> {
        // No name is longer than `MAX_LEN`, so truncating the cursor doesn't change the result.
        let mut after: String = after.chars().take(NamespaceName::MAX_LEN).collect();
        let (mut namespaces, mut is_first) = (Vec::new(), true);
        while let Some(from) = sender.namespaces.next_possible(&after).filter(|_| namespaces.len() <= limit) {
            // A pattern such as `*-prod` has no prefix to skip to, and may match few names. Scan in large pages then.
            let is_scanning = !std::mem::take(&mut is_first) && from.starts_with(&after);
            let count = if is_scanning { SCANNED_AT_ONCE } else { limit + 1 };
            let (status, condition) = self.allocator.status_with(&Listed::Page { from, count }).await?;
            let page: Vec<_> = status.namespaces.into_iter().filter(|it| it.name.as_str() > after.as_str()).collect();
            let last = page.last().filter(|_| page.len() == count).map(|it| it.name.to_string());
            let usable = page.into_iter().filter(|it| sender.may_use(it.name.as_str()));
            namespaces.extend(usable.map(|it| condition.report(it)));
            let Some(last) = last else { break };
            after = last;
        }
        let more = namespaces.len() > limit;
        namespaces.truncate(limit);
        Ok(NamespacePage { namespaces, more })
    }

    /// What is left at `now_ms` (Unix milliseconds) of each namespace that `sender` may use. Paused and nearly used-up
    /// namespaces come first, retired ones last, and the rest are sorted by how soon they run out.
    pub async fn remaining_ids(&self, sender: &Identity, now_ms: u64) -> Result<Vec<RemainingIds>, NamespaceError> {
        let (status, condition) = self.allocator.status_and_condition().await?;
        let is_current = status.is_from_leader();
        let remaining_of = |namespace: NamespaceStatus| {
            let recent = status.activity.granted.get(&namespace.name).copied();
            let remaining = RemainingIds::new(condition.report(namespace), recent, now_ms);
            if is_current { remaining } else { RemainingIds { bound: None, ..remaining } }
        };
        let mut namespaces: Vec<_> =
            status.namespaces.into_iter().filter(|it| sender.may_use(it.name.as_str())).map(remaining_of).collect();
        // The sort is stable, so ties stay sorted by name.
        namespaces
            .sort_by_key(|it| (it.is_retired, !it.is_paused, !it.is_nearly_used(), it.lasts.unwrap_or(Duration::MAX)));
        Ok(namespaces)
    }
}

/// Checks that a paused namespace doesn't continue below its `current` floor.
fn check_resumption(spec: &NamespaceSpec, wanted: Option<u64>, current: u64) -> Result<(), IdError> {
    if wanted < Some(current) {
        return Err(IdError::Refused(Refusal::FloorTooLow { lowest: spec.id(current).unwrap_or(spec.limit) }));
    }
    Ok(())
}

/// Checks that clients may create and change a namespace with this name.
fn refuse_own(name: &NamespaceName) -> Result<(), NamespaceError> {
    if name.is_links() || name.is_snowflake() { Err(NamespaceError::Own(name.clone())) } else { Ok(()) }
}
