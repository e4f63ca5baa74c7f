//! The allocators' group, as the rest of the node uses it.

mod condition;
mod errors;
mod export;
mod status;
mod witnesses;

use std::sync::Arc;

use async_trait::async_trait;
use futures_util::future::join_all;
use futures_util::stream::BoxStream;
use serde::{Deserialize, Serialize};
use stint_idgen::allocator::{
    AuditRecord, Command, GrantRecord, IdOrigin, NamespaceName, PatternStatus, PoolLease, Reply, RevokedFloors,
    Setting, Shape, State, WorkerPools,
};
use tokio_util::sync::DropGuard;

pub use self::condition::{Condition, NamespaceReport};
pub use self::errors::{CoordinationError, MemberError, NoAllocators};
pub use self::export::{ExportNotes, GroupExport};
use self::status::left;
pub use self::status::{Activity, ClusterStatus, MemberStatus, NamespaceStatus, WindowStatus};
pub use self::witnesses::{NO_VALID_KEY, NoWitnesses, Presented, WITNESS, Witnesses};

/// Audit records in the order in which they are committed. An error ends the stream.
pub type AuditStream = BoxStream<'static, Result<AuditRecord, CoordinationError>>;

/// The replicated allocator. It holds the only state on which all nodes must agree.
///
/// The methods on which unique IDs depend have no default. A wrapper that forgot to forward one would otherwise turn a
/// guard off without notice.
#[async_trait]
pub trait Allocator: Send + Sync + std::fmt::Debug + 'static {
    /// The random identity of the allocators' group, 32 hexadecimal digits. It is `None` until any other method has
    /// received a response from an allocator.
    fn cluster_id(&self) -> Option<Arc<str>>;

    /// The highest Postgres timeline (failover epoch), as of the last response from an allocator. It is 0 if none is
    /// known.
    fn known_timeline(&self) -> u64;

    /// A number that changes when this client learns that the group has recovered from a loss. A block that was
    /// requested before that may have been granted twice. This is cheap enough to be read for each ID.
    fn recoveries(&self) -> u64;

    /// Something that checks and issues this group's tokens, and remembers what the leader has said about them.
    fn witnesses(self: Arc<Self>) -> Arc<dyn Witnesses>;

    /// Makes commands wait until the guard is dropped, so that a stored token can be checked first. It works once.
    fn hold_commands(&self) -> Option<DropGuard>;

    /// [`RevokedFloors::changes`], as of the last response from the leader.
    fn revocations(&self) -> u64;

    /// The floors below which nodes must drop their IDs, as known to the member that responds.
    ///
    /// # Errors
    /// [`CoordinationError`] if no member responds.
    async fn revoked_floors(&self) -> Result<RevokedFloors, CoordinationError>;

    /// Replicates and applies a command. `Ok` means that it was committed, even if the reply is [`Reply::Refused`]. The
    /// IDs of a [`Command::Take`] may have been committed in advance.
    ///
    /// # Errors
    /// [`CoordinationError`]. After `OutcomeUnknown`, send the same command again with the same request number.
    async fn submit(&self, command: Command) -> Result<Reply, CoordinationError>;

    /// Like [`Self::submit`] for each command, all at the same time. Commands such as [`Command::Take`] share calls.
    async fn submit_all(&self, commands: Vec<Command>) -> Vec<Result<Reply, CoordinationError>> {
        join_all(commands.into_iter().map(|command| self.submit(command))).await
    }

    /// Writes the `new` value of a setting, if it still has the `old` one. Otherwise the reply is
    /// [`SettingChanged`](stint_idgen::allocator::Refusal::SettingChanged), with the value to try again from. Unlike
    /// [`Self::submit`], this never undoes another change.
    ///
    /// # Errors
    /// [`CoordinationError`]
    async fn replace(&self, old: Setting, new: Setting) -> Result<Reply, CoordinationError>;

    /// The state of the cluster, as known to the member that responds.
    ///
    /// # Errors
    /// [`CoordinationError`] if no member responds.
    async fn status(&self) -> Result<ClusterStatus, CoordinationError>;

    /// The state of the cluster, and its [`Condition`]: clock offsets, unhealthy members and paused namespaces.
    ///
    /// # Errors
    /// [`CoordinationError`] if no member responds.
    async fn status_and_condition(&self) -> Result<(ClusterStatus, Condition), CoordinationError> {
        Ok((self.status().await?, Condition::default()))
    }

    /// Like [`Self::status_and_condition`], but cheaper, because it lists only the selected namespaces.
    ///
    /// # Errors
    /// [`CoordinationError`] if no member responds.
    async fn status_with(&self, _listed: &Listed) -> Result<(ClusterStatus, Condition), CoordinationError> {
        self.status_and_condition().await
    }

    /// Like [`Self::status_with`], after a trial commit. Only a commit reveals a hung disk in an idle group.
    ///
    /// # Errors
    /// [`CoordinationError`] if no member responds.
    async fn tested_status(&self, listed: &Listed) -> Result<(ClusterStatus, Condition), CoordinationError> {
        self.status_with(listed).await
    }

    /// One namespace, as known to the member that responds. `None` if there is no such namespace, which only a leader
    /// may say.
    ///
    /// # Errors
    /// [`CoordinationError`] if no member responds.
    async fn namespace(&self, name: &NamespaceName) -> Result<Option<NamespaceReport>, CoordinationError> {
        let (status, condition) = self.status_and_condition().await?;
        Ok(status.namespaces.into_iter().find(|known| known.name == *name).map(|known| condition.report(known)))
    }

    /// Like [`Self::namespace`], but with every change that was confirmed before this call. A change must begin with
    /// this read if it may find that it has nothing to commit.
    ///
    /// # Errors
    /// [`CoordinationError`] unless a leader responds whom a majority still follows.
    async fn current_namespace(&self, name: &NamespaceName) -> Result<Option<NamespaceReport>, CoordinationError>;

    /// The pattern, such as `tickets.*`, that matches this name, as known to the member that responds, whether the
    /// namespace exists or not.
    ///
    /// # Errors
    /// [`CoordinationError`] if no member responds.
    async fn pattern_of(&self, _name: &NamespaceName) -> Result<Option<PatternStatus>, CoordinationError> {
        Ok(None)
    }

    /// Exports each namespace's settings and next free counter, and whatever else a new group needs to replace this
    /// group. Any single member can answer.
    ///
    /// # Errors
    /// [`CoordinationError`] if no member responds.
    async fn export(&self) -> Result<GroupExport, CoordinationError> {
        Err(CoordinationError::unavailable("this allocator can't be exported"))
    }

    /// The addresses at which members of an exported group may still be running.
    async fn still_running(&self, export: &GroupExport) -> Vec<String> {
        export.members.clone()
    }

    /// The pools of worker IDs and the epoch, as known to the member that responds.
    ///
    /// # Errors
    /// [`CoordinationError`] if no member responds.
    async fn worker_pools(&self) -> Result<WorkerPools, CoordinationError> {
        Ok(WorkerPools::default())
    }

    /// The leases that block worker IDs of a pool, as known to the member that responds. `None` if there is no such
    /// pool.
    ///
    /// # Errors
    /// [`CoordinationError`] if no member responds.
    async fn pool_leases(&self, _pool: &NamespaceName) -> Result<Option<Vec<PoolLease>>, CoordinationError> {
        Err(CoordinationError::unavailable("this allocator doesn't list leases"))
    }

    /// Finds the origin of an ID, as known to the member that responds. `None` if there is no such namespace.
    ///
    /// # Errors
    /// [`CoordinationError`] if no member responds.
    async fn find_origin(&self, namespace: &NamespaceName, id: u64) -> Result<Option<IdOrigin>, CoordinationError>;

    /// The latest grants of a namespace, or its latest live ones: `count` of them, but at most 1,000. The latest comes
    /// first.
    ///
    /// # Errors
    /// [`CoordinationError`] if no member responds.
    async fn latest_grants(
        &self,
        _namespace: &NamespaceName,
        _count: usize,
        _only_live: bool,
    ) -> Result<Vec<GrantRecord>, CoordinationError> {
        Ok(Vec::new())
    }

    /// The available audit records after log index `after`, oldest first. With `follow`, the stream continues with new
    /// records and never ends.
    ///
    /// # Errors
    /// [`CoordinationError`] if no member responds.
    async fn audit(&self, after: Option<u64>, follow: bool) -> Result<AuditStream, CoordinationError>;

    /// Adds or removes a member, or changes the leader. Returns after the change is committed.
    ///
    /// # Errors
    /// [`MemberError`]
    async fn change_members(&self, change: MemberChange) -> Result<(), MemberError>;

    /// Founds a group of empty members that wait for this, unless they have one. Returns the group's identity, and
    /// whether it is new.
    ///
    /// # Errors
    /// [`MemberError`], if a member is missing, or belongs to another group.
    async fn init(&self) -> Result<(String, bool), MemberError> {
        Err(MemberError::Refused("this allocator can't found a group".to_owned()))
    }
}

