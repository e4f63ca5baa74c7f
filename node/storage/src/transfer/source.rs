//! Reads the tables from a throwaway copy of `stint.db`, a few rows at a time.

use std::path::Path;

use futures_util::TryStreamExt as _;
use futures_util::stream::BoxStream;
use serde_json::json;
use sqlx::sqlite::{SqliteConnectOptions, SqliteJournalMode, SqliteRow, SqliteSynchronous};
use sqlx::{AssertSqlSafe, ConnectOptions as _, SqliteConnection};
use stint_model::access::OwnerId;
use stint_model::links::statistics::retention;
use stint_model::links::target_url::UrlHash;

use super::text::Written;
use super::{COPIED, SETTINGS, Schema, Table, TransferError, is_known_table, own_rows};
use crate::new_links::target_hash;

/// How many rows of `targets` are converted at once.
const TARGETS_AT_ONCE: u32 = 5_000;

/// A throwaway copy of `stint.db` with the current schema. [`Source::read`] rewrites its table `targets`.
#[derive(Debug)]
pub struct Source(SqliteConnection);

/// The rows of a table, as lines for `COPY`.
pub struct Lines<'a> {
    rows: BoxStream<'a, sqlx::Result<SqliteRow>>,
    table: &'a Table,
    /// For each column, the number of rows in which NUL characters or invalid UTF-8 were replaced.
    repaired: Vec<u64>,
}

impl Source {
    pub async fn open(copy: &Path) -> Result<Self, TransferError> {
        let options = SqliteConnectOptions::new()
            .filename(copy)
            .journal_mode(SqliteJournalMode::Off)
            .synchronous(SqliteSynchronous::Off)
            .pragma("cache_size", "-32000")
            .disable_statement_logging();
        options.connect().await.map(Self).map_err(TransferError::Source)
    }

    /// Reads all tables once. So everything that can't be moved is found before the move begins.
    pub async fn read(&mut self, schema: &Schema, progress: &dyn Fn(u64)) -> Result<Vec<Table>, TransferError> {
        let tables = self.texts("SELECT name FROM sqlite_schema WHERE type = 'table'".to_owned()).await?;
        if let Some(name) = tables.iter().find(|name| !is_known_table(name)) {
            return Err(TransferError::Unknown(format!("the table {name}")));
        }
        let settings = self.texts("SELECT name FROM settings".to_owned()).await?;
        let is_known = |name: &str| SETTINGS.contains(&name) || retention::SETTINGS.contains(&name);
        if let Some(name) = settings.iter().find(|name| !is_known(name)) {
            return Err(TransferError::Unknown(format!("the row {name} of the table settings")));
        }
        self.convert_targets().await?;
        let (mut tables, mut line) = (Vec::new(), Vec::new());
        for (name, _) in COPIED {
            let columns = self.columns(name).await?;
            let mut table = Table::plan(name, &columns, schema)?;
            let (mut digest, mut lines) = (table.digest, self.lines(&table));
            while lines.write_next(&mut line).await? {
                digest.add(&line);
                line.clear();
                progress(1);
            }
            let repaired = table.columns.iter().zip(lines.into_repaired()).filter(|(_, rows)| *rows > 0);
            table.repaired = repaired.map(|((column, _), rows)| (column.clone(), rows)).collect();
            table.digest = digest;
            tables.push(table);
        }
        Ok(tables)
    }

    pub(crate) async fn setting(&mut self, name: &'static str) -> Result<Option<String>, TransferError> {
        Ok(self.texts(format!("SELECT value FROM settings WHERE name = '{name}'")).await?.pop())
    }

    pub fn lines<'a>(&'a mut self, table: &'a Table) -> Lines<'a> {
        let values = table.columns.iter().map(|(column, _)| match (table.name, column.as_str()) {
            // In Postgres, a link that was never changed has no version.
            ("links", "version") => "nullif(version, 1)".to_owned(),
            _ => format!("\"{column}\""),
        });
        let query = format!("SELECT {} {}", values.collect::<Vec<_>>().join(", "), own_rows(table.name));
        let rows = sqlx::query(AssertSqlSafe(query)).fetch(&mut self.0);
        Lines { rows, table, repaired: vec![0; table.columns.len()] }
    }

    /// Gives `targets` the columns that it has in Postgres. If two rows get the same hash, only the first is kept, as
    /// if the links had been created there: the other link works, but isn't reused.
    async fn convert_targets(&mut self) -> Result<(), TransferError> {
        if self.columns("targets").await? != ["owner_id", "url_hash", "key"] {
            return Err(TransferError::Unknown("the columns of the table targets".to_owned()));
        }
        self.execute("CREATE TABLE converted (hash INTEGER PRIMARY KEY, key INTEGER NOT NULL)").await?;
        let mut after = (i64::MIN, Vec::new());
        loop {
            let next = "SELECT owner_id, url_hash, key FROM targets WHERE (owner_id, url_hash) > (?, ?)
                        ORDER BY owner_id, url_hash LIMIT ?";
            let next = sqlx::query_as(next).bind(after.0).bind(after.1).bind(TARGETS_AT_ONCE);
            let mut rows: Vec<(i64, Vec<u8>, i64)> =
                next.fetch_all(&mut self.0).await.map_err(TransferError::Source)?;
            let convert = |(owner, hash, key): &(i64, Vec<u8>, i64)| {
                Some((target_hash(OwnerId(*owner), UrlHash(hash.as_slice().try_into().ok()?)), *key))
            };
            let converted = rows.iter().map(convert).collect::<Option<Vec<_>>>();
            let converted =
                converted.ok_or_else(|| TransferError::Damaged { table: "targets", column: "url_hash".to_owned() })?;
            let Some((owner, hash, _)) = rows.pop() else { break };
            after = (owner, hash);
            let insert =
                sqlx::query("INSERT OR IGNORE INTO converted SELECT value ->> 0, value ->> 1 FROM json_each(?)");
            insert.bind(json!(converted).to_string()).execute(&mut self.0).await.map_err(TransferError::Source)?;
        }
        self.execute("DROP TABLE targets; ALTER TABLE converted RENAME TO targets").await
    }

    async fn columns(&mut self, table: &str) -> Result<Vec<String>, TransferError> {
        self.texts(format!("SELECT name FROM pragma_table_info('{table}') ORDER BY cid")).await
    }

    async fn texts(&mut self, query: String) -> Result<Vec<String>, TransferError> {
        sqlx::query_scalar(AssertSqlSafe(query)).fetch_all(&mut self.0).await.map_err(TransferError::Source)
    }

    async fn execute(&mut self, statements: &'static str) -> Result<(), TransferError> {
        sqlx::raw_sql(statements).execute(&mut self.0).await.map(drop).map_err(TransferError::Source)
    }
}

impl Lines<'_> {
    /// Appends the next line. Returns false if there is none.
    pub(crate) async fn write_next(&mut self, out: &mut Vec<u8>) -> Result<bool, TransferError> {
        let Some(row) = self.rows.try_next().await.map_err(TransferError::Source)? else { return Ok(false) };
        for (index, (column, kind)) in self.table.columns.iter().enumerate() {
            let damaged = || TransferError::Damaged { table: self.table.name, column: column.clone() };
            let written = kind.write(&row, index, out).ok_or_else(damaged)?;
            self.repaired[index] += u64::from(written == Written::Repaired);
            out.push(if index + 1 == self.table.columns.len() { b'\n' } else { b'\t' });
        }
        Ok(true)
    }

    fn into_repaired(self) -> Vec<u64> {
        self.repaired
    }
}
