//! Opens the input of an import: a file, or a stream that can be read only once.

use std::fs::{self, File, Metadata};
use std::io::{self, Cursor, Read, Seek};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf, absolute};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, bail};
use bytes::{Buf, Bytes};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, timeout_at};

use crate::args::StdioPath;

/// The number of bytes at the beginning that identify an input.
const HEAD: usize = 64 << 10;
/// How many bytes of a stream are previewed, if they arrive within `PREVIEW_TIME` after the first byte.
const PREVIEWED: usize = 4 << 20;
const PREVIEW_TIME: Duration = Duration::from_millis(300);

pub(super) struct Input {
    /// What can be read before the import begins: all of a file, or the beginning of a stream.
    pub(super) sample: Sample,
    /// The rest of a stream after `sample`. `None` if the sample is the whole input.
    rest: Option<Box<dyn Read + Send>>,
    /// The size of a regular file in bytes. `None` for a stream.
    pub(super) length: Option<u64>,
    pub(super) identity: Identity,
}

/// Bytes that can be read several times, but only by one reader at a time.
#[derive(Debug, Clone)]
pub(super) enum Sample {
    File(Arc<File>),
    Memory(Bytes),
}

/// Implements `Read` over the buffers that a background thread reads from a stream.
struct Pieces {
    current: Bytes,
    next: mpsc::Receiver<io::Result<Vec<u8>>>,
}

/// Recognises an input when an import is resumed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Identity {
    length: Option<u64>,
    head_sha256: [u8; 32],
}

/// Runs blocking work on its own thread. tokio's blocking pool would keep an interrupted process from exiting.
pub(super) async fn on_thread<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> io::Result<T> {
    let (sender, result) = oneshot::channel();
    std::thread::Builder::new().name("import".to_owned()).spawn(move || drop(sender.send(work())))?;
    result.await.map_err(io::Error::other)
}

impl Input {
    /// Opens a file or stdin. If `identifiable` is false, it doesn't wait long for a stream, so that the first lines
    /// can be processed at once. Otherwise it reads enough to recognise the input later.
    pub(super) async fn open(path: &StdioPath, identifiable: bool) -> anyhow::Result<Self> {
        let StdioPath::File(path) = path else {
            return Self::of_stream(io::stdin(), identifiable).await.context("cannot read stdin");
        };
        let opened = async {
            let file = tokio::fs::File::open(path).await?.into_std().await;
            let Some(length) = Some(file.metadata()?).filter(Metadata::is_file).map(|metadata| metadata.len()) else {
                return Self::of_stream(file, identifiable).await;
            };
            let mut head = Vec::new();
            (&file).take(HEAD as u64).read_to_end(&mut head)?;
            let identity = Identity::new(Some(length), &head);
            Ok(Self { sample: Sample::File(Arc::new(file)), rest: None, length: Some(length), identity })
        };
        opened.await.with_context(|| format!("cannot read {}", path.display()))
    }

    async fn of_stream(stream: impl Read + Send + 'static, identifiable: bool) -> io::Result<Self> {
        let mut next = read_pieces(stream)?;
        let (mut head, mut deadline) = (Vec::new(), None);
        // An import that can be resumed must see the same sample each time.
        let wanted = if identifiable { HEAD } else { PREVIEWED };
        while head.len() < wanted {
            let piece = match deadline {
                Some(deadline) => timeout_at(deadline, next.recv()).await,
                None => Ok(next.recv().await),
            };
            match piece {
                Ok(Some(piece)) => head.extend(piece?),
                Ok(None) => {
                    let identity = Identity::new(None, &head);
                    return Ok(Self { sample: Sample::Memory(head.into()), rest: None, length: None, identity });
                }
                Err(_) => break,
            }
            deadline = deadline.or_else(|| (!identifiable).then(|| Instant::now() + PREVIEW_TIME));
        }
        let mut current = Bytes::from(head);
        let head = &current[..current.len().min(wanted)];
        let identity = Identity::new(None, head);
        // End the sample at a line break, because half a line could be misread.
        let whole = head.iter().rposition(|byte| b"\r\n".contains(byte)).map_or(head.len(), |end| end + 1);
        let sample = Sample::Memory(current.split_to(whole));
        Ok(Self { sample, rest: Some(Box::new(Pieces { current, next })), length: None, identity })
    }

    /// Whether the sample is the whole input.
    pub(super) fn is_whole(&self) -> bool {
        self.rest.is_none()
    }

    /// Copies a stream to a temporary file, so that all of it can be previewed.
    pub(super) async fn keep_whole(&mut self) -> io::Result<()> {
        if !self.is_whole() {
            let (mut all, mut file) = (self.take_all()?, tempfile::tempfile()?);
            let copied = on_thread(move || io::copy(&mut all, &mut file).map(|_| file)).await??;
            self.sample = Sample::File(Arc::new(copied));
        }
        Ok(())
    }

