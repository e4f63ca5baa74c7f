//! A Postgres database as the target of `stint move`.
//!
//! **Invariant: no node uses a database that has only a part of the data.** The move first claims the empty database,
//! and puts [`MOVING`] in place of the code key's fingerprint. Every release refuses that. The real fingerprint is
//! written last. Each table is copied and read back in one transaction, so it has all of its rows or none.
//!
//! Nothing is prepared, and no lock or setting outlasts a transaction, so this works through a pooler.

mod checks;

use futures_util::TryStreamExt as _;
use sqlx::postgres::PgRow;
use sqlx::{AssertSqlSafe, Executor as _, FromRow, PgConnection};
use stint_model::ids::ports::fence_store::LaneMark;
use stint_model::links::statistics::retention;

use super::MigrateError;
use super::servers::{MOVING, Writable, connect_writable};
use crate::transfer::{COPIED, Digest, Rows, Schema, Source, Table, TransferError, own_rows};

/// How many bytes of rows are sent at once.
const CHUNK: usize = 256 << 10;

/// Begins a transaction, and waits for the advisory lock ("move" in ASCII) that another or a killed move may hold.
/// Disables the timeouts, which are too short for copying a table. `transaction_timeout` exists only from Postgres 17
/// on.
const BEGIN: &str = "
    BEGIN ISOLATION LEVEL READ COMMITTED;
    SET LOCAL application_name = 'stint move';
    SET LOCAL lock_timeout = '60s';
    SET LOCAL tcp_user_timeout = 0;
    SET LOCAL enable_seqscan = on;
    SET LOCAL bytea_output = hex;
    SELECT set_config(name, '0', true) FROM pg_settings
    WHERE name IN ('statement_timeout', 'idle_in_transaction_session_timeout', 'transaction_timeout');
    SELECT pg_advisory_xact_lock(1836021349)";

/// A connection to the primary of the database that `stint move` fills.
#[derive(Debug)]
pub struct Intake {
    connection: PgConnection,
    /// The database's name in messages: `host:port/name`.
    pub database: String,
    /// What the operator should know, one line each.
    pub warnings: Vec<String>,
}

/// What a database records about moves.
#[derive(Debug, Default)]
pub struct Record {
    /// The database's random ID, which it keeps if its address changes.
    pub database_id: Option<String>,
    /// The ID of the move that has claimed the database.
    pub claimed_by: Option<String>,
    /// The fingerprint of the code key, or [`MOVING`].
    code_key: Option<String>,
}

impl Record {
    pub fn is_finished(&self) -> bool {
        self.claimed_by.is_some() && self.code_key.as_deref() != Some(MOVING)
    }
}

impl Intake {
    pub async fn connect(urls: &[&str]) -> Result<Self, MigrateError> {
        let Writable { connection, database, warnings } =
            connect_writable(urls).await.map_err(MigrateError::NoPrimary)?;
        Ok(Self { connection, database, warnings })
    }

    pub async fn record(&mut self) -> Result<Record, TransferError> {
        if !self.has_table("lanes").await? {
            return Ok(Record::default());
        }
        let settings: Vec<(String, String)> = self.rows("SELECT name, value FROM settings").await?;
        let value = |wanted: &str| settings.iter().find(|(name, _)| name == wanted).map(|(_, value)| value.clone());
        Ok(Record { database_id: value("database_id"), claimed_by: value("move"), code_key: value("code_key") })
    }

    pub async fn schema(&mut self) -> Result<Schema, TransferError> {
        let query = format!(
            "SELECT name, attname::text, format_type(atttypid, atttypmod) FROM {}, pg_attribute
             WHERE attrelid = to_regclass(name) AND attnum > 0 AND NOT attisdropped ORDER BY attnum",
            copied_names()
        );
        let mut schema = Schema::new();
        for (table, column, kind) in self.rows::<(String, String, String)>(&query).await? {
            schema.entry(table).or_default().push((column, kind));
        }
        Ok(schema)
    }

    /// Returns the database's ID. If it has none yet, `random` is stored as its ID.
    pub async fn identify(&mut self, random: &str) -> Result<String, TransferError> {
        let identify = format!(
            "INSERT INTO settings (name, value) VALUES ('database_id', {})
             ON CONFLICT (name) DO UPDATE SET value = settings.value RETURNING value",
            literal(random)
        );
        Ok(self.value(&identify).await?.unwrap_or_default())
    }

    /// Claims the database if it has neither data nor running nodes, in a transaction that [`Self::commit`] ends.
    pub async fn begin_claim(&mut self, id: &str) -> Result<(), TransferError> {
        self.execute(BEGIN).await?;
        let record = self.record().await?;
        if record.claimed_by.as_deref() == Some(id) {
            return Ok(());
        }
        // The audit tables aren't locked, because the role may lack that privilege. Only a running node writes to them,
        // and `check_no_nodes` rules that out.
        let locked = COPIED.iter().map(|(name, _)| *name).filter(|name| !name.starts_with("audit"));
        let locked = locked.collect::<Vec<_>>().join(", ");
        self.execute(&format!("LOCK settings, lanes, {locked} IN EXCLUSIVE MODE")).await?;
        self.check_unused().await?;
        self.check_no_nodes().await?;
        for (name, _) in COPIED.iter().filter(|(_, rows)| *rows == Rows::Leftovers) {
            self.execute(&format!("DELETE FROM {name}")).await?;
        }
        self.set("move", id).await?;
        self.set("code_key", MOVING).await
    }

    /// Begins a transaction under the lock that excludes other runs of `stint move`. [`Self::commit`] ends it.
    pub async fn begin_step(&mut self) -> Result<(), TransferError> {
        self.execute(BEGIN).await?;
        if self.record().await?.is_finished() {
            return Err(self.refusal("has got all data meanwhile, from another run of `stint move`"));
        }
        Ok(())
    }

