//! Looks a namespace up at its first use on this node, or creates it if its name matches a pattern such as `tickets.*`.
//!
//! No step gets slower with the number of namespaces, and only a name that may be created causes a Raft commit.

use stint_idgen::allocator::{Command, NamespaceName, Refusal, Reply};
use stint_model::ports::coordination::{CoordinationError, NamespaceReport};
use stint_model::ports::id_source::IdError;

use super::Context;

impl Context {
    /// Looks a namespace up. Returns `None` if it doesn't exist yet, but a pattern allows creating it at its first use.
    pub(super) async fn find(&self, name: &NamespaceName) -> Result<Option<NamespaceReport>, IdError> {
        if let Some(report) = self.report(name).await? {
            return Ok(Some(report));
        }
        let pattern = self.ask(self.allocator.pattern_of(name)).await?;
        let pattern = pattern.ok_or_else(|| IdError::Refused(Refusal::UnknownNamespace(name.clone())))?;
        match pattern.check_may_begin(name) {
            Ok(()) => Ok(None),
            // A concurrent request may have just created this namespace, and so reached the pattern's limit. Look it up
            // again.
            Err(refusal) => self.report(name).await?.map(Some).ok_or(IdError::Refused(refusal)),
        }
    }

    /// Looks a namespace up. If it doesn't exist yet, creates it from a matching pattern such as `tickets.*`.
    pub(super) async fn find_or_begin(&self, name: &NamespaceName) -> Result<NamespaceReport, IdError> {
        if let Some(report) = self.find(name).await? {
            return Ok(report);
        }
        let reply = self.ask(self.allocator.submit(Command::BeginNamespace { name: name.clone() })).await?;
        if let Reply::Refused(refusal) = reply {
            return Err(IdError::Refused(refusal));
        }
        let lags =
            || CoordinationError::Unavailable { source: "an allocator doesn't know the new namespace yet".into() };
        Ok(self.report(name).await?.ok_or_else(lags)?)
    }

    async fn report(&self, name: &NamespaceName) -> Result<Option<NamespaceReport>, IdError> {
        self.ask(self.allocator.namespace(name)).await
    }
}
