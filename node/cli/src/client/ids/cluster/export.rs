//! `stint cluster export` and `stint cluster import`, and the file between them.
//!
//! The file is JSON with a checksum of its values. So it can be reformatted, but it is refused if a time or a floor
//! (the point where a namespace's unused IDs begin) has changed, because that could repeat IDs. The file has the
//! encryption keys of scrambled namespaces, so only its owner can read it.

use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Read, Write as _};
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use stint_idgen::allocator::{Command, Doubts, Reply, Stamped, State};
use stint_model::ids::ports::id_source::submit;
use stint_model::ids::ports::recovery::outcomes;
use stint_model::ports::clock::{Clock as _, SystemClock};
use stint_model::ports::coordination::{Allocator, Condition, GroupExport, Listed};

use super::{layout, recovery};
use crate::client::atomic_file::AtomicFile;
use crate::client::table::printable;
use crate::client::{Console, GroupAccess};

/// The version of the file.
const FORMAT: u32 = 4;
/// How long the allocators may take to record the time of an export.
const NOTED_WITHIN: Duration = Duration::from_secs(5);
/// The largest file. With all 10,000 namespaces and all pools leased, an export has about 16 MB.
const MAX_BYTES: u64 = 64 << 20;

#[derive(Deserialize, Serialize)]
struct ExportFile<G> {
    format: u32,
    sha256: String,
    /// The index of the last log entry in the export. An import doesn't use it, so the checksum leaves it out.
    #[serde(skip_serializing_if = "Option::is_none")]
    applied_index: Option<u64>,
    allocators: G,
}

pub(super) async fn export(path: &Path, access: &GroupAccess, console: &mut Console<'_>) -> anyhow::Result<()> {
    let allocators = allocators(access)?;
    let export = allocators.export().await?;
    let file = ExportFile {
        format: FORMAT,
        sha256: checksum(&export)?,
        applied_index: export.notes.applied_index,
        allocators: &export,
    };
    let text = serde_json::to_string_pretty(&file)?;
    if path == "-" {
        console.print(text)?;
    } else {
        keep_later(path, &export, console)?;
        let written =
            AtomicFile::create_private(path).and_then(|mut file| writeln!(file.writer, "{text}").and(Ok(file)));
        written.and_then(AtomicFile::commit).with_context(|| format!("can't write {}", path.display()))?;
    }
    console.note(format_args!("exported {}", describe(&export)?));
    note_doubts(&export.notes.doubts, console);
    // A member that is left alone can lack entries that the others have committed without it.
    if allocators.status_with(&Listed::Nothing).await.is_ok_and(|(status, _)| !status.is_from_leader()) {
        console.note(
            "no leader answers, so the export can lack the last changes before the loss. An import skips the IDs \
             of that time. If a change of a namespace, pattern or pool is missing afterwards, see \"When a restore \
             needs your help\" in docs/running/backup.md",
        );
    } else if let Err(error) = record_time(allocators).await {
        console.note(format_args!("the export is complete, but the alert StintExportOld won't know of it: {error:#}"));
    }
    Ok(())
}

/// Only this command knows that the export was saved. A member merely knows that it has sent one.
async fn record_time(allocators: &dyn Allocator) -> anyhow::Result<()> {
    tokio::time::timeout(NOTED_WITHIN, submit(allocators, Command::NoteExport))
        .await
        .ok()
        .context("the leader doesn't answer")??;
    Ok(())
}

/// Makes sure that replacing the file loses nothing. It may be the only record of the IDs that were granted since, and
/// of the keys of scrambled namespaces.
///
/// A state that has recovered since has skipped those IDs, so it replaces the file. So will a rolled-back one, once it
/// has granted all of them again. In both cases, the earlier export stays under a second name.
fn keep_later(path: &Path, export: &GroupExport, console: &mut Console<'_>) -> anyhow::Result<()> {
    let Some(stored) = path.is_file().then(|| read(path).ok()).flatten() else { return Ok(()) };
    let (shown, described) = (path.display(), describe(&stored)?);
    let lacks = export.state.lacks_from(&stored.state).map(|name| format!("IDs of {}", printable(&name)));
    if stored.cluster_id != export.cluster_id {
        let Some(lacks) = lacks else { return Ok(()) };
        bail!(
            "{shown} was kept, because it is the export of another group: {described}, with {lacks} that this one \
             lacks; import it, or export to another file"
        );
    }
    let generations = export.state.generation().cmp(&stored.state.generation());
    let indexes = export.notes.applied_index.zip(stored.notes.applied_index);
    let lacks = match (generations, lacks) {
        (_, Some(lacks)) => lacks,
        (Ordering::Less, None) => "a recovery".to_owned(),
        (Ordering::Equal, None) if indexes.is_some_and(|(own, stored)| own < stored) => "log entries".to_owned(),
        _ => return Ok(()),
    };
    let copy = path.with_added_extension(stored.state.time_ms().to_string());
    std::fs::copy(path, &copy).with_context(|| format!("can't write {}", copy.display()))?;
    ensure!(
        generations.is_gt(),
        "{shown} was kept, because it has a later state: {described}, with {lacks} that the allocators lack. If a \
         majority runs, it was rolled back: see \"Declare a rollback\" in docs/running/backup.md. Otherwise the member \
         that answered is behind, so import that file"
    );
    console.note(format_args!("the earlier export has {lacks} that were lost, so it stays as {}", copy.display()));
    Ok(())
}

