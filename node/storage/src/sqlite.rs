//! Embedded storage: one SQLite file in WAL mode with `synchronous=FULL`, so that every commit is on the disk.
//!
//! One connection writes, and a few read. Only one process can use the file. Several nodes share a Postgres instead.

mod clicks;
mod create;
mod fence;
mod links;
mod lists;
mod portable;
mod row;
mod search;
#[cfg(test)]
mod tests;

use std::ops::{Deref, DerefMut};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use sqlx::migrate::MigrateError;
use sqlx::sqlite::{SqliteConnectOptions, SqliteJournalMode, SqlitePool, SqlitePoolOptions, SqliteSynchronous};
use sqlx::{ConnectOptions, Connection, SqliteConnection};
use stint_model::ports::store_error::StoreError;
use tokio::sync::{Mutex, MutexGuard};

/// The maximum number of connections for reading. They are opened when they are needed.
pub const READERS: u32 = 8;
/// How long a read waits while another process, such as a backup, locks the file.
const BUSY_TIMEOUT: Duration = Duration::from_secs(5);
/// The writer's cache in KiB, and the number of WAL pages that triggers a checkpoint: 32 MiB each. A batch of imported
/// links changes thousands of pages all over the indexes. With SQLite's defaults of 2 and 4 MB, it would write many of
/// them several times.
const WRITER_PRAGMAS: [(&str, &str); 2] = [("cache_size", "-32768"), ("wal_autocheckpoint", "8192")];

/// Links and keys in one SQLite file.
#[derive(Clone, Debug)]
pub struct SqliteStore {
    /// The connection for writing. `None` after a failed write, until the next write reopens it.
    writer: Arc<Mutex<Option<SqliteConnection>>>,
    write_failed: Arc<AtomicBool>,
    write_options: SqliteConnectOptions,
    readers: SqlitePool,
    /// Connections for searches, each of which sets a deadline on its connection.
    searchers: SqlitePool,
}

/// The connection for writing, during one write. It is closed unless [`Writer::done`] is called, because its state is
/// unknown after an error or if the caller was cancelled.
struct Writer<'a> {
    connection: MutexGuard<'a, Option<SqliteConnection>>,
    write_failed: &'a AtomicBool,
    done: bool,
}

/// Why the file can't be used.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    #[error("the database {path} can't be opened")]
    Open {
        path: String,
        #[source]
        source: sqlx::Error,
    },
    #[error(
        "the database {path} was written by a newer version of Stint (schema {version}); use that version or newer"
    )]
    Newer { path: String, version: i64 },
    #[error("the schema of the database {path} can't be brought up to date")]
    Migrate {
        path: String,
        #[source]
        source: MigrateError,
    },
}

impl SqliteStore {
    /// This database as an implementation of each storage trait.
    pub fn stores(&self) -> crate::Stores {
        crate::Stores::of(self)
    }

    /// Opens the file, creates it if it doesn't exist, and migrates its schema.
    ///
    /// # Errors
    /// [`OpenError`], naming the file.
    pub async fn open(path: &Path) -> Result<Self, OpenError> {
        let shown = || path.display().to_string();
        let options = SqliteConnectOptions::new()
            .filename(path)
            .create_if_missing(true)
            .journal_mode(SqliteJournalMode::Wal)
            .synchronous(SqliteSynchronous::Full)
            .busy_timeout(BUSY_TIMEOUT)
            .disable_statement_logging();
        let writing =
            WRITER_PRAGMAS.iter().fold(options.clone(), |options, (name, value)| options.pragma(*name, *value));
        let mut writer = writing.connect().await.map_err(|source| OpenError::Open { path: shown(), source })?;
        super::migrations::sqlite().run(&mut writer).await.map_err(|source| match source {
            MigrateError::VersionMissing(version) => OpenError::Newer { path: shown(), version },
            source => OpenError::Migrate { path: shown(), source },
        })?;
        // Each statement that inserts many rows keeps a journal of the pages that it changes, by default in a temporary
        // file. This comes after the migrations, because they sort whole tables in the same place.
        let in_memory = sqlx::query("PRAGMA temp_store = MEMORY").execute(&mut writer).await;
        in_memory.map_err(|source| OpenError::Open { path: shown(), source })?;
        let reading = options.create_if_missing(false).read_only(true);
        // A connection to a file doesn't break, and a test would cost each read another round trip to SQLite's thread.
        let pooling = SqlitePoolOptions::new().max_connections(READERS).test_before_acquire(false);
        let pool = || pooling.clone().connect_lazy_with(reading.clone());
        let (readers, searchers) = (pool(), pool());
        let write_options = writing.create_if_missing(false).pragma("temp_store", "MEMORY");
        Ok(Self {
            writer: Arc::new(Mutex::new(Some(writer))),
            write_failed: Arc::default(),
            write_options,
            readers,
            searchers,
        })
    }

