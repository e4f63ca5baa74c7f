//! Finds the reasons why a database can't be the target of a move. Nothing here changes it.

use std::time::Duration;

use super::{Intake, copied_names, literal};
use crate::postgres::schema::lacking;
use crate::transfer::{COPIED, Rows, TransferError};

/// How often to poll for sessions that are blocked on `lanes` or `changes`. Nodes write `lanes` when they start, and
/// then read `changes` twice a second. So if no poll finds a blocked session, no node is running.
const LOOKS: u32 = 15;
const BETWEEN_LOOKS: Duration = Duration::from_millis(100);

/// Finds sessions that wait for a lock on `changes` or `lanes`. Unlike `pg_stat_activity`, `pg_locks` shows all roles,
/// and not the idle connections of a pooler.
const WAITING: &str = "
    SELECT '' FROM pg_locks WHERE NOT granted AND relation IN ('changes'::regclass, 'lanes'::regclass)
      AND database = (SELECT oid FROM pg_database WHERE datname = current_database())";

impl Intake {
    /// Refuses a database with data. It may have an older schema, or none.
    pub async fn check_unused(&mut self) -> Result<(), TransferError> {
        if self.record().await?.claimed_by.is_some() {
            return Err(self.refusal("is the target of another move: use a new, empty database"));
        }
        for (name, _) in COPIED.iter().filter(|(_, rows)| *rows == Rows::Data) {
            if self.has_table(name).await? && self.has_rows(name).await? {
                return Err(self.refusal(format!("has other data (in the table {name}): use a new, empty database")));
            }
        }
        Ok(())
    }

    /// The identities of the allocators with which nodes have used the database.
    pub async fn allocators(&mut self) -> Result<Vec<String>, TransferError> {
        if !self.has_table("lanes").await? {
            return Ok(Vec::new());
        }
        let sources: Vec<(String,)> = self.rows("SELECT source FROM lanes WHERE lane IN (0, 3)").await?;
        Ok(sources.into_iter().map(|(source,)| source).collect())
    }

    /// Refuses a database that can't store all text, and a role that can't write everything.
    pub async fn check_writable(&mut self) -> Result<(), TransferError> {
        let encoding = self.value("SELECT current_setting('server_encoding')").await?.unwrap_or_default();
        if !matches!(encoding.as_str(), "UTF8" | "SQL_ASCII") {
            return Err(self.refusal(format!("has the encoding {encoding}: create it with ENCODING 'UTF8'")));
        }
        let guarded = format!("SELECT name FROM {} WHERE row_security_active(name)", copied_names());
        let mut problem = self.value(&guarded).await?.map(|table| format!("{table} has row-level security"));
        for (_, _, sequence) in self.sequences().await? {
            let denied = format!("SELECT '' WHERE NOT has_sequence_privilege({}, 'UPDATE')", literal(&sequence));
            if self.value(&denied).await?.is_some() {
                problem = Some(format!("it can't set the sequence {sequence}"));
            }
        }
        match problem.or(lacking(&mut self.connection).await.map(|warning| warning.to_string())) {
            Some(problem) => {
                Err(self.refusal(format!("can't be filled by this role ({problem}): use the owner of the tables")))
            }
            None => Ok(()),
        }
    }

    /// Refuses a database that nodes are using. They have reserved link keys that the source has issued too.
    ///
    /// The transaction must have locked `settings` and `lanes`, so that no node can start unnoticed.
    pub(super) async fn check_no_nodes(&mut self) -> Result<(), TransferError> {
        // Each node records its code key when it starts.
        if self.record().await?.code_key.is_none() {
            return Ok(());
        }
        self.execute("LOCK changes").await?;
        for _ in 0..LOOKS {
            tokio::time::sleep(BETWEEN_LOOKS).await;
            if self.value(WAITING).await?.is_some() {
                return Err(self.refusal("is in use: stop every `stint serve` until the move has finished"));
            }
        }
        Ok(())
    }
}