/// Selects the namespaces that a status report describes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Listed {
    /// Every namespace.
    All,
    /// Lists neither namespaces nor the processes that hold IDs.
    Nothing,
    /// One page of namespaces, sorted by name, without the processes that hold IDs.
    Page {
        /// The page starts at the first name that is `>= from`.
        from: String,
        /// The maximum number of namespaces on the page.
        count: usize,
    },
    /// The namespaces that may refuse IDs: they are paused, used up or periodic (with limited IDs per day, month or
    /// year).
    Refusing,
}

impl Listed {
    /// The selected namespaces of `state`, sorted by name.
    #[doc(hidden)]
    pub fn among(&self, state: &State) -> Vec<NamespaceStatus> {
        let status = |namespace| NamespaceStatus::of(state, &namespace);
        let may_refuse = |it: &stint_idgen::allocator::NamespaceStatus<'_>| {
            let is_periodic = state.shape(it.name).and_then(Shape::periodic).is_some();
            is_periodic || state.is_paused(it.name) || left(&it.spec, it.floor, it.totals.granted) == 0
        };
        match self {
            Self::All => state.namespaces().map(status).collect(),
            Self::Nothing => Vec::new(),
            Self::Page { from, count } => state.namespaces_from(from).take(*count).map(status).collect(),
            Self::Refusing => state.namespaces().filter(may_refuse).map(status).collect(),
        }
    }
}

