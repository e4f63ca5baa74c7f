//! Saves the code key and the admin key as files for the fleet's nodes. No key is printed, and no file is replaced.

use std::fs::{self, DirBuilder};
use std::io::{self, Write as _};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use stint_config::Config;
use stint_idgen::CodeKey;
use stint_model::durable::{PendingFile, sync_directory_of};

use crate::data_dir::MovingDir;

const DEFAULT_DIR: &str = "stint-secrets";

/// The files that contain the code key and the admin key after the move.
#[derive(Default)]
pub(super) struct Secrets {
    /// `None` if the code key is a setting, and wasn't saved.
    pub(super) code_key: Option<PathBuf>,
    pub(super) admin_key: Option<PathBuf>,
    /// Whether the fleet has another admin key than the directory.
    pub(super) admin_key_differs: bool,
}

/// The code key that `stint dev` would use with these settings. The database decides whether it is the right one.
pub(super) fn code_key(config: &Config, source: &MovingDir) -> anyhow::Result<CodeKey> {
    if let Some(key) = &config.codes.key {
        return key.expose().parse().context("the code key (codes.key)");
    }
    let missing = || format!("{} has no code.key: set STINT_CODE_KEY as for `stint dev`", source.path().display());
    source.secret("code.key")?.with_context(missing)?.parse().context("the file code.key in the data directory")
}

impl Secrets {
    pub(super) fn save(config: &Config, source: &MovingDir, key: &CodeKey, dir: Option<&Path>) -> anyhow::Result<Self> {
        let (own, configured) = (source.secret("admin.key")?, config.auth.admin_key.as_ref());
        let admin_key_differs = own.as_ref().zip(configured).is_some_and(|(own, other)| own != other.expose());
        let mut saved = Self { admin_key_differs, ..Self::default() };
        let Some(dir) = dir.or_else(|| config.codes.key.is_none().then(|| Path::new(DEFAULT_DIR))) else {
            saved.admin_key = (own.is_some() && configured.is_none()).then(|| source.dir.admin_key_file());
            return Ok(saved);
        };
        let keep = |name: &str, text: &str| {
            let file = dir.join(name);
            let failed = || format!("can't write {} (--secrets-dir names another place)", file.display());
            let found = read_or_write(dir, &file, text).with_context(failed)?;
            anyhow::Ok((file, found))
        };
        let (file, found) = keep("code_key", &key.expose_hex())?;
        ensure!(
            found.eq_ignore_ascii_case(&key.expose_hex()),
            "{} contains another code key, with which no generated code would work: remove it if nothing needs it, or \
             choose another --secrets-dir",
            file.display()
        );
        saved.code_key = Some(file);
        if let (Some(own), None) = (own, configured) {
            let (file, found) = keep("admin_key", &own)?;
            (saved.admin_key, saved.admin_key_differs) = (Some(file), found != own);
        }
        Ok(saved)
    }
}

/// Returns the file's content. A missing file is first created with `text`, readable only by its owner.
fn read_or_write(dir: &Path, file: &Path, text: &str) -> io::Result<String> {
    if !file.try_exists()? {
        DirBuilder::new().recursive(true).mode(0o700).create(dir)?;
        let pending = PendingFile::create(file, &file.with_added_extension("new"), 0o600)?;
        writeln!(pending.file(), "{text}")?;
        pending.publish()?;
        sync_directory_of(dir)?;
    }
    Ok(fs::read_to_string(file)?.trim().to_owned())
}
