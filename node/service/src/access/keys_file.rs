//! API keys in a file, which work without a database. Each line is a JSON object with the hash of a key.
//!
//! The file is read again when it changes. If it then can't be used, the keys from before stay valid.

use std::collections::HashMap;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::RwLock;
use quick_cache::sync::Cache;
use serde::{Deserialize, Serialize};
use stint_model::access::identity::{Identity, Namespaces};
use stint_model::access::person::Team;
use stint_model::access::{ApiKey, ApiKeyHash, OwnerId, Scope, Scopes};
use stint_model::durable::sync_directory_of;
use stint_model::ports::entropy::{Entropy, random_128};
use stint_model::ports::error_chain::Chain;
use stint_model::values::label::Title;
use stint_tasks::watched_files::{Settled, WatchedFiles};

use stint_telemetry::metrics::KeyMetrics;

/// How many keys that have left the file are remembered, to name them in the log.
const MAX_REMOVED: usize = 1_000;
/// How many of the keys that a change has removed are named in the line about that change.
const MAX_LOGGED_NAMES: usize = 10;

type Keys = HashMap<ApiKeyHash, Arc<Identity>>;

/// The keys in a file.
#[derive(Debug)]
pub struct KeysFile {
    path: PathBuf,
    keys: RwLock<Keys>,
    removed: Cache<ApiKeyHash, Arc<Identity>>,
}

/// A line of the file.
#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
struct Line {
    name: String,
    sha256: String,
    scopes: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    namespaces: Option<Vec<String>>,
}

/// Why the file can't be used.
#[derive(Debug, thiserror::Error)]
pub enum KeysFileError {
    #[error("can't use the file {}", .0.display())]
    Io(PathBuf, #[source] io::Error),
    /// The line with this number is invalid, for this reason.
    #[error("line {1} of {path}: {2}", path = .0.display())]
    Line(PathBuf, usize, String),
    /// A key that should be added is invalid, for this reason.
    #[error("{0}")]
    NewKey(String),
}

impl KeysFile {
    /// Reads the file.
    ///
    /// # Errors
    /// [`KeysFileError`], which names the first invalid line.
    pub fn open(path: &Path) -> Result<Self, KeysFileError> {
        let keys = RwLock::new(parse(path, std::fs::read_to_string(path))?);
        Ok(Self { path: path.to_owned(), keys, removed: Cache::new(MAX_REMOVED) })
    }

    /// Creates a key, and adds its hash to the file. Creates the file if it doesn't exist.
    ///
    /// # Errors
    /// [`KeysFileError`] if the key is invalid, or if the file contains anything but keys.
    pub fn add(
        path: &Path,
        name: String,
        scopes: Vec<String>,
        namespaces: Option<Vec<String>>,
        entropy: &dyn Entropy,
    ) -> Result<ApiKey, KeysFileError> {
        let key = ApiKey::from_random(random_128(entropy));
        let line = Line { name, sha256: hex::encode(ApiKeyHash::of(key.expose()).0), scopes, namespaces };
        line.key().map_err(KeysFileError::NewKey)?;
        let failed = |error| KeysFileError::Io(path.to_owned(), error);
        let mut file = std::fs::File::options().create(true).read(true).append(true).open(path).map_err(failed)?;
        // A pipe or a terminal, such as `/dev/stdout`, can neither be read back nor synced.
        let is_regular = file.metadata().map_err(failed)?.is_file();
        let before = if is_regular { io::read_to_string(&file).map_err(failed)? } else { String::new() };
        let line_break = if before.is_empty() || before.ends_with('\n') { "" } else { "\n" };
        parse(path, Ok(before))?;
        let line = serde_json::to_string(&line).map_err(|error| failed(error.into()))?;
        file.write_all(format!("{line_break}{line}\n").as_bytes()).map_err(failed)?;
        if is_regular {
            file.sync_all().map_err(failed)?;
            sync_directory_of(path).map_err(failed)?;
        }
        Ok(key)
    }

    /// Finds the key with this hash.
    pub fn find(&self, hash: ApiKeyHash) -> Option<Arc<Identity>> {
        self.keys.read().get(&hash).cloned()
    }

    /// Finds a key that has left the file since the start.
    pub(crate) fn find_removed(&self, hash: ApiKeyHash) -> Option<Arc<Identity>> {
        self.removed.get(&hash)
    }

    /// Follows the changes of the file; never returns.
    pub async fn watch(self: Arc<Self>, metrics: KeyMetrics) {
        let mut file = WatchedFiles::new(vec![self.path.clone()], u64::MAX);
        let mut error = None;
        loop {
            if let Some(Settled { mut contents, is_new: true }) = file.read().await {
                let text = contents.remove(0).and_then(|bytes| io::read_to_string(&bytes[..]));
                let keys = parse(&self.path, text);
                error = keys.as_ref().err().map(|error| Chain(error).to_string());
                self.apply(keys, &metrics);
            }
            metrics.file_reads.note_error(error.clone());
        }
    }

