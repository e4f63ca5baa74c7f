//! Copies all links of a running shortener to a file, one per line, which is then imported like any other.
//!
//! **Invariant: the file gets its name only when it has every link, and it has none twice.** Both products page by
//! position, so links move between pages while they are read:
//!
//! - A new link moves the others to later pages. Some then come twice, and are recognized by their short URL.
//! - A deleted link moves them to earlier pages, so one may be missed. The total falls, and all pages are read again.
//! - Links of the same second come in any order, so one may be missed. There are then fewer than the total, and all
//!   pages are read again, with other boundaries.

use std::collections::HashMap;
use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, bail};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use serde_json::Value;
use sha2::{Digest as _, Sha256};
use stint_model::durable::sync_directory_of;
use url::Url;

use super::source::{Page, Source, short_url};
use crate::client::Console;

/// The size of the pages in each pass. They are primes, so that their boundaries differ.
const PAGE_SIZES: [usize; 4] = [997, 4999, 2003, 19_997];
/// For how many links at a time the redirect rules are read.
const RULES_AT_ONCE: usize = 8;
/// A partial download older than this is discarded, because its links may have changed.
const OUTDATED_AFTER: Duration = Duration::from_hours(24);

/// The file that is being written.
struct Download<'a> {
    source: &'a Source,
    file: File,
    /// The links in the file, and the last pass that has seen each.
    known: HashMap<[u8; 16], usize>,
    pass: usize,
    /// The total number of links in the shortener's latest response.
    total: usize,
    /// By how much the reported total has fallen. Up to this many links in the file may have been deleted.
    deleted: usize,
}

/// The file for the links from this address, in `directory`.
pub(super) fn path(address: &Url, directory: &Path) -> PathBuf {
    let hash = hex::encode(&Sha256::digest(address.as_str())[..4]);
    directory.join(format!("{}-{hash}.stint-download", address.host_str().unwrap_or_default()))
}

/// Writes the file, or continues what an earlier run has begun. Returns how many links it has.
pub(super) async fn run(source: &Source, path: &Path, console: &mut Console<'_>) -> anyhow::Result<usize> {
    let total = source.page(0, 1).await?.total;
    let partial = path.with_added_extension("part");
    let cannot_write = || format!("cannot write {}", partial.display());
    let mut download = Download::open(source, &partial, total).with_context(cannot_write)?;
    if !download.known.is_empty() {
        console.note(format_args!("continuing after {} links from {}", download.known.len(), source.name()));
    }
    for (pass, size) in PAGE_SIZES.into_iter().enumerate() {
        download.pass = pass;
        if download.read_all(size, console).await.context("the download stopped; run the same command to continue")? {
            download.file.sync_all().and_then(|()| std::fs::rename(&partial, path)).with_context(cannot_write)?;
            sync_directory_of(path).with_context(cannot_write)?;
            return Ok(download.known.len());
        }
    }
    std::fs::remove_file(&partial).with_context(cannot_write)?;
    bail!(
        "{} has {} links, but its pages keep changing or leaving some out, so nothing was imported; try again while \
         nobody deletes links, or import a file from it",
        source.name(),
        download.total
    )
}

impl<'a> Download<'a> {
    /// Opens the file. If an earlier run was killed within a line, that line is removed.
    fn open(source: &'a Source, path: &Path, total: usize) -> io::Result<Self> {
        let file = File::options().read(true).append(true).create(true).open(path)?;
        file.try_lock().map_err(|_| io::Error::other("another import is using it"))?;
        if file.metadata()?.modified()?.elapsed().is_ok_and(|age| age > OUTDATED_AFTER) {
            file.set_len(0)?;
        }
        let (mut known, mut length, mut line, mut lines) = (HashMap::new(), 0, Vec::new(), BufReader::new(&file));
        while lines.read_until(b'\n', &mut line)? > 0
            && line.ends_with(b"\n")
            && let Ok(link) = serde_json::from_slice(&line)
        {
            known.insert(identity(&link), 0);
            length += line.len() as u64;
            line.clear();
        }
        file.set_len(length)?;
        Ok(Self { source, file, known, pass: 0, total, deleted: 0 })
    }

    /// Makes one pass over the pages. Returns whether the file now has all links.
    async fn read_all(&mut self, size: usize, console: &mut Console<'_>) -> anyhow::Result<bool> {
        let deleted_before = self.deleted;
        let mut number = if self.pass == 0 { self.where_to_continue(size).await? } else { 0 };
        while number * size < self.total {
            let page = self.page(number, size).await?;
            if page.links.is_empty() {
                break;
            }
            self.keep(&page).await?;
            console.show_progress(format_args!("read {} of {} links", self.known.len(), self.total));
            number += 1;
        }
        let total = self.read_newest(size).await?;
        let seen_in_pass = self.known.values().filter(|pass| **pass == self.pass).count();
        let still_existing = seen_in_pass.max(self.known.len().saturating_sub(self.deleted));
        Ok(self.deleted == deleted_before && still_existing >= total)
    }

    /// The page at which an interrupted download resumes: the last page whose first link is already downloaded. It must
    /// be searched for, because links that were deleted meanwhile shift the pages.
    async fn where_to_continue(&mut self, size: usize) -> anyhow::Result<usize> {
        let mut number = self.known.len().min(self.total).saturating_sub(1) / size;
        while number > 0 {
            let page = self.page(number, size).await?;
            if page.links.first().is_some_and(|link| self.known.contains_key(&identity(link))) {
                break;
            }
            number -= 1;
        }
        Ok(number)
    }

    /// Reads the links that were created during the pass. Returns the total that the first page reports.
    async fn read_newest(&mut self, size: usize) -> anyhow::Result<usize> {
        let mut page = self.page(0, size).await?;
        let (total, mut number) = (page.total, 1);
        while self.keep(&page).await? == size && number * size < self.total {
            page = self.page(number, size).await?;
            number += 1;
        }
        Ok(total)
    }

    async fn page(&mut self, number: usize, size: usize) -> anyhow::Result<Page> {
        let page = self.source.page(number, size).await?;
        self.deleted += self.total.saturating_sub(page.total);
        self.total = page.total;
        Ok(page)
    }

    /// Adds the links that the file doesn't have yet. Returns their number.
    async fn keep(&mut self, page: &Page) -> anyhow::Result<usize> {
        let is_new = |link: &&Value| self.known.insert(identity(link), self.pass).is_none();
        let new: Vec<Value> = page.links.iter().filter(is_new).cloned().collect();
        let complete = stream::iter(new).map(|link| self.source.with_rules(link)).buffered(RULES_AT_ONCE);
        let lines: Vec<String> = complete.map_ok(|link| format!("{link}\n")).try_collect().await?;
        self.file.write_all(lines.concat().as_bytes()).context("cannot save the links")?;
        Ok(lines.len())
    }
}

fn identity(link: &Value) -> [u8; 16] {
    let hash = Sha256::digest(short_url(link).unwrap_or_default());
    std::array::from_fn(|at| hash[at])
}
