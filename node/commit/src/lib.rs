//! Finds the commit that the program is built from.
//!
//! This is a macro, so that a new commit recompiles only `main.rs`. A build script would also recompile the library and
//! the tests of its package.

use std::path::Path;
use std::process::Command;

use proc_macro::TokenStream;

/// Expands to the commit of this checkout, as an `Option<&str>`. It is `None` without git, and if the source is only a
/// part of another repository.
#[proc_macro]
pub fn commit(_: TokenStream) -> TokenStream {
    expression().as_deref().unwrap_or("None").parse().expect("both are Rust")
}

fn expression() -> Option<String> {
    git(&["ls-files", "--full-name", "Cargo.toml"]).filter(|path| path == "node/Cargo.toml")?;
    let (commit, dir) = (git(&["rev-parse", "HEAD"])?, git(&["rev-parse", "--absolute-git-dir"])?);
    // cargo watches included files. Each move of `HEAD` changes its log, or without a log, the index.
    let watched =
        ["logs/HEAD", "index"].into_iter().map(|file| format!("{dir}/{file}")).find(|it| Path::new(it).exists())?;
    Some(format!("{{ const _: &[u8] = include_bytes!({watched:?}); Some({commit:?}) }}"))
}

fn git(arguments: &[&str]) -> Option<String> {
    let package = std::env::var_os("CARGO_MANIFEST_DIR")?;
    let output = Command::new("git").args(arguments).current_dir(package).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim_end().to_owned())
}