    fn apply(&self, keys: Result<Keys, KeysFileError>, metrics: &KeyMetrics) {
        metrics.file_broken.set(u8::from(keys.is_err()));
        match keys {
            Ok(keys) => {
                let (count, mut names) = (keys.len(), Vec::new());
                for (hash, sender) in self.keys.read().iter().filter(|(hash, _)| !keys.contains_key(hash)) {
                    self.removed.insert(*hash, Arc::clone(sender));
                    names.push(sender.name.to_string());
                }
                *self.keys.write() = keys;
                names.sort_unstable();
                let removed = names.len();
                let removed_names = (removed > 0).then(|| names[..removed.min(MAX_LOGGED_NAMES)].join(", "));
                tracing::info!(keys = count, removed, removed_names, "read the file of API keys");
            }
            Err(error) => {
                tracing::error!(error = %Chain(&error), "the file of API keys is broken; the previous keys stay valid");
            }
        }
    }
}

/// Parses the text of a file. Skips empty lines, and comments that begin with `#`.
fn parse(path: &Path, text: io::Result<String>) -> Result<Keys, KeysFileError> {
    let text = text.map_err(|error| KeysFileError::Io(path.to_owned(), error))?;
    let lines = (1..).zip(text.trim_start_matches('\u{feff}').lines().map(str::trim));
    let mut keys = Keys::new();
    for (number, line) in lines.filter(|(_, line)| !line.is_empty() && !line.starts_with('#')) {
        let invalid = |reason| KeysFileError::Line(path.to_owned(), number, reason);
        // The parser's message would quote the line, into which somebody may have pasted a key.
        let line: Line = serde_json::from_str(line).map_err(|error| {
            let example = r#"{"name": "…", "sha256": "…", "scopes": ["ids"], "namespaces": ["…"]}"#;
            invalid(format!("it is invalid at column {}; write it as {example}", error.column()))
        })?;
        let (hash, identity) = line.key().map_err(invalid)?;
        if keys.insert(hash, Arc::new(identity)).is_some() {
            return Err(invalid("an earlier line has the same `sha256`; remove one of them".to_owned()));
        }
    }
    Ok(keys)
}

impl Line {
    fn key(&self) -> Result<(ApiKeyHash, Identity), String> {
        let name = self.name.parse().map_err(|error| format!("`name`: {error}"))?;
        let hash = parse_hash(&self.sha256).ok_or("`sha256` must be the key's SHA-256 hash, 64 hexadecimal digits")?;
        if hash == ApiKeyHash::of("") {
            return Err("`sha256` is the hash of an empty key; hash the key again".to_owned());
        }
        // Keys in a file can't have link scopes: links need an owner, and owners are in the database.
        let scope = |name: &String| name.parse().ok().filter(|scope| matches!(scope, Scope::Ids | Scope::Admin));
        let scopes = self.scopes.iter().map(scope).collect::<Option<Scopes>>().filter(|scopes| !scopes.is_empty());
        let scopes = scopes.ok_or("a key in a file must have the scope `ids` or `admin`, and no other")?;
        let namespaces = Namespaces::parse(self.namespaces.as_deref(), scopes).map_err(|error| error.to_string())?;
        let nobody = Team { id: OwnerId::ANONYMOUS, name: Title::from_stored("anonymous".to_owned()) };
        let owner = if scopes.allow(Scope::Admin) { Team::admin() } else { nobody };
        Ok((hash, Identity { namespaces, ..Identity::of_key(name, owner, scopes) }))
    }
}

fn parse_hash(text: &str) -> Option<ApiKeyHash> {
    hex::decode(text).ok()?.try_into().ok().map(ApiKeyHash)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invalid_line_is_named_but_not_quoted() {
        let valid =
            format!(r#"{{"name": "a", "sha256": "{}", "scopes": ["ids"], "namespaces": ["a"]}}"#, "ab".repeat(32));
        let read = |line: &str| parse(Path::new("keys"), Ok(format!("\u{feff}# ours\r\n\r\n{valid}\r\n{line}")));
        assert_eq!(read("").unwrap().len(), 1);
        for (line, reason) in [
            (valid.clone(), "the same `sha256`"),
            ("\"stint_secret\"".to_owned(), "write it as"),
            (valid.replace("namespaces", "namespace"), "write it as"),
            (valid.replace(&"ab".repeat(32), "stint_secret"), "64 hexadecimal digits"),
            (valid.replace("ids", "links:read"), "`ids` or `admin`"),
            (valid.replace("ids", "admin"), "can't have the scope `admin`"),
            (valid.replace("[\"a\"]", "[]"), "name 1 to 100"),
            (valid.replace("[\"a\"]", "[\"a,b\"]"), "matches no namespace"),
        ] {
            let error = read(&line).unwrap_err().to_string();
            assert!(
                error.starts_with("line 4 of keys: ") && error.contains(reason) && !error.contains("secret"),
                "{error}"
            );
        }
    }
}
