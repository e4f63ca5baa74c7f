//! A throwaway copy of the data directory, which is started as `stint dev` would start the directory itself.
//!
//! A start migrates the schema, applies both logs, and skips the IDs that a rollback or a restore may have forgotten.
//! So the copy's namespaces continue above every ID that was issued, and the directory stays as it was.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::Context as _;
use sha2::{Digest as _, Sha256};
use stint_allocator::group::{Group, GroupOptions, OpenError};
use stint_allocator::log_store::StoreError;
use stint_idgen::CodeKey;
use stint_idgen::allocator::{Command, NamespaceName, NamespaceSpec, Stamped, State};
use stint_model::ids::ports::fence_store::LaneMark;
use stint_model::ports::coordination::{Allocator as _, NamespaceReport};
use stint_service::ids::patterns::PatternReport;
use tempfile::TempDir;

use super::Move;
use super::pools::Pools;
use crate::app::dev::open_store;
use crate::data_dir::MovingDir;

/// A temporary copy of the data directory, and its allocator's state. Dropping this deletes the copy.
pub(super) struct WorkingCopy {
    dir: TempDir,
    /// The fingerprint of the code key.
    pub(super) fingerprint: String,
    /// The identity of the allocator, and the lowest link key that it hasn't granted yet.
    pub(super) links: LaneMark,
    /// All namespaces, including the encryption keys of scrambled namespaces.
    pub(super) namespaces: Vec<NamespaceReport>,
    pub(super) patterns: Vec<PatternReport>,
    pub(super) pools: Pools,
    /// How many IDs a new namespace would skip, because the directory was restored at some time.
    pub(super) skipped: u64,
}

impl WorkingCopy {
    pub(super) async fn make(source: &MovingDir, code_key: &CodeKey, job: &Move<'_>) -> anyhow::Result<Self> {
        let parent = std::env::temp_dir();
        let dir = copy_files(source, &parent).with_context(|| {
            format!("can't copy {} to {} (TMPDIR names another place)", source.path().display(), parent.display())
        })?;
        let refused = || format!("`stint dev` couldn't start with {} either", source.path().display());
        let group = open_group(&dir.path().join("raft"), job).await.with_context(refused)?;
        let read = async {
            open_store(&dir.path().join("stint.db"), code_key, &group, false).await?.close().await;
            anyhow::Ok(group.status().await?)
        };
        let status = read.await;
        let state = group.state().read(|replica| replica.state.clone());
        group.stop().await;
        let status = status.with_context(refused)?;
        let mark = state.floor(&NamespaceName::links()).unwrap_or(0);
        Ok(Self {
            dir,
            fingerprint: code_key.fingerprint(),
            links: LaneMark { source: status.cluster_id, mark },
            namespaces: state
                .namespaces()
                .filter_map(|namespace| NamespaceReport::of(&state, namespace.name))
                .collect(),
            patterns: state
                .patterns()
                .map(|status| PatternReport { compact: state.compact_patterns().contains(&status.prefix), status })
                .collect(),
            pools: Pools::of(&state),
            skipped: skipped_by_new_namespace(state, &job.random()),
        })
    }

    pub(super) fn database(&self) -> PathBuf {
        self.dir.path().join("stint.db")
    }
}

fn copy_files(source: &MovingDir, parent: &Path) -> io::Result<TempDir> {
    let from = source.path().canonicalize()?;
    let prefix = format!("stint-move-{}-", hex::encode(&Sha256::digest(from.as_os_str().as_encoded_bytes())[..8]));
    // Deletes the copies that killed runs left behind. None is in use, because this process has locked the source.
    // Errors are ignored, because other users' copies can't be deleted.
    for entry in fs::read_dir(parent)?.flatten() {
        if entry.file_name().to_string_lossy().starts_with(&prefix) {
            drop(fs::remove_dir_all(entry.path()));
        }
    }
    let dir = tempfile::Builder::new().prefix(&prefix).permissions(Permissions::from_mode(0o700)).tempdir_in(parent)?;
    fs::create_dir(dir.path().join("raft"))?;
    for name in ["stint.db", "stint.db-wal", "raft/raft.redb", "raft/raft.receipt"] {
        if from.join(name).try_exists()? {
            fs::copy(from.join(name), dir.path().join(name))?;
        }
    }
    // The allocator detects a restored backup by the creation time of `raft/original`. The symlink makes it check the
    // source's file, not a new copy. When the allocator rewrites the file, it replaces only the symlink.
    symlink(from.join("raft/original"), dir.path().join("raft/original"))?;
    Ok(dir)
}

/// Opens the allocator with the member number that its data has.
async fn open_group(dir: &Path, job: &Move<'_>) -> Result<Group, OpenError> {
    let options = GroupOptions::new(Arc::clone(&job.clock), Arc::clone(&job.entropy));
    match Group::open_single(dir, 1, options.clone()).await {
        Err(OpenError::Store(StoreError::OtherNode { found, .. })) => Group::open_single(dir, found, options).await,
        opened => opened,
    }
}

fn skipped_by_new_namespace(mut state: State, random: &str) -> u64 {
    let name: NamespaceName = format!("n{random}").parse().expect("it has only a letter and hexadecimal digits");
    let spec = NamespaceSpec::contiguous(0, u64::MAX, 1);
    state.apply(&Stamped { at_ms: 0, command: Command::CreateNamespace { name: name.clone(), spec } });
    state.floor(&name).unwrap_or(0)
}
