//! Looks a namespace up at its first use on this node, or creates it if its name matches a pattern such as `tickets.*`.
//!
//! No step gets slower with the number of namespaces, and only a name that may be created causes a Raft commit.

use stint_idgen::allocator::{Command, NamespaceName, NamespaceSpec, PatternStatus, Refusal, Reply};
use stint_model::ids::ports::id_source::IdError;
use stint_model::ports::coordination::{CoordinationError, NamespaceReport};

use super::Context;

/// What the allocators have for a name.
pub(super) enum Found {
    Namespace(Box<NamespaceReport>),
    /// The namespace doesn't exist yet, but this pattern allows creating it at its first use.
    Pattern(PatternStatus),
}

impl Context {
    /// Looks a namespace up, or the pattern that would create it.
    pub(super) async fn find(&self, name: &NamespaceName) -> Result<Found, IdError> {
        self.find_after(name, self.report(name).await?).await
    }

    /// Like [`Self::find`], but only a leader answers. A change needs this, because it may find nothing to commit.
    pub(super) async fn find_current(&self, name: &NamespaceName) -> Result<Found, IdError> {
        self.find_after(name, self.ask(self.allocator.current_namespace(name)).await?).await
    }

    async fn find_after(&self, name: &NamespaceName, report: Option<NamespaceReport>) -> Result<Found, IdError> {
        let found = |report| Found::Namespace(Box::new(report));
        if let Some(report) = report {
            return Ok(found(report));
        }
        let pattern = self.pattern_of(name).await?;
        match pattern.check_may_begin(name) {
            Ok(()) => Ok(Found::Pattern(pattern)),
            // A concurrent request may have just created this namespace, and so reached the pattern's limit. Look it up
            // again.
            Err(refusal) => self.report(name).await?.map(found).ok_or(IdError::Refused(refusal)),
        }
    }

    /// Looks a namespace up. If it doesn't exist yet, creates it from a matching pattern such as `tickets.*`.
    pub(super) async fn find_or_begin(&self, name: &NamespaceName) -> Result<NamespaceReport, IdError> {
        if let Found::Namespace(report) = self.find(name).await? {
            return Ok(*report);
        }
        self.begin(name).await?;
        let lags =
            || CoordinationError::Unavailable { source: "an allocator doesn't know the new namespace yet".into() };
        Ok(self.report(name).await?.ok_or_else(lags)?)
    }

    /// Creates a namespace from its pattern, unless it exists. Returns its settings.
    pub(super) async fn begin(&self, name: &NamespaceName) -> Result<NamespaceSpec, IdError> {
        match self.commit(Command::BeginNamespace { name: name.clone() }).await? {
            Reply::Namespace { spec, .. } => Ok(spec),
            reply => unreachable!("unexpected reply to the first use of a namespace: {reply:?}"),
        }
    }

    /// Submits a command through the circuit breaker. A refusal is an error.
    pub(super) async fn commit(&self, command: Command) -> Result<Reply, IdError> {
        match self.ask(self.allocator.submit(command)).await? {
            Reply::Refused(refusal) => Err(IdError::Refused(refusal)),
            reply => Ok(reply),
        }
    }

    pub(super) async fn pattern_of(&self, name: &NamespaceName) -> Result<PatternStatus, IdError> {
        let pattern = self.ask(self.allocator.pattern_of(name)).await?;
        pattern.ok_or_else(|| IdError::Refused(Refusal::UnknownNamespace(name.clone())))
    }

    async fn report(&self, name: &NamespaceName) -> Result<Option<NamespaceReport>, IdError> {
        self.ask(self.allocator.namespace(name)).await
    }
}
