//! Makes a new file survive a power cut. Syncing the file saves only its content, not its name.

use std::fs::File;
use std::path::Path;

/// Syncs the directory that holds the file at `path`, after following symbolic links.
///
/// Errors are ignored: some file systems can't sync a directory, and a user may be allowed to write to one but not to
/// open it.
pub fn sync_directory_of(path: &Path) {
    if let Ok(file) = path.canonicalize()
        && let Some(directory) = file.parent()
    {
        let _ = File::open(directory).and_then(|directory| directory.sync_all());
    }
}
