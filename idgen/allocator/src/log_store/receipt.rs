//! The receipt is a small file beside the log that holds the number of the log's last commit. At a start, the two
//! numbers are compared, to find out whether the log has lost a commit that was acknowledged.
//!
//! redb can't tell this by itself. If its last commit is damaged, it assumes that a crash has interrupted the commit,
//! and silently opens the one before it. The member would then have forgotten a grant or a vote. redb's two-phase
//! commit doesn't close this gap, because one bit without a checksum then selects the commit.
//!
//! Guarantees: the number is written after its commit is on disk, and before the commit is acknowledged. So a crash can
//! leave the receipt behind the log, but never ahead of it. A log with fewer commits than its receipt has lost
//! something.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;

const FILE: &str = "raft.receipt";

/// The open receipt file. It holds the number of commits, followed by its bitwise inverse as a checksum.
#[derive(Debug)]
pub(super) struct Receipt(File);

impl Receipt {
    /// The minimum number of commits that the log in `dir` must have. 0 if the receipt is missing, or torn by a crash.
    pub(super) fn read(dir: &Path) -> io::Result<u64> {
        let bytes = match fs::read(dir.join(FILE)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(0),
            read => read?,
        };
        Ok(match *bytes.as_chunks().0 {
            [number, inverse, ..] if number == inverse.map(|byte| !byte) => u64::from_be_bytes(number),
            _ => 0,
        })
    }

    /// Opens or creates the file, for a log that has this many commits.
    pub(super) fn open(dir: &Path, commits: u64) -> io::Result<Self> {
        let receipt = Self(File::options().write(true).create(true).truncate(false).mode(0o600).open(dir.join(FILE))?);
        receipt.write(commits)?;
        File::open(dir)?.sync_all()?;
        Ok(receipt)
    }

    /// Writes the number of commits, and syncs the file.
    pub(super) fn write(&self, commits: u64) -> io::Result<()> {
        self.0.write_all_at([commits.to_be_bytes(), (!commits).to_be_bytes()].as_flattened(), 0)?;
        self.0.sync_data()
    }
}
