//! The data directory of `stint dev`: its format, its secrets, and the paths of the other files.
//!
//! Only one process at a time can use the directory. It locks `LOCK` before the first write, and until it ends. An
//! existing secret is never replaced.
//!
//! ```text
//! LOCK       empty; locked by the process that uses the directory
//! FORMAT     the format of the directory, a number
//! code.key   the code key, 32 hex digits; without it, no generated code works
//! admin.key  the bootstrap API key
//! stint.db   links (SQLite, with its -wal and -shm files)
//! raft/      the allocator's log and snapshots
//! CLEANED    when expired data was last deleted, to recognize a wrong clock
//! MOVED      where `stint move` has taken the data
//! ```

mod moved;

use std::fs::{self, DirBuilder};
use std::io::{self, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use stint_idgen::CodeKey;
use stint_model::access::ApiKey;
use stint_model::durable::PendingFile;
use stint_model::ports::entropy::{Entropy, random_128};
use stint_model::ports::file_lock::FileLock;

pub(crate) use self::moved::{Destination, MovingDir};

/// The format that this version writes, and the newest one that it can read.
const FORMAT: u32 = 1;
/// The minimum length of an admin key, in characters.
const MIN_ADMIN_KEY: usize = 16;
/// What an unused directory can contain: the root of a new volume, and the files of a first start that was killed.
const ALLOWED_IF_UNUSED: [&str; 3] = ["lost+found", "LOCK", "FORMAT.new"];
/// Incomplete files, which remain if the process is killed while it writes them.
const UNFINISHED: [&str; 3] = ["FORMAT.new", "code.new", "admin.new"];

/// A data directory that this version can read. It stays locked until this value is dropped.
#[derive(Debug)]
pub struct DataDir {
    path: PathBuf,
    _lock: FileLock,
}

/// The code key or the admin key.
pub struct SecretKey {
    pub text: String,
    /// Whether this start generated the key.
    pub new: bool,
}

/// Why a directory can't be used.
#[derive(Debug, thiserror::Error)]
pub enum DataDirError {
    #[error("can't {action} {path}")]
    Io {
        /// The operation, such as `read`.
        action: &'static str,
        path: PathBuf,
        #[source]
        source: io::Error,
    },
    #[error(
        "the data directory {path} was written by a newer version of Stint (format {found}, this one reads {FORMAT}); \
             use that version or newer"
    )]
    Newer { path: PathBuf, found: u32 },
    #[error(
        "the data directory {path} was moved to the database {database}, and would issue the same IDs as that fleet; \
         use `stint serve`, or run `stint move` again if it was interrupted (see docs/running/move-to-fleet.md)"
    )]
    Moved {
        path: PathBuf,
        /// The database, as `host:port/name`.
        database: String,
    },
    #[error("{path} is not a data directory of `stint dev`, because it has no {missing}; name one with --data-dir")]
    NothingToMove { path: PathBuf, missing: &'static str },
    #[error("{path} is not a data directory of Stint, and not empty; choose another with --data-dir")]
    Foreign { path: PathBuf },
    #[error("{path} doesn't contain a format number; restore it from a backup")]
    Unreadable { path: PathBuf },
    #[error("the data directory {path} is in use by another process: stop that one first")]
    InUse { path: PathBuf },
    /// A file doesn't contain a valid key. The error doesn't show what it contains.
    #[error("{path} doesn't contain {expected}; restore it from a backup")]
    BadSecret {
        path: PathBuf,
        /// What the file should contain.
        expected: &'static str,
    },
    #[error(
        "code.key is missing from {path}; restore it from a backup: every code in stint.db depends on it \
         (or set codes.key to the key that was used first)"
    )]
    LostCodeKey { path: PathBuf },
}

impl DataDir {
    /// Opens and locks the directory. If it doesn't exist, creates it, with access for its owner only.
    pub fn open(path: &Path) -> Result<Self, DataDirError> {
        DirBuilder::new().recursive(true).mode(0o700).create(path).map_err(failed("create", path))?;
        // Check this before locking too, because the lock creates a file, and the directory may not be Stint's.
        has_format(path)?;
        let lock_file = path.join("LOCK");
        let lock = FileLock::try_acquire(&lock_file).map_err(failed("lock", &lock_file))?;
        let lock = lock.ok_or_else(|| DataDirError::InUse { path: path.to_owned() })?;
        let is_ours = has_format(path)?;
        remove_unfinished(path)?;
        if !is_ours {
            write_new(&path.join("FORMAT"), &FORMAT.to_string())?;
        }
        Ok(Self { path: path.to_owned(), _lock: lock })
    }

    /// The SQLite file.
    pub fn database(&self) -> PathBuf {
        self.path.join("stint.db")
    }

    /// The allocator's directory.
    pub fn raft(&self) -> PathBuf {
        self.path.join("raft")
    }

    /// The file in which an allocator records administrative commands.
    pub fn audit_log(&self) -> PathBuf {
        self.path.join("audit.log")
    }

