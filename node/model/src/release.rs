//! Which release this program is. Several commits of `main` can have the same version.
//!
//! The program sets the commit when it starts. As a constant, it would recompile all crates after each commit.

use std::sync::OnceLock;

/// The version, which the crates, the clients and the chart share.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");

/// The abbreviated commit, and the version with that commit.
static RELEASE: OnceLock<(String, String)> = OnceLock::new();

/// Sets the commit, unless one is set or `commit` is no hash, such as an image's `unknown`.
pub fn set_commit(commit: &str) {
    if commit.len() >= 7 && commit.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        let short = commit.get(..8).unwrap_or(commit);
        RELEASE.get_or_init(|| (short.to_owned(), format!("{VERSION} (commit {short})")));
    }
}

/// The first eight digits of the commit, if it is known.
pub fn commit() -> Option<&'static str> {
    RELEASE.get().map(|(commit, _)| commit.as_str())
}

/// The version for people, such as `0.1.0 (commit 2e878d60)`.
pub fn name() -> &'static str {
    RELEASE.get().map_or(VERSION, |(_, name)| name)
}