/// Whether new IDs are available.
pub trait Availability: Send + Sync + std::fmt::Debug + 'static {
    /// Whether the allocators grant IDs, as far as this node knows. Answers from memory, so it can be called at any
    /// rate.
    ///
    /// # Errors
    /// Why they don't grant IDs.
    fn availability(&self) -> Result<(), String>;

    /// Whether the allocators run, but they and this node don't accept each other: the secret, the cluster's ID or a
    /// certificate is wrong.
    fn is_rejected(&self) -> bool {
        false
    }

    /// Whether any allocator has answered since this node started. If not, the node's addresses may be wrong.
    fn was_reached(&self) -> bool {
        true
    }

    /// The addresses at which this node looks for allocators: the configured ones, and the voters that it has learned.
    fn addresses(&self) -> Vec<String> {
        Vec::new()
    }

    /// Whether this newly started node may replace a working node in a rollout. Once `Ok`, it stays `Ok`.
    ///
    /// # Errors
    /// Before the first check, and while most allocators refuse the node's secret or cluster ID.
    fn admission(&self) -> Result<(), String> {
        Ok(())
    }
}

/// A change of the allocators' group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MemberChange {
    /// Adds a running, empty node. It first receives the data, and then becomes a voter.
    Add {
        /// The new member's number. It must be higher than that of any earlier member.
        node_id: u64,
        /// The address of its RPC listener, `host:port`.
        address: String,
    },
    /// Removes a member permanently.
    Remove {
        /// The member's number.
        node_id: u64,
    },
    /// Hands leadership to another voter.
    Transfer {
        /// The new leader. `None` lets the leader choose a healthy voter.
        to: Option<u64>,
    },
}
