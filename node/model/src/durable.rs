//! Writes files so that they appear complete or not at all, and survive a power cut.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use tempfile::{NamedTempFile, TempPath};

/// A file that has a temporary name until it is complete. If it is dropped before that, it is removed.
#[derive(Debug)]
pub struct PendingFile {
    temporary: NamedTempFile,
    target: PathBuf,
}

impl PendingFile {
    /// Begins the file `target` under the name `temporary`, in the same directory. The umask applies to `mode`.
    ///
    /// The name isn't random, so that each attempt removes what a killed process has left.
    ///
    /// # Errors
    /// If the file can't be created.
    pub fn create(target: &Path, temporary: &Path, mode: u32) -> io::Result<Self> {
        // An existing file would keep its permissions. If it can't be removed, the next step says why.
        let _ = fs::remove_file(temporary);
        let file = File::options().write(true).create_new(true).mode(mode).open(temporary)?;
        let temporary = NamedTempFile::from_parts(file, TempPath::try_from_path(temporary)?);
        Ok(Self { temporary, target: target.to_owned() })
    }

    /// The open file.
    pub fn file(&self) -> &File {
        self.temporary.as_file()
    }

    /// Gives the file its final name, in place of any other file.
    ///
    /// # Errors
    /// If the file can't be synced or renamed.
    pub fn replace(self) -> io::Result<()> {
        self.file().sync_all()?;
        self.temporary.persist(&self.target)?;
        sync_directory_of(&self.target)
    }

    /// Like [`Self::replace`], but keeps an existing file.
    ///
    /// # Errors
    /// Also if the final name is taken.
    pub fn publish(self) -> io::Result<()> {
        self.file().sync_all()?;
        self.temporary.persist_noclobber(&self.target)?;
        sync_directory_of(&self.target)
    }
}

/// Syncs the directory that holds the file at `path`, after following symbolic links. Syncing the file saves only its
/// content, not its name.
///
/// # Errors
/// If the disk fails. It is no error if the file system can't sync a directory, or if the user may write to the
/// directory but not open it.
pub fn sync_directory_of(path: &Path) -> io::Result<()> {
    let mut directory = path.canonicalize()?;
    directory.pop();
    let synced = File::open(directory).and_then(|directory| directory.sync_all());
    match synced.as_ref().map_err(io::Error::kind) {
        Err(ErrorKind::PermissionDenied | ErrorKind::InvalidInput | ErrorKind::Unsupported) => Ok(()),
        _ => synced,
    }
}