    pub async fn commit(&mut self) -> Result<(), TransferError> {
        self.execute("COMMIT").await
    }

    /// Copies a table, unless an earlier run has. In both cases, reads it back and compares it with the source.
    pub async fn copy(
        &mut self,
        source: &mut Source,
        table: &Table,
        progress: &dyn Fn(u64),
    ) -> Result<(), TransferError> {
        self.begin_step().await?;
        if self.has_rows(table.name).await? {
            progress(table.rows());
        } else {
            self.send(source, table, progress).await?;
        }
        let query = format!("COPY (SELECT {} {}) TO STDOUT", table.column_list(), own_rows(table.name));
        let mut lines = self.connection.copy_out_raw(&query).await.map_err(TransferError::Target)?;
        let mut found = Digest::default();
        // Postgres sends one message for each row.
        while let Some(line) = lines.try_next().await.map_err(TransferError::Target)? {
            found.add(&line);
        }
        drop(lines);
        if found != table.digest {
            return Err(TransferError::Differs { table: table.name, found: found.rows, expected: table.rows() });
        }
        self.execute(&format!("ANALYZE {}", table.name)).await?;
        self.commit().await
    }

    /// Copies the remembered retention of statistics. Whatever nodes have recorded in the empty database is replaced.
    pub async fn copy_retention(&mut self, source: &mut Source) -> Result<(), TransferError> {
        self.begin_step().await?;
        for name in retention::SETTINGS {
            match source.setting(name).await? {
                Some(days) => self.set(name, &days).await?,
                None => self.execute(&format!("DELETE FROM settings WHERE name = '{name}'")).await?,
            }
        }
        self.commit().await
    }

    async fn send(&mut self, source: &mut Source, table: &Table, progress: &dyn Fn(u64)) -> Result<(), TransferError> {
        let statement = format!("COPY {} ({}) FROM STDIN", table.name, table.column_list());
        let mut copy = self.connection.copy_in_raw(&statement).await.map_err(TransferError::Target)?;
        let (mut lines, mut chunk) = (source.lines(table), Vec::new());
        while lines.write_next(&mut chunk).await? {
            progress(1);
            if chunk.len() >= CHUNK {
                copy.send(chunk.as_slice()).await.map_err(TransferError::Target)?;
                chunk.clear();
            }
        }
        copy.send(chunk).await.map_err(TransferError::Target)?;
        copy.finish().await.map(drop).map_err(TransferError::Target)
    }

    /// Completes the move, so that nodes with this code key can use the database. `links` says which allocators issue
    /// link keys, and how far these keys are used.
    pub async fn finish(&mut self, fingerprint: &str, links: &LaneMark) -> Result<(), TransferError> {
        self.begin_step().await?;
        for (table, column, sequence) in self.sequences().await? {
            self.execute(&format!("SELECT setval({}, max({column})) FROM {table}", literal(&sequence))).await?;
        }
        self.execute(&format!(
            "INSERT INTO lanes (lane, source, mark) VALUES (0, {}, {})
             ON CONFLICT (lane) DO UPDATE SET source = excluded.source, mark = greatest(lanes.mark, excluded.mark)",
            literal(&links.source),
            links.mark
        ))
        .await?;
        self.set("code_key", fingerprint).await?;
        self.commit().await
    }

    /// The table, name and sequence of each identity column in the copied tables.
    async fn sequences(&mut self) -> Result<Vec<(String, String, String)>, TransferError> {
        self.rows(&format!(
            "SELECT name, quote_ident(attname), pg_get_serial_sequence(name, attname) FROM {}, pg_attribute
             WHERE attrelid = to_regclass(name) AND attidentity <> ''",
            copied_names()
        ))
        .await
    }

    async fn set(&mut self, name: &str, value: &str) -> Result<(), TransferError> {
        self.execute(&format!(
            "INSERT INTO settings (name, value) VALUES ('{name}', {})
             ON CONFLICT (name) DO UPDATE SET value = excluded.value",
            literal(value)
        ))
        .await
    }

    async fn has_table(&mut self, name: &str) -> Result<bool, TransferError> {
        Ok(self.value(&format!("SELECT to_regclass('{name}')::text")).await?.is_some())
    }

    async fn has_rows(&mut self, table: &str) -> Result<bool, TransferError> {
        Ok(self.value(&format!("SELECT '' {} LIMIT 1", own_rows(table))).await?.is_some())
    }

    /// The text in the first row, if there is one.
    async fn value(&mut self, query: &str) -> Result<Option<String>, TransferError> {
        Ok(self.rows::<(Option<String>,)>(query).await?.into_iter().next().and_then(|(value,)| value))
    }

    async fn rows<R: for<'r> FromRow<'r, PgRow>>(&mut self, query: &str) -> Result<Vec<R>, TransferError> {
        let rows = self.connection.fetch_all(sqlx::raw_sql(AssertSqlSafe(query))).await;
        rows.and_then(|rows| rows.iter().map(R::from_row).collect()).map_err(TransferError::Target)
    }

    async fn execute(&mut self, statements: &str) -> Result<(), TransferError> {
        self.rows::<()>(statements).await.map(drop)
    }

    fn refusal(&self, why: impl Into<String>) -> TransferError {
        TransferError::Refused { database: self.database.clone(), why: why.into() }
    }
}

/// The names of the copied tables, as an item for `FROM` with the column `name`.
fn copied_names() -> String {
    format!("unnest('{{{}}}'::text[]) AS name", COPIED.map(|(name, _)| name).join(","))
}

fn literal(text: &str) -> String {
    format!("E'{}'", text.replace('\\', "\\\\").replace('\'', "''"))
}
