//! Distinguishes a data directory from a copy of it, such as a restored backup.
//!
//! The directory has a marker file, `original`, that contains the file's own creation time. Programs that copy files
//! can't set that time, so in a copy the two times differ.
//!
//! A restore in place overwrites the marker file, and so keeps its creation time. To detect that too, the file is
//! created again at each start and stop, and after writes. The backup then brings back the time of an earlier file.
//!
//! A snapshot of a whole volume or machine keeps all creation times, so it can't be distinguished from the original
//! here. `group::rollback` detects some of those cases.

use std::fs::{self, File, Metadata, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::time::{Duration, UNIX_EPOCH};

const FILE: &str = "original";
const UNFINISHED: &str = "original.new";

/// Whether `dir` is a copy. It counts as one if the file is missing: older versions of Stint didn't create it.
pub(super) fn is_copy(dir: &Path) -> io::Result<bool> {
    let path = dir.join(FILE);
    match fs::read(&path) {
        Ok(text) => Ok(text != creation_time(&fs::metadata(&path)?).as_bytes()),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(true),
        Err(error) => Err(error),
    }
}

/// Removes the marker file, so that `dir` is treated like a restored backup.
pub(super) fn mark_as_copy(dir: &Path) -> io::Result<()> {
    match fs::remove_file(dir.join(FILE)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed.and_then(|()| File::open(dir)?.sync_all()),
    }
}

/// Recreates the marker file if `dir` is the original. This is atomic: a crash leaves the old file or the new file.
pub(super) fn renew(dir: &Path) -> io::Result<()> {
    // A backup may have been restored in place since the last renewal. A new marker would hide that.
    if is_copy(dir)? {
        return Ok(());
    }
    let has_creation_time = fs::metadata(dir.join(FILE))?.created().is_ok();
    if has_creation_time { mark_as_original(dir) } else { Ok(()) }
}

/// Writes a new marker file, so that `dir` counts as the original data and not as a restored backup.
pub(super) fn mark_as_original(dir: &Path) -> io::Result<()> {
    let unfinished = dir.join(UNFINISHED);
    match fs::remove_file(&unfinished) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&unfinished)?;
    if file.metadata()?.created().is_err() {
        tracing::warn!(
            directory = %dir.display(),
            "this file system doesn't record when files are created: after you restore a backup, start with --repair-ids"
        );
    }
    file.write_all(creation_time(&file.metadata()?).as_bytes())?;
    // Advance the modification time by at least a second: rsync doesn't restore a file that has the same size and was
    // modified in the same second.
    if let Ok(previous) = fs::metadata(dir.join(FILE)).and_then(|previous| previous.modified()) {
        file.set_modified(file.metadata()?.modified()?.max(previous + Duration::from_secs(1)))?;
    }
    file.sync_all()?;
    fs::rename(&unfinished, dir.join(FILE))?;
    // The rename is durable only after an fsync of the directory. Without the marker file, the next start would assume
    // a restored backup, and skip many IDs.
    File::open(dir)?.sync_all()
}

/// When a file was created. Some file systems don't record this, so copies can't be detected on them.
fn creation_time(file: &Metadata) -> String {
    let since_epoch = file.created().ok().and_then(|created| created.duration_since(UNIX_EPOCH).ok());
    since_epoch.map_or_else(|| "unknown\n".to_owned(), |since| format!("created {}\n", since.as_nanos()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copied_directory_is_detected_and_a_moved_one_is_no_copy() {
        let home = tempfile::tempdir().unwrap();
        let [dir, backup, moved] = ["data", "backup", "moved"].map(|name| home.path().join(name));
        fs::create_dir(&dir).unwrap();
        assert!(is_copy(&dir).unwrap(), "a directory without the file counts as a copy");
        mark_as_original(&dir).unwrap();
        assert!(!is_copy(&dir).unwrap());
        let copy = |options: &str, from: &Path, to: &Path| {
            let copied = std::process::Command::new("cp").arg(options).args([from, to]).status().unwrap();
            assert!(copied.success());
        };
        copy("-a", &dir, &backup);
        assert!(is_copy(&backup).unwrap() && !is_copy(&dir).unwrap());
        fs::rename(&dir, &moved).unwrap();
        assert!(!is_copy(&moved).unwrap());
        // Once the file is renewed, an older backup is detected even if it overwrites the directory.
        renew(&moved).unwrap();
        assert!(!is_copy(&moved).unwrap());
        let second = |dir: &Path| std::os::unix::fs::MetadataExt::mtime(&fs::metadata(dir.join(FILE)).unwrap());
        assert_ne!(second(&moved), second(&backup));
        copy("-aT", &backup, &moved);
        renew(&moved).unwrap();
        assert!(is_copy(&moved).unwrap());
        mark_as_original(&moved).unwrap();
        assert!(!is_copy(&moved).unwrap());
    }
}
