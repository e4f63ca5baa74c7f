//! Follows files that belong together, such as a certificate and its key.
//!
//! The files are read by their paths every second, so it doesn't matter whether they are overwritten, renamed, or
//! swapped through a symbolic link as in Kubernetes.

use std::io;
use std::os::unix::fs::FileTypeExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use tokio::fs;
use tokio::io::AsyncReadExt as _;

const READ_EVERY: Duration = Duration::from_secs(1);

pub struct WatchedFiles {
    paths: Vec<PathBuf>,
    max_bytes: u64,
    /// What the last read gave, or `None` for a file that couldn't be read.
    last: Vec<Option<Vec<u8>>>,
    is_reported: bool,
}

/// Contents that two reads in a row have given, so nobody is in the middle of writing them.
pub struct Settled {
    /// In the order of the paths.
    pub contents: Vec<io::Result<Vec<u8>>>,
    /// True the first time, and after a change.
    pub is_new: bool,
}

impl WatchedFiles {
    /// Watches the first `max_bytes` of each file.
    pub const fn new(paths: Vec<PathBuf>, max_bytes: u64) -> Self {
        Self { paths, max_bytes, last: Vec::new(), is_reported: false }
    }

    /// Waits for a second, and reads the files. Returns `None` if they have just changed, or one is a pipe.
    pub async fn read(&mut self) -> Option<Settled> {
        tokio::time::sleep(READ_EVERY).await;
        let mut contents = Vec::new();
        for path in &self.paths {
            // A pipe can be read only once. Opening it again could wait for a writer, and keep the process from stopping.
            if fs::metadata(path).await.is_ok_and(|found| found.file_type().is_fifo()) {
                return None;
            }
            contents.push(read(path, self.max_bytes).await);
        }
        if contents.iter().map(|content| content.as_ref().ok()).eq(self.last.iter().map(Option::as_ref)) {
            let is_new = !std::mem::replace(&mut self.is_reported, true);
            return Some(Settled { contents, is_new });
        }
        self.last = contents.into_iter().map(Result::ok).collect();
        self.is_reported = false;
        None
    }
}

async fn read(path: &Path, max_bytes: u64) -> io::Result<Vec<u8>> {
    let mut content = Vec::new();
    fs::File::open(path).await?.take(max_bytes).read_to_end(&mut content).await?;
    Ok(content)
}
