//! Writes a file so that it appears complete or not at all.

use std::fs::{self, File, Metadata, Permissions};
use std::io::{self, BufWriter, Write};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, fchown};
use std::path::{Path, PathBuf};

use stint_model::durable::PendingFile;

const USUAL_MODE: u32 = 0o666;
const PRIVATE_MODE: u32 = 0o600;

/// A temporary file next to the final one. If it is dropped without [`AtomicFile::commit`], it is removed. If the path
/// already exists and isn't a regular file (`/dev/null`, a pipe), or if the shell has opened it (`/dev/stdout`), it is
/// written to directly.
#[derive(Debug)]
pub(super) struct AtomicFile {
    pub(super) writer: BufWriter<File>,
    /// `None` if the path is written to directly.
    pending: Option<PendingFile>,
}

impl AtomicFile {
    /// Creates a file. If it replaces another one, the same users can read it.
    pub(super) fn create(path: &Path) -> io::Result<Self> {
        Self::create_with_mode(path, USUAL_MODE)
    }

    /// Creates a file that only its owner can read, for secrets.
    pub(super) fn create_private(path: &Path) -> io::Result<Self> {
        Self::create_with_mode(path, PRIVATE_MODE)
    }

    fn create_with_mode(path: &Path, mode: u32) -> io::Result<Self> {
        let target = follow_links(path)?;
        if is_descriptor(&target) || fs::metadata(&target).is_ok_and(|metadata| !metadata.is_file()) {
            let file = File::options().append(true).open(path)?;
            let metadata = file.metadata()?;
            if metadata.is_file() {
                // The shell didn't know that the file is for secrets. Somebody else's file keeps its permissions.
                let _ = file.set_permissions(Permissions::from_mode(metadata.mode() & (mode | 0o111)));
            }
            return Ok(Self { writer: BufWriter::new(file), pending: None });
        }
        let mut temporary = target.clone().into_os_string();
        temporary.push(".tmp");
        let model = if mode == PRIVATE_MODE { None } else { fs::metadata(&target).ok() };
        let first_mode = if model.is_some() { PRIVATE_MODE } else { mode };
        let pending = PendingFile::create(&target, temporary.as_ref(), first_mode)?;
        if let Some(model) = model {
            copy_access(&model, pending.file());
        }
        Ok(Self { writer: BufWriter::new(pending.file().try_clone()?), pending: Some(pending) })
    }

    /// Writes the data to disk, and then moves the file to its final path.
    pub(super) fn commit(mut self) -> io::Result<()> {
        self.writer.flush()?;
        self.pending.map_or(Ok(()), PendingFile::replace)
    }
}

/// Gives `file` the owner, group and permissions of `model`, as far as this user and the file system allow.
fn copy_access(model: &Metadata, file: &File) {
    const OF_GROUP: u32 = 0o070;
    let has_same_group = fchown(file, None, Some(model.gid())).is_ok();
    let allowed = if has_same_group { USUAL_MODE } else { USUAL_MODE & !OF_GROUP };
    let _ = file.set_permissions(Permissions::from_mode(model.mode() & allowed));
    let _ = fchown(file, Some(model.uid()), None);
}

/// Where a chain of symbolic links ends: at a file, which may be missing, or at an open descriptor.
fn follow_links(path: &Path) -> io::Result<PathBuf> {
    /// The limit of Linux.
    const MAX_LINKS: usize = 40;
    let mut path = path.to_owned();
    for _ in 0..=MAX_LINKS {
        match fs::read_link(&path) {
            Ok(next) if !is_descriptor(&path) => path = path.with_file_name(next),
            _ => return Ok(path),
        }
    }
    Err(io::Error::other("its symbolic links form a loop"))
}

fn is_descriptor(path: &Path) -> bool {
    let directory = path.parent().and_then(|parent| parent.canonicalize().ok());
    directory.is_some() && directory == Path::new("/dev/fd").canonicalize().ok()
}

#[cfg(test)]
mod tests {
    use std::os::fd::AsRawFd as _;
    use std::os::unix::fs::symlink;

    use super::*;

    fn write_secret(path: &Path) {
        let mut file = AtomicFile::create_private(path).unwrap();
        file.writer.write_all(b"new").unwrap();
        file.commit().unwrap();
    }

    #[test]
    fn symbolic_links_are_never_replaced() {
        let dir = tempfile::tempdir().unwrap();
        for (link, target) in [("first", "second"), ("second", "missing"), ("loop", "loop")] {
            symlink(target, dir.path().join(link)).unwrap();
        }
        write_secret(&dir.path().join("first"));
        assert_eq!(fs::read_to_string(dir.path().join("missing")).unwrap(), "new");
        assert!(AtomicFile::create(&dir.path().join("loop")).is_err());
    }

    #[test]
    fn a_replaced_file_keeps_its_permissions_unless_it_gets_secrets() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("out");
        fs::write(&path, "old").unwrap();
        for mode in [0o600, 0o640, 0o400, 0o666] {
            fs::set_permissions(&path, Permissions::from_mode(mode)).unwrap();
            AtomicFile::create(&path).unwrap().commit().unwrap();
            assert_eq!(fs::metadata(&path).unwrap().mode() & 0o777, mode);
        }
        write_secret(&path);
        assert_eq!(fs::metadata(&path).unwrap().mode() & 0o777, 0o600);
    }

    #[test]
    fn a_file_that_the_shell_opened_keeps_its_content() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("out");
        fs::write(&path, "old ").unwrap();
        let opened = File::options().append(true).open(&path).unwrap();
        symlink(format!("/dev/fd/{}", opened.as_raw_fd()), dir.path().join("stdout")).unwrap();
        write_secret(&dir.path().join("stdout"));
        assert_eq!(fs::read_to_string(&path).unwrap(), "old new");
        assert_eq!(fs::metadata(&path).unwrap().mode() & 0o777, 0o600);
    }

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
