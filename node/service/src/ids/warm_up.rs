//! Reserves IDs of some namespaces when the node starts. A node without traffic then still has IDs if the allocators
//! fail together with the other nodes.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use stint_idgen::allocator::{NamespaceName, Refusal};
use stint_model::backoff::Backoff;
use stint_model::ids::ports::id_source::{IdError, NamespaceSource};

use crate::health::{Component, Condition};

/// The pause before namespaces without IDs are checked again. It doubles up to [`LONGEST_PAUSE`].
const FIRST_PAUSE: Duration = Duration::from_millis(50);
const LONGEST_PAUSE: Duration = Duration::from_secs(2);

/// The progress of reserving IDs at startup, as a health component. Clones share the state.
#[derive(Clone, Debug)]
pub struct WarmUp(Arc<Mutex<Condition>>);

impl Default for WarmUp {
    fn default() -> Self {
        Self(Arc::new(Mutex::new(Condition::Failed("no IDs are reserved yet".to_owned()))))
    }
}

impl WarmUp {
    /// Reserves IDs of the `waiting` namespaces; never returns.
    ///
    /// A missing namespace is reported, but doesn't block readiness, because creating the namespace takes a ready node.
    pub async fn run(self, ids: Arc<dyn NamespaceSource>, mut waiting: Vec<NamespaceName>) {
        let mut backoff = Backoff::new(FIRST_PAUSE, LONGEST_PAUSE);
        let mut is_ready = false;
        while !waiting.is_empty() {
            let (mut missing, mut cold) = (Vec::new(), Vec::new());
            for name in std::mem::take(&mut waiting) {
                match ids.warm_up(&name).await {
                    Ok(true) | Err(IdError::Refused(Refusal::Retired(_))) => continue,
                    Err(IdError::Refused(refusal)) => {
                        missing.push(format!("{refusal}; create it, or correct ids.warm"));
                    }
                    Ok(false) | Err(_) => cold.push(format!("no IDs of `{name}` are reserved yet")),
                }
                waiting.push(name);
            }
            is_ready |= cold.is_empty();
            *self.0.lock() = match (is_ready, waiting.is_empty()) {
                (false, _) => Condition::Failed(cold.join("; ")),
                (true, false) => Condition::Degraded([missing, cold].concat()),
                (true, true) => Condition::Healthy,
            };
            tokio::time::sleep(backoff.next_pause()).await;
        }
        std::future::pending::<()>().await;
    }
}

impl Component for WarmUp {
    fn name(&self) -> &'static str {
        "warm-up"
    }

    fn condition(&self) -> Condition {
        self.0.lock().clone()
    }
}
