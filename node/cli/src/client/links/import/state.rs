//! The progress of an import, saved next to its input so that an interrupted import can be resumed.

use std::fs;
use std::io::{self, Write};
use std::path::Path;

use anyhow::{Context, bail};
use serde::{Deserialize, Serialize};
use stint_import::{Format, Summary};

use super::domains::Hosts;
use super::input::Identity;
use crate::args::ImportArgs;
use crate::client::atomic_file::AtomicFile;

/// How long a server remembers an idempotency key.
const KEY_LIFETIME_MS: u64 = 24 * 60 * 60 * 1000;

/// The state of an import. All lines up to `line` are finished.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag of the command")]
pub(super) struct State {
    /// The prefix of this import's idempotency keys.
    pub(super) import_id: String,
    /// The URL of the server, or the path of the data directory.
    place: String,
    input: Identity,
    format: String,
    keep_codes: bool,
    keep_teams: bool,
    update: bool,
    #[serde(default)]
    overwrite: bool,
    /// The flags that say how to read the input.
    reading: String,
    /// The value of `--domain`.
    domain: Option<String>,
    /// The short domains when the import began.
    pub(super) hosts: Hosts,
    /// The number of the last finished line, starting with 1.
    pub(super) line: u64,
    /// The byte offset of the end of the last finished line.
    pub(super) offset: u64,
    /// The size of the results file after the last finished line, in bytes. `None` without a results file.
    pub(super) results_length: Option<u64>,
    /// When the state was saved, in Unix milliseconds.
    pub(super) progress_unix_ms: u64,
    /// The maximum number of rows in a request. After an interruption, so many rows after `line` may have been sent.
    pub(super) jobs: usize,
    pub(super) tally: Summary,
}

impl State {
    /// Creates the state of a new import.
    pub(super) fn new(import_id: [u8; 16], place: &str, input: Identity, format: &str, args: &ImportArgs) -> Self {
        Self {
            import_id: format!("{:032x}", u128::from_be_bytes(import_id)),
            place: place.to_owned(),
            input,
            format: format.to_owned(),
            keep_codes: !args.new_codes,
            keep_teams: args.keep_teams,
            update: args.update,
            overwrite: args.overwrite,
            reading: args.reading.to_string(),
            domain: args.domain.clone(),
            hosts: Hosts::default(),
            line: 0,
            offset: 0,
            results_length: args.results.as_ref().map(|_| 0),
            progress_unix_ms: 0,
            jobs: args.rows_per_request(),
            tally: Summary::default(),
        }
    }

    /// Reads the state file at `path`, without checking that it belongs to this import.
    pub(super) fn peek(path: &Path) -> Option<Self> {
        serde_json::from_slice(&fs::read(path).ok()?).ok()
    }

    /// A warning if the import is resumed at `unix_ms` and the server has forgotten its idempotency keys. Some links
    /// may then be created twice.
    pub(super) fn warning(&self, unix_ms: u64) -> Option<String> {
        (unix_ms.saturating_sub(self.progress_unix_ms) > KEY_LIFETIME_MS).then(|| {
            format!(
                "warning: this import stopped more than 24 hours ago and the server has forgotten which requests were \
                 in progress: lines {} to {} (blank lines and comments not counted) may be imported twice",
                self.line + 1,
                self.line + self.jobs as u64,
            )
        })
    }

    /// Returns the state saved at `path` by an earlier run of this import. `None` if there is no file.
    pub(super) fn find_earlier(&self, path: &Path) -> anyhow::Result<Option<Self>> {
        let json = match fs::read(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            result => result.with_context(|| format!("cannot read the state file {}", path.display()))?,
        };
        let Ok(earlier) = serde_json::from_slice::<Self>(&json) else {
            bail!(
                "{} is not the state file of an import, or is from Stint 0.1.0; finish that import with the program that \
                 began it, or choose another file with --state",
                path.display()
            );
        };
        if let Some((what, advice)) = earlier.difference(self) {
            bail!(
                "{} is the state file of an interrupted import {what}; {advice}, or delete it to start again",
                path.display()
            );
        }
        // After a crash, the first request must contain at least the same rows as before, because their idempotency
        // keys depend on the row with which the request begins.
        Ok(Some(Self { jobs: earlier.jobs.max(self.jobs), ..earlier }))
    }

    /// How this saved import differs from the import `asked`, with advice for the user. `None` if they match.
    fn difference(&self, asked: &Self) -> Option<(String, &'static str)> {
        let with = |is_set, flag| format!("{} {flag}", if is_set { "with" } else { "without" });
        let (has_results, same_flags) = (self.results_length.is_some(), "use the same flags");
        // Other formats always keep their codes.
        let has_same_codes = self.keep_codes == asked.keep_codes || self.format != Format::Ndjson.name();
        let codes = if self.keep_codes {
            ("that keeps the codes", "remove --new-codes")
        } else {
            ("that gives the links new codes", "add --new-codes")
        };
        let checks = [
            (
                self.input == asked.input,
                "of another input (its length or its beginning differs)".to_owned(),
                "choose another file with --state",
            ),
            (self.place == asked.place, format!("into {}", self.place), "continue it there"),
            (has_same_codes, codes.0.to_owned(), codes.1),
            (self.keep_teams == asked.keep_teams, with(self.keep_teams, "--keep-teams"), same_flags),
            (self.update == asked.update, with(self.update, "--update"), same_flags),
            (self.overwrite == asked.overwrite, with(self.overwrite, "--overwrite"), same_flags),
            (self.domain == asked.domain, "with another --domain".to_owned(), same_flags),
            (self.format == asked.format, "with another --format".to_owned(), same_flags),
            (self.reading == asked.reading, "with other flags for reading its input".to_owned(), same_flags),
            (has_results == asked.results_length.is_some(), with(has_results, "--results"), same_flags),
        ];
        checks.into_iter().find(|(is_same, ..)| !is_same).map(|(_, what, advice)| (what, advice))
    }

    /// Replaces the whole file. After a crash, it contains either the old or the new state.
    pub(super) fn save(&self, path: &Path) -> anyhow::Result<()> {
        let json = serde_json::to_vec(self)?;
        let saved = AtomicFile::create(path).and_then(|mut file| {
            file.writer.write_all(&json)?;
            file.commit()
        });
        saved.with_context(|| {
            format!("cannot write the state file {} (to use another one, set --state)", path.display())
        })
    }
}

#[cfg(test)]
mod tests;
