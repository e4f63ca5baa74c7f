//! Finds a namespace at its first use on this node, or begins it if a pattern covers its name.
//!
//! No step costs more with the number of namespaces, and only a namespace that can begin causes a commit.

use stint_idgen::allocator::{Command, NamespaceName, Refusal, Reply};
use stint_model::ports::coordination::{CoordinationError, NamespaceReport};
use stint_model::ports::id_source::IdError;

use super::Context;

impl Context {
    /// The namespace, or `None` if it would begin with its first request for IDs.
    pub(super) async fn find(&self, name: &NamespaceName) -> Result<Option<NamespaceReport>, IdError> {
        if let Some(report) = self.report(name).await? {
            return Ok(Some(report));
        }
        let pattern = self.ask(self.allocator.pattern_of(name)).await?;
        let pattern = pattern.ok_or_else(|| IdError::Refused(Refusal::UnknownNamespace(name.clone())))?;
        match pattern.check_may_begin(name) {
            Ok(()) => Ok(None),
            // Another request may have taken the pattern's last place for this very namespace.
            Err(refusal) => self.report(name).await?.map(Some).ok_or(IdError::Refused(refusal)),
        }
    }

    /// The namespace, which may be new.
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
