//! Passes a new namespace to the use case, and says how it differs if the name exists. The API and the pages share this.

use stint_idgen::allocator::NamespaceName;
use stint_model::access::permit::{Administer, Permit};
use stint_service::ids::namespaces::{Created, NamespaceSettings};

use crate::http::error::{Problem, ProblemKind};
use crate::http::state::IdApi;

impl IdApi {
    /// Creates a namespace, unless it exists with these settings.
    ///
    /// # Errors
    /// Why the namespace can't be created. If it exists with other settings, the error lists them. That takes another
    /// read, because the allocators' refusal lacks the kind, digits and period.
    pub async fn create_namespace(
        &self,
        admin: &Permit<Administer>,
        name: &NamespaceName,
        settings: NamespaceSettings,
    ) -> Result<Created, Problem> {
        let wants_compact = settings.compact;
        let problem = match self.namespaces.create(admin, name.clone(), settings).await {
            Ok(created) => return Ok(created),
            Err(error) => Problem::from(error),
        };
        if problem.kind() == ProblemKind::NamespaceDiffers
            && let Ok(existing) = self.namespaces.get(admin, name).await
        {
            if existing.compact != wants_compact {
                let is = if existing.compact { "is" } else { "isn't" };
                let detail =
                    format!("`{name}` already exists and {is} compact, which can't be changed; use another name");
                return Err(Problem::field(ProblemKind::NamespaceDiffers, "compact", detail));
            }
            return Err(problem.showing_shape_of(&existing));
        }
        Err(problem)
    }
}