    /// Writes the write-ahead log back to the database, and closes the file.
    pub async fn close(&self) {
        self.readers.close().await;
        self.searchers.close().await;
        if let Some(writer) = self.writer.try_lock().ok().and_then(|mut writer| writer.take()) {
            drop(writer.close().await);
        }
    }

    /// The connection for writing. It is opened again if the last write failed.
    async fn writer(&self) -> Result<Writer<'_>, StoreError> {
        let mut connection = self.writer.lock().await;
        if connection.is_none() {
            let opened = self.write_options.connect().await.map_err(failed("open the database again"))?;
            *connection = Some(opened);
        }
        Ok(Writer { connection, write_failed: &self.write_failed, done: false })
    }

    /// Whether links can be read.
    pub async fn check_reading(&self) -> Result<(), StoreError> {
        let read = sqlx::query("SELECT 1 FROM settings LIMIT 1").fetch_optional(&self.readers).await;
        read.map(drop).map_err(failed("read from the database"))
    }

    /// Whether the last write succeeded. If it failed, tries another one, to notice when a full disk has space again.
    pub async fn check_writing(&self) -> Result<(), StoreError> {
        if !self.write_failed.load(Ordering::Acquire) {
            return Ok(());
        }
        let mut writer = self.writer().await?;
        sqlx::query(
            "INSERT INTO settings (name, value) VALUES ('write_probe', '1')
             ON CONFLICT (name) DO UPDATE SET value = value + 1",
        )
        .execute(&mut *writer)
        .await
        .map_err(failed("write to the database"))?;
        writer.done();
        Ok(())
    }
}

impl Writer<'_> {
    fn done(&mut self) {
        self.done = true;
    }
}

impl Deref for Writer<'_> {
    type Target = SqliteConnection;

    fn deref(&self) -> &SqliteConnection {
        self.connection.as_ref().expect("it was opened before the writer was made")
    }
}

impl DerefMut for Writer<'_> {
    fn deref_mut(&mut self) -> &mut SqliteConnection {
        self.connection.as_mut().expect("it was opened before the writer was made")
    }
}

impl Drop for Writer<'_> {
    fn drop(&mut self) {
        self.write_failed.store(!self.done, Ordering::Release);
        if !self.done {
            *self.connection = None;
        }
    }
}

/// Begins a transaction that holds the write lock from the start, so that what it reads stays true until it commits.
macro_rules! begin {
    ($connection:expr, $operation:literal) => {
        sqlx::Connection::begin_with(&mut *$connection, "BEGIN IMMEDIATE")
            .await
            .map_err($crate::sqlite::failed($operation))?
    };
}
use begin;

/// Converts a sqlx error to a [`StoreError`] that names the operation.
fn failed(operation: &'static str) -> impl Fn(sqlx::Error) -> StoreError {
    move |error| match error {
        sqlx::Error::ColumnDecode { .. } | sqlx::Error::Decode(_) | sqlx::Error::ColumnNotFound(_) => {
            StoreError::Corrupt { what: operation }
        }
        error => match result_code(&error) {
            // A missing table or another error in the statement, a damaged file, or a file that is no database.
            Some(1 | 11 | 26) => StoreError::Refused { operation, is_about_values: false, source: Arc::new(error) },
            // `SQLITE_INTERRUPT`: the statement ran past its deadline.
            Some(9) => StoreError::timed_out(operation, error),
            // A value is too large, violates a constraint, or has the wrong type.
            Some(18..=20) => StoreError::Refused { operation, is_about_values: true, source: Arc::new(error) },
            _ => StoreError::Unavailable { operation, source: Arc::new(error) },
        },
    }
}

/// SQLite's primary result code, which is the lowest byte of the extended one.
fn result_code(error: &sqlx::Error) -> Option<u32> {
    error.as_database_error()?.code()?.parse::<u32>().ok().map(|extended| extended & 0xff)
}