    /// The whole input. It must be read on a thread that may block.
    pub(super) fn take_all(&mut self) -> io::Result<Box<dyn Read + Send>> {
        let rest = self.rest.take().unwrap_or_else(|| Box::new(io::empty()));
        Ok(Box::new(self.sample.open()?.chain(rest)))
    }
}

impl Sample {
    /// A reader from the start of the sample.
    pub(super) fn open(&self) -> io::Result<Box<dyn Read + Send>> {
        match self {
            Self::File(file) => {
                let mut file = file.try_clone()?;
                file.rewind()?;
                Ok(Box::new(file))
            }
            Self::Memory(bytes) => Ok(Box::new(Cursor::new(bytes.clone()))),
        }
    }
}

/// Reads a stream into a channel, on a thread that ends with the stream or when the receiver is dropped.
fn read_pieces(mut stream: impl Read + Send + 'static) -> io::Result<mpsc::Receiver<io::Result<Vec<u8>>>> {
    let (sender, pieces) = mpsc::channel(4);
    std::thread::Builder::new().name("import-input".to_owned()).spawn(move || {
        let mut buffer = vec![0; HEAD];
        loop {
            let piece = match stream.read(&mut buffer) {
                Ok(0) => return,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                result => result.map(|length| buffer[..length].to_vec()),
            };
            if sender.blocking_send(piece).is_err() {
                return;
            }
        }
    })?;
    Ok(pieces)
}

impl Read for Pieces {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.current.is_empty() {
            self.current = self.next.blocking_recv().transpose()?.unwrap_or_default().into();
        }
        (&mut self.current).reader().read(buffer)
    }
}

impl Identity {
    /// Creates the identity of an input from its length and its beginning.
    pub(super) fn new(length: Option<u64>, head: &[u8]) -> Self {
        Self { length, head_sha256: Sha256::digest(head).into() }
    }
}

/// Identifies a file, even if it has several names.
#[derive(PartialEq)]
enum FileId {
    /// The device and inode.
    Existing(u64, u64),
    Missing(PathBuf),
}

impl FileId {
    /// `None` for pipes and devices, which can be used for reading and writing.
    fn of(path: &Path) -> Option<Self> {
        match fs::metadata(path) {
            Ok(metadata) => metadata.is_file().then(|| Self::Existing(metadata.dev(), metadata.ino())),
            Err(_) => absolute(path).ok().map(Self::Missing),
        }
    }
}

/// Checks that an import doesn't overwrite its input, its results or its state.
pub(super) fn check_outputs(input: &StdioPath, results: Option<&Path>, state: Option<&Path>) -> anyhow::Result<()> {
    let input: &Path = match input {
        StdioPath::Stdio => Path::new("/dev/stdin"),
        StdioPath::File(path) => path,
    };
    let mut taken = vec![("the input", FileId::of(input))];
    for (flag, path) in [("--results", results), ("--state", state)] {
        let Some(path) = path else { continue };
        let id = FileId::of(path);
        if let Some((other, _)) = taken.iter().find(|(_, taken)| id.is_some() && *taken == id) {
            bail!("{} is the same file as {other}; choose another file with {flag}", path.display());
        }
        taken.push((flag, id));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn a_file_is_recognised_by_each_of_its_names() {
        let dir = tempfile::tempdir().unwrap();
        let [input, hard, soft, new] = ["in", "hard", "soft", "new"].map(|name| dir.path().join(name));
        fs::write(&input, "x").unwrap();
        fs::hard_link(&input, &hard).unwrap();
        symlink("in", &soft).unwrap();
        let stdio_path = StdioPath::File(input.clone());
        for same in [&input, &hard, &soft, &dir.path().join("./in")] {
            let error = check_outputs(&stdio_path, Some(same), None).unwrap_err().to_string();
            let expected = "is the same file as the input; choose another file with --results";
            assert_eq!(error, format!("{} {expected}", same.display()));
            assert!(check_outputs(&stdio_path, None, Some(same)).is_err());
        }
        let error = check_outputs(&stdio_path, Some(&new), Some(&dir.path().join("./new"))).unwrap_err().to_string();
        assert!(error.ends_with("is the same file as --results; choose another file with --state"), "{error}");
        assert!(check_outputs(&stdio_path, Some(&new), Some(&dir.path().join("other"))).is_ok());
    }

    #[test]
    fn devices_may_be_named_twice() {
        let null = Path::new("/dev/null");
        assert!(check_outputs(&StdioPath::File(null.to_owned()), Some(null), Some(null)).is_ok());
    }
}
