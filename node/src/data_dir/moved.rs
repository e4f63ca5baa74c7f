//! The data directory as `stint move` uses it, and the mark that keeps every release of `stint dev` out afterwards.
//!
//! The mark is a number in `FORMAT` that no release can read. `MOVED` says where the data went, and means nothing
//! without that number. No other file is changed.

use std::fs::{self, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use stint_model::durable::PendingFile;
use stint_model::ports::file_lock::FileLock;

use super::{DataDir, DataDirError, failed, has_format};

/// The format of a directory that was moved. It is far above all real formats.
pub(super) const MOVED_FORMAT: u32 = 1_000_000;

/// Where a directory is moved to.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) struct Destination {
    /// The random identity of this move.
    pub(crate) id: String,
    /// The database as `host:port/name`, only for messages, because the database may get another address later.
    pub(crate) database: String,
    /// The random ID that the move stored in the database, to recognize it under any address.
    pub(crate) database_id: String,
    /// The identity of the allocators, if there are any.
    pub(crate) allocators: Option<String>,
}

/// A locked data directory, which an earlier run may already have marked as moved.
#[derive(Debug)]
pub(crate) struct MovingDir {
    pub(crate) dir: DataDir,
    /// The content of the file `MOVED`. `None` if the directory isn't marked as moved.
    pub(crate) destination: Option<Destination>,
}

impl MovingDir {
    /// Locks an existing directory of `stint dev`.
    pub(crate) fn open(path: &Path) -> Result<Self, DataDirError> {
        for name in ["FORMAT", "stint.db"] {
            if !path.join(name).try_exists().map_err(failed("read", path))? {
                return Err(DataDirError::NothingToMove { path: path.to_owned(), missing: name });
            }
        }
        let lock_file = path.join("LOCK");
        let lock = FileLock::try_acquire(&lock_file).map_err(failed("lock", &lock_file))?;
        let lock = lock.ok_or_else(|| DataDirError::InUse { path: path.to_owned() })?;
        let destination = match has_format(path) {
            Err(DataDirError::Moved { .. }) => Some(read_destination(path)?),
            other => other.map(|_| None)?,
        };
        Ok(Self { dir: DataDir { path: path.to_owned(), _lock: lock }, destination })
    }

    pub(crate) fn path(&self) -> &Path {
        &self.dir.path
    }

    /// The text of `code.key` or `admin.key`. There is no file if the key was a setting.
    pub(crate) fn secret(&self, name: &str) -> Result<Option<String>, DataDirError> {
        let file = self.path().join(name);
        match fs::read_to_string(&file) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            text => Ok(Some(text.map_err(failed("read", &file))?.trim().to_owned())),
        }
    }

    /// Marks the directory as moved. After a crash, it has either the whole mark or none.
    pub(crate) fn mark(&self, destination: &Destination) -> Result<(), DataDirError> {
        let text = serde_json::to_string_pretty(destination).expect("it contains only text");
        replace(self.path(), "MOVED", &text)?;
        replace(self.path(), "FORMAT", &MOVED_FORMAT.to_string())
    }
}

/// The error for a start on a data directory that was moved to a fleet.
pub(super) fn refusal(path: &Path) -> DataDirError {
    let database = read_destination(path).map_or_else(|_| "of a fleet".to_owned(), |moved| moved.database);
    DataDirError::Moved { path: path.to_owned(), database }
}

fn read_destination(path: &Path) -> Result<Destination, DataDirError> {
    let file = path.join("MOVED");
    let read = || Ok(serde_json::from_slice(&fs::read(&file)?)?);
    read().map_err(failed("read", &file))
}

fn replace(dir: &Path, name: &str, text: &str) -> Result<(), DataDirError> {
    let path: PathBuf = dir.join(name);
    let write = || {
        let pending = PendingFile::create(&path, &path.with_extension("new"), 0o600)?;
        // If root moves the directory, its owner must still be able to read why it can't be used.
        pending.file().set_permissions(Permissions::from_mode(0o644))?;
        writeln!(pending.file(), "{text}")?;
        pending.replace()
    };
    write().map_err(failed("write", &path))
}