    /// The file with the time of the last clean-up.
    pub fn last_cleanup(&self) -> PathBuf {
        self.path.join("CLEANED")
    }

    /// The bootstrap API key's file.
    pub fn admin_key_file(&self) -> PathBuf {
        self.path.join("admin.key")
    }

    /// The code key. It is created at the first start.
    ///
    /// # Errors
    /// [`DataDirError::LostCodeKey`] if the key is missing but the database exists, [`DataDirError::BadSecret`],
    /// [`DataDirError::Io`].
    pub fn code_key(&self, entropy: &dyn Entropy) -> Result<SecretKey, DataDirError> {
        let file = self.path.join("code.key");
        let exists = |path: &Path| path.try_exists().map_err(failed("read", path));
        if !exists(&file)? && exists(&self.database())? {
            return Err(DataDirError::LostCodeKey { path: self.path.clone() });
        }
        let key = read_or_create(&file, || CodeKey::from_bytes(random_128(entropy)).expose_hex())?;
        let is_key = key.text.len() == 32 && key.text.bytes().all(|byte| byte.is_ascii_hexdigit());
        key.checked(is_key, &file, "a code key (32 hexadecimal digits)")
    }

    /// The bootstrap API key. It is created at the first start.
    ///
    /// # Errors
    /// [`DataDirError::BadSecret`], [`DataDirError::Io`].
    pub fn admin_key(&self, entropy: &dyn Entropy) -> Result<SecretKey, DataDirError> {
        let file = self.admin_key_file();
        let key = read_or_create(&file, || ApiKey::from_random(random_128(entropy)).expose().to_owned())?;
        let is_key = key.text.len() >= MIN_ADMIN_KEY && key.text.bytes().all(|byte| byte.is_ascii_graphic());
        key.checked(is_key, &file, "an API key (at least 16 printable characters without spaces)")
    }
}

impl SecretKey {
    fn checked(self, is_valid: bool, path: &Path, expected: &'static str) -> Result<Self, DataDirError> {
        if is_valid { Ok(self) } else { Err(DataDirError::BadSecret { path: path.to_owned(), expected }) }
    }
}

/// Whether Stint has used the directory before. Fails if it contains other files, or if a newer version wrote it.
fn has_format(path: &Path) -> Result<bool, DataDirError> {
    let format = path.join("FORMAT");
    match fs::read_to_string(&format) {
        Ok(text) => check_format(path, &format, &text).map(|()| true),
        Err(error) if error.kind() == io::ErrorKind::NotFound => check_empty(path).map(|()| false),
        Err(error) => Err(failed("read", &format)(error)),
    }
}

fn check_empty(path: &Path) -> Result<(), DataDirError> {
    for entry in fs::read_dir(path).map_err(failed("read", path))? {
        let name = entry.map_err(failed("read", path))?.file_name();
        if !ALLOWED_IF_UNUSED.iter().any(|ours| name == *ours) {
            // Another process may have just begun to use the directory, and created `FORMAT` in the meantime.
            let is_ours = path.join("FORMAT").try_exists().map_err(failed("read", path))?;
            return if is_ours { Ok(()) } else { Err(DataDirError::Foreign { path: path.to_owned() }) };
        }
    }
    Ok(())
}

fn remove_unfinished(path: &Path) -> Result<(), DataDirError> {
    for name in UNFINISHED {
        let file = path.join(name);
        match fs::remove_file(&file) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(failed("remove", &file)(error)),
            _ => {}
        }
    }
    Ok(())
}

fn check_format(path: &Path, file: &Path, text: &str) -> Result<(), DataDirError> {
    match text.trim().parse() {
        Ok(moved::MOVED_FORMAT) => Err(moved::refusal(path)),
        Ok(found) if found > FORMAT => Err(DataDirError::Newer { path: path.to_owned(), found }),
        Ok(_) => Ok(()),
        Err(_) => Err(DataDirError::Unreadable { path: file.to_owned() }),
    }
}

fn read_or_create(path: &Path, create: impl FnOnce() -> String) -> Result<SecretKey, DataDirError> {
    match fs::read_to_string(path) {
        Ok(text) => Ok(SecretKey { text: text.trim().to_owned(), new: false }),
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            let text = create();
            write_new(path, &text)?;
            Ok(SecretKey { text, new: true })
        }
        Err(error) => Err(failed("read", path)(error)),
    }
}

/// Writes a new file that only its owner can read. It appears only once it is complete, and never replaces another.
fn write_new(path: &Path, text: &str) -> Result<(), DataDirError> {
    let write = || {
        let pending = PendingFile::create(path, &path.with_extension("new"), 0o600)?;
        writeln!(pending.file(), "{text}")?;
        pending.publish()
    };
    write().map_err(failed("write", path))
}

fn failed(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> DataDirError {
    let path = path.to_owned();
    move |source| DataDirError::Io { action, path, source }
}

#[cfg(test)]
mod tests;
