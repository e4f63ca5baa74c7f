//! Records administrative changes. The entry is written before the change, so a crash can't hide one.

mod outcome;

use std::sync::Arc;
use std::time::Duration;

use metrics::Counter;
use stint_model::access::identity::Identity;
use stint_model::access::permit::{Administer, Permit};
use stint_model::access::ports::audit_store::{AuditEntry, AuditEvent, AuditStore};
use stint_model::ports::clock::Clock;
use stint_model::ports::error_chain::Chain;
use stint_model::ports::store_error::StoreError;
use stint_model::values::timestamp::UnixMs;
use stint_telemetry::log::{self, AUDIT_TARGET};

pub use self::outcome::ChangeError;
use self::outcome::has_succeeded;

/// The timeout for best-effort writes to the audit log.
const OPTIONAL_WRITE_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a change that the database has recorded waits for the reader of the process's log.
const LOG_PATIENCE: Duration = Duration::from_secs(1);

/// The audit log. Clones share it.
#[derive(Clone, Debug)]
pub struct AuditLog {
    /// The database. A node that serves only IDs has none.
    pub store: Option<Arc<dyn AuditStore>>,
    pub clock: Arc<dyn Clock>,
    /// Counts the best-effort writes that failed.
    pub dropped: Counter,
}

impl AuditLog {
    /// Records a change, makes it, and records whether it succeeded, if that is known. `details` must contain no secret.
    ///
    /// # Errors
    /// The error of `change`, or a [`StoreError`] if the entry can't be written. The change isn't made then.
    pub async fn record<T, E: ChangeError + From<StoreError>>(
        &self,
        by: &Identity,
        action: &str,
        details: String,
        change: impl Future<Output = Result<T, E>>,
    ) -> Result<T, E> {
        self.record_if_found(by, action, details, change, |_| true).await
    }

    /// Like [`Self::record`], for a change that says in its result whether its subject exists. If not, it has failed.
    pub(crate) async fn record_if_found<T, E: ChangeError + From<StoreError>>(
        &self,
        by: &Identity,
        action: &str,
        details: String,
        change: impl Future<Output = Result<T, E>>,
        is_found: fn(&T) -> bool,
    ) -> Result<T, E> {
        let entry = self.begin(by, action, details.clone()).await;
        write_line(by, action, &details, self.store.is_none()).await;
        let entry = entry?;
        let outcome = change.await;
        let succeeded = outcome.as_ref().map_or_else(|_| has_succeeded(&outcome), |done| Some(is_found(done)));
        self.end(entry, succeeded).await;
        outcome
    }

    /// Like [`Self::record`], for a change of the allocators. The change is made even if the database is down, because
    /// operators may need it most then. The allocators record it in any case.
    ///
    /// # Errors
    /// The error of `change`.
    pub async fn record_for_allocators<T, E: ChangeError>(
        &self,
        by: &Permit<Administer>,
        action: &str,
        details: String,
        change: impl Future<Output = Result<T, E>>,
    ) -> Result<T, E> {
        let entry = self.optional(self.begin(by, action, details.clone())).await.flatten();
        write_line(by, action, &details, entry.is_none()).await;
        let outcome = change.await;
        self.end(entry, has_succeeded(&outcome)).await;
        outcome
    }

    /// The entries below the number `before`, newest first.
    pub async fn list(&self, _: &Permit<Administer>, before: i64, limit: usize) -> Result<Vec<AuditEntry>, StoreError> {
        let Some(store) = &self.store else { return Ok(Vec::new()) };
        store.list_events(before, limit).await
    }

    async fn begin(&self, by: &Identity, action: &str, details: String) -> Result<Option<i64>, StoreError> {
        let Some(store) = &self.store else { return Ok(None) };
        let at = UnixMs::from_clock(self.clock.unix_ms());
        let event =
            AuditEvent { at, key_name: name_of(by).to_owned(), key_id: by.key_id, action: action.to_owned(), details };
        store.append_event(&event).await.map(Some)
    }

    async fn end(&self, entry: Option<i64>, succeeded: Option<bool>) {
        if let (Some(store), Some(id), Some(succeeded)) = (&self.store, entry, succeeded) {
            self.optional(store.append_outcome(id, succeeded)).await;
        }
    }

    async fn optional<T>(&self, write: impl Future<Output = Result<T, StoreError>>) -> Option<T> {
        let error = match tokio::time::timeout(OPTIONAL_WRITE_TIMEOUT, write).await {
            Ok(Ok(written)) => return Some(written),
            Ok(Err(error)) => Chain(&error).to_string(),
            Err(late) => late.to_string(),
        };
        tracing::warn!(error, "can't write to the audit log in the database");
        self.dropped.increment(1);
        None
    }
}

/// Logs a change, and waits until the line is written. If the line isn't this node's only record of the change, it
/// waits at most [`LOG_PATIENCE`].
async fn write_line(by: &Identity, action: &str, details: &str, is_only_record: bool) {
    if !tracing::enabled!(target: AUDIT_TARGET, tracing::Level::INFO) {
        return;
    }
    if is_only_record {
        // Makes room for the line. Requests that time out behind a stuck reader add none.
        log::written().await;
    }
    tracing::info!(
        target: AUDIT_TARGET,
        key_name = name_of(by), key_id = by.key_id, action, details,
        "an administrative change was requested"
    );
    if is_only_record { log::written().await } else { log::written_within(LOG_PATIENCE).await }
}

fn name_of(by: &Identity) -> &str {
    by.account.as_deref().unwrap_or(by.name.as_str())
}