pub(super) async fn import(path: &Path, access: &GroupAccess, console: &mut Console<'_>) -> anyhow::Result<()> {
    let allocators = allocators(access)?;
    let export = read(path).with_context(|| format!("can't import {}", path.display()))?;
    let is_new = allocators.status().await?.cluster_id != export.cluster_id;
    ensure!(is_new, "this is the group that was exported; import into a new one, and stop this one first");
    let running = printable(&allocators.still_running(&export).await.join(", "));
    ensure!(
        running.is_empty(),
        "the exported group still answers at {running}; stop all its members, or both groups grant the same IDs"
    );
    for command in export.import_commands() {
        submit(allocators, command).await.context("the import failed")?;
    }
    console.note(format_args!("imported {}; never start that group again", describe(&export)?));
    let (_, condition) = allocators.status_and_condition().await?;
    let patterns = condition.patterns.iter().filter(|it| it.paused).map(|it| format!("{}*", it.prefix));
    let paused: Vec<_> = patterns.chain(condition.paused_in_use().map(ToString::to_string)).collect();
    if let Some(paused) = layout::paused(&paused) {
        console.note(paused);
    }
    Ok(())
}

/// `stint cluster import --dry-run`: imports the export into an empty state in this process, and prints the result.
pub(crate) fn rehearse_import(path: &Path, console: &mut Console<'_>) -> anyhow::Result<()> {
    let failed = || format!("can't import {}", path.display());
    let export = read(path).with_context(failed)?;
    let at_ms = SystemClock.unix_ms();
    let mut state = State::default();
    for command in export.import_commands() {
        if let Reply::Refused(refusal) = state.apply(&Stamped { at_ms, command }) {
            return Err(refusal).with_context(failed);
        }
    }
    let namespaces = Listed::All.among(&state);
    let mut condition = Condition::default();
    condition.describe(&state, &namespaces, at_ms);
    recovery::print(&outcomes(&export.state.floors(), &namespaces, &condition), console)?;
    console.note(format_args!("dry run, so nothing was imported; the file has {}", describe(&export)?));
    Ok(())
}

fn note_doubts(Doubts { paused, left_out, .. }: &Doubts, console: &mut Console<'_>) {
    let list = |texts: &BTreeSet<String>| printable(&texts.iter().cloned().collect::<Vec<_>>().join(", "));
    if !paused.is_empty() {
        console.note(format_args!(
            "paused in the export, because the member doesn't know whether a change was confirmed: {}",
            list(paused)
        ));
    }
    if !left_out.is_empty() {
        console.note(format_args!(
            "left out of the export, although it may have been confirmed: {}; repeat that after the import",
            list(left_out)
        ));
    }
}

pub(super) fn allocators(access: &GroupAccess) -> anyhow::Result<&dyn Allocator> {
    match access {
        GroupAccess::Allocators(allocators) => Ok(&**allocators),
        GroupAccess::Server(_) => bail!(
            "this command connects to the allocators themselves: use --allocators; for `stint dev`, back up its directory"
        ),
    }
}

fn read(path: &Path) -> anyhow::Result<GroupExport> {
    const NO_EXPORT: &str = "it is not a whole file from `stint cluster export`";
    let input: Box<dyn Read> = if path == "-" { Box::new(io::stdin()) } else { Box::new(File::open(path)?) };
    let mut bytes = Vec::new();
    ensure!(
        input.take(MAX_BYTES + 1).read_to_end(&mut bytes)? as u64 <= MAX_BYTES,
        "it has more than {MAX_BYTES} bytes"
    );
    // `decode` honours a byte order mark: PowerShell saves output as UTF-16.
    let (text, ..) = encoding_rs::UTF_8.decode(&bytes);
    let ExportFile::<serde::de::IgnoredAny> { format, .. } = serde_json::from_str(&text).context(NO_EXPORT)?;
    ensure!(format <= FORMAT, "a newer version of stint wrote it (format {format}; this one reads up to {FORMAT})");
    let ExportFile::<GroupExport> { sha256, applied_index, mut allocators, .. } =
        serde_json::from_str(&text).context(NO_EXPORT)?;
    ensure!(
        sha256 == checksum(&allocators)?,
        "it was changed or damaged: its checksum doesn't match (tools such as jq round large numbers)"
    );
    allocators.notes.applied_index = applied_index;
    Ok(allocators)
}

fn checksum(export: &GroupExport) -> serde_json::Result<String> {
    Ok(hex::encode(Sha256::digest(serde_json::to_vec(export)?)))
}

fn describe(export: &GroupExport) -> anyhow::Result<String> {
    let time = jiff::Timestamp::from_second(i64::try_from(export.state.time_ms() / 1_000)?)?;
    Ok(format!("group {} as of {time}", printable(&export.cluster_id)))
}
