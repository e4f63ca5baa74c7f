//! A file with domains: one pattern on each line, or the format of `/etc/hosts`, in which most blocklists are
//! published.
//!
//! The file is read again when it changes. If it then can't be used, the domains from before still apply.

use std::io;
use std::net::IpAddr;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use metrics::Gauge;

use crate::domain::hosts::HostSet;
use crate::ports::error_chain::Chain;

/// How often the file is checked for changes. The rest of a second is enough to read half a million domains.
const CHECKED_EVERY: Duration = Duration::from_millis(100);

/// A file that was read.
#[derive(Debug)]
pub struct HostsFile {
    path: PathBuf,
    stamp: Option<Stamp>,
}

/// The inode, size and time of change. If they are the same, so is the file.
type Stamp = (u64, u64, i64, i64);

/// Why the file can't be used.
#[derive(Debug, thiserror::Error)]
pub enum HostsFileError {
    /// It can't be read.
    #[error("can't read the file {}", .0.display())]
    Io(PathBuf, #[source] io::Error),
    /// Most lines are invalid, beginning with this one. A download may have saved an error page.
    #[error("{path} isn't a list of domains (see line {1}); write one on each line", path = .0.display())]
    Format(PathBuf, usize),
}

impl HostsFile {
    /// Reads the file. Single invalid lines are skipped with a warning, because most public lists have some.
    ///
    /// # Errors
    /// [`HostsFileError`].
    pub fn open(path: &Path) -> Result<(Self, HostSet), HostsFileError> {
        let stamp = std::fs::metadata(path).ok().as_ref().map(stamp);
        Ok((Self { path: path.to_owned(), stamp }, read(path)?))
    }

    /// Calls `apply` with each new content; never returns. `broken` is raised by 1 while the file can't be used.
    pub async fn watch(mut self, broken: Gauge, apply: impl Fn(HostSet) + Clone + Send + 'static) {
        let mut was_broken = false;
        loop {
            tokio::time::sleep(CHECKED_EVERY).await;
            let now = tokio::fs::metadata(&self.path).await.ok().as_ref().map(stamp);
            if std::mem::replace(&mut self.stamp, now) == now {
                continue;
            }
            let (path, apply) = (self.path.clone(), apply.clone());
            let Ok(outcome) = tokio::task::spawn_blocking(move || read(&path).map(apply)).await else { continue };
            if let Err(error) = &outcome {
                tracing::error!(error = %Chain(error), "a list of domains is broken; keeping its previous content");
            }
            broken.increment(i8::from(outcome.is_err()) - i8::from(was_broken));
            was_broken = outcome.is_err();
        }
    }
}

fn stamp(file: &std::fs::Metadata) -> Stamp {
    (file.ino(), file.len(), file.ctime(), file.ctime_nsec())
}

fn read(path: &Path) -> Result<HostSet, HostsFileError> {
    let bytes = std::fs::read(path).map_err(|error| HostsFileError::Io(path.to_owned(), error))?;
    let text = String::from_utf8_lossy(&bytes);
    let (mut set, mut domains, mut invalid) = (HostSet::with_capacity(text.lines().count()), 0, Vec::new());
    for (number, line) in (1..).zip(text.trim_start_matches('\u{feff}').lines()) {
        for name in names(line) {
            if let Ok(pattern) = name.parse() {
                set.insert(pattern);
                domains += 1;
            } else {
                invalid.push(number);
            }
        }
    }
    let file = path.display();
    match invalid.first() {
        Some(line) if invalid.len() > domains => return Err(HostsFileError::Format(path.to_owned(), *line)),
        Some(first) => {
            tracing::warn!(%file, domains, skipped = invalid.len(), first, "a list of domains has invalid lines");
        }
        None => tracing::info!(%file, domains, "read a list of domains"),
    }
    Ok(set)
}

/// The patterns in a line. A hosts file also has names for the machine itself, such as `localhost`, which are left out.
fn names(line: &str) -> impl Iterator<Item = &str> {
    let line = line.split('#').next().unwrap_or_default().trim();
    let is_address = |word: &str| word.split('%').next().is_some_and(|address| address.parse::<IpAddr>().is_ok());
    let (single, several) = match line.split_once(char::is_whitespace) {
        Some((address, names)) if is_address(address) => ("", names),
        _ => (line, ""),
    };
    several.split_whitespace().filter(|name| name.contains('.')).chain(Some(single).filter(|name| !name.is_empty()))
}
