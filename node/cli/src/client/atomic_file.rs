//! Writes a file so that it appears complete or not at all.

use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use stint_model::durable::sync_directory_of;

/// A temporary file next to the final one. If it is dropped without [`AtomicFile::commit`], it is removed. If the path
/// already exists and isn't a regular file (`/dev/null`, a pipe), it is written to directly.
#[derive(Debug)]
pub(super) struct AtomicFile {
    pub(super) writer: BufWriter<File>,
    /// The paths of the temporary and the final file.
    paths: Option<(PathBuf, PathBuf)>,
}

impl AtomicFile {
    pub(super) fn create(path: &Path) -> io::Result<Self> {
        Self::create_with_mode(path, 0o666)
    }

    /// Creates a file that only its owner can read, for secrets.
    pub(super) fn create_private(path: &Path) -> io::Result<Self> {
        Self::create_with_mode(path, 0o600)
    }

    fn create_with_mode(path: &Path, mode: u32) -> io::Result<Self> {
        if fs::metadata(path).is_ok_and(|metadata| !metadata.is_file()) {
            let file = File::options().write(true).open(path)?;
            return Ok(Self { writer: BufWriter::new(file), paths: None });
        }
        // If the path is a symbolic link, replace the file that it points to, even if that is missing.
        let target = path
            .canonicalize()
            .or_else(|_| fs::read_link(path).map(|to| path.with_file_name(to)))
            .unwrap_or_else(|_| path.to_owned());
        let mut temporary = target.clone().into_os_string();
        temporary.push(".tmp");
        let temporary = PathBuf::from(temporary);
        // Remove a temporary file left by a killed command, because it would keep its old permissions.
        let _ = fs::remove_file(&temporary);
        let file = File::options().write(true).create_new(true).mode(mode).open(&temporary)?;
        Ok(Self { writer: BufWriter::new(file), paths: Some((temporary, target)) })
    }

    /// Writes the data to disk, and then moves the file to its final path.
    pub(super) fn commit(mut self) -> io::Result<()> {
        self.writer.flush()?;
        if let Some((temporary, target)) = &self.paths {
            self.writer.get_ref().sync_all()?;
            fs::rename(temporary, target)?;
            sync_directory_of(target);
            self.paths = None;
        }
        Ok(())
    }
}

impl Drop for AtomicFile {
    fn drop(&mut self) {
        if let Some((temporary, _)) = &self.paths {
            let _ = fs::remove_file(temporary);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn without_a_commit_the_old_file_is_unchanged() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("out");
        fs::write(&path, "old").unwrap();
        let mut file = AtomicFile::create(&path).unwrap();
        file.writer.write_all(b"half").unwrap();
        drop(file);
        assert_eq!(fs::read_to_string(&path).unwrap(), "old");
        let mut file = AtomicFile::create(&path).unwrap();
        file.writer.write_all(b"new").unwrap();
        file.commit().unwrap();
        assert_eq!(fs::read_to_string(&path).unwrap(), "new");
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
    }

    #[test]
    fn a_device_is_written_to_and_not_replaced() {
        let mut file = AtomicFile::create(Path::new("/dev/null")).unwrap();
        file.writer.write_all(b"x").unwrap();
        file.commit().unwrap();
        assert!(!fs::metadata("/dev/null").unwrap().is_file());
    }
}
