//! `stint links import --from`: copies the links of a running shortener to a file, and imports that file.
//!
//! The file is kept only while its import can be continued, so that a new import never gets outdated links.

mod download;
mod source;

use std::path::Path;
use std::process::ExitCode;

use anyhow::Context as _;
use stint_import::Format;

use self::source::Source;
use super::{EXIT_INTERRUPTED, interrupted, run_on_input};
use crate::args::{ImportArgs, StdioPath};
use crate::client::{Connection, Console};

/// Imports the links of the server at `address`.
pub(super) async fn run(
    address: &str,
    args: &ImportArgs,
    connection: &Connection,
    console: &mut Console<'_>,
) -> anyhow::Result<ExitCode> {
    let address = source::address(address)?;
    let path = download::path(&address, args.state.as_deref().and_then(Path::parent).unwrap_or(Path::new("")));
    let args = ImportArgs { input: StdioPath::File(path.clone()), format: Format::Ndjson, ..args.clone() };
    let can_continue = || path.exists() && args.state_path().is_some_and(|state| state.exists());
    if can_continue() {
        console.note("using the links that the interrupted import has read; import once more to get newer ones");
    } else {
        let downloading = async {
            let source = Source::open(&address, connection.from_key.as_ref()).await?;
            let links = download::run(&source, &path, console).await?;
            anyhow::Ok(format!("read {links} links from {}", source.name()))
        };
        let done = tokio::select! {
            biased;
            () = interrupted() => None,
            done = downloading => Some(done),
        };
        console.show_progress("");
        let Some(done) = done.transpose()? else {
            console.note("stopped; nothing was imported yet; run the same command again to continue");
            return Ok(ExitCode::from(EXIT_INTERRUPTED));
        };
        console.note(done);
    }
    let outcome = run_on_input(&args, connection, console).await;
    if !can_continue() {
        std::fs::remove_file(&path).with_context(|| format!("cannot remove {}", path.display()))?;
    }
    outcome
}
