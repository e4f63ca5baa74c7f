//! The audit log.

use async_trait::async_trait;
use stint_model::access::ports::audit_store::{AuditEntry, AuditEvent, AuditStore};
use stint_model::ports::store_error::StoreError;

use super::{Portable, Statements, Value, number, text};
use crate::columns::moment;

#[async_trait]
impl<S: Statements> AuditStore for Portable<S> {
    async fn append_event(&self, event: &AuditEvent) -> Result<i64, StoreError> {
        let insert = "INSERT INTO audit_events (at, key_id, key_name, action, details) VALUES ($1, $2, $3, $4, $5)
                      RETURNING id";
        let AuditEvent { at, key_name, key_id, action, details } = event;
        let values = [number(at.get()), Value::Number(*key_id), text(key_name), text(action), text(details)];
        let row = self.0.write("write to the audit log", insert, &values).await?;
        row.map(|(id,)| id).ok_or(StoreError::Corrupt { what: "audit_events.id" })
    }

    async fn append_outcome(&self, id: i64, succeeded: bool) -> Result<(), StoreError> {
        let insert = "INSERT INTO audit_outcomes (id, succeeded) VALUES ($1, $2)";
        self.0.write::<()>("write to the audit log", insert, &[number(id), Value::Flag(succeeded)]).await.map(drop)
    }

    async fn list_events(&self, before: i64, limit: usize) -> Result<Vec<AuditEntry>, StoreError> {
        let list = "SELECT id, at, key_id, key_name, action, details, succeeded
                    FROM audit_events LEFT JOIN audit_outcomes USING (id) WHERE id < $1 ORDER BY id DESC LIMIT $2";
        let entry = |(id, at, key_id, key_name, action, details, succeeded)| {
            Ok(AuditEntry { id, event: AuditEvent { at: moment(at)?, key_name, key_id, action, details }, succeeded })
        };
        self.0
            .read("read the audit log", list, &[number(before), number(limit)])
            .await?
            .into_iter()
            .map(entry)
            .collect()
    }
}
