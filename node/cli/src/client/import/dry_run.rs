//! Finds out what an import would do, by sending its rows to the server as a dry run.

use std::process::ExitCode;

use anyhow::{bail, ensure};
use serde_json::json;
use stint_import::{Change, Forecast, Layout, Options, Outcome, Reader, Record, Row, Summary};

use super::input::{Input, on_thread};
use super::request::{self, RowResult};
use super::rows::Rows;
use crate::args::ImportArgs;
use crate::client::Console;
use crate::client::http::ApiClient;
use crate::client::table::printable;

pub(super) struct DryRun {
    layout: Layout,
    summary: Summary,
    /// Whether the server has checked the rows.
    is_checked: bool,
}

impl DryRun {
    pub(super) async fn of(
        input: &Input,
        options: &Options,
        args: &ImportArgs,
        client: &ApiClient,
        console: &mut Console<'_>,
    ) -> anyhow::Result<Self> {
        let is_checked = match probe(client, args.update).await {
            Err(error) if args.update => return Err(error),
            probed => probed.is_ok(),
        };
        let (all, options) = (input.sample.open()?, Options { finds_duplicates: true, ..options.clone() });
        let (mut forecast, mut summary) = (Forecast::new(&options), Summary::unabridged());
        let mut each_alone = Forecast::new(&Options { finds_duplicates: false, ..options.clone() });
        let reader = on_thread(move || Reader::open(all, &options)).await??;
        let layout = reader.layout();
        let mut rows = Rows::read(reader, 0)?;
        loop {
            let next = rows.next_request(args.rows_per_request(), true).await?;
            let Some(first) = next.first() else { break };
            console.show_progress(format_args!("checking {} {}", layout.unit, first.line));
            let mut outcomes: Vec<_> = next.iter().map(|row| each_alone.of(row, layout.unit)).collect();
            if is_checked {
                ask_server(client, &next, &mut outcomes).await?;
            }
            for (row, alone) in next.iter().zip(outcomes) {
                summary.add(row, alone.map(|alone| forecast.after_earlier_rows(row, layout.unit, alone)).as_ref());
            }
        }
        console.show_progress("");
        Ok(Self { layout: rows.last_layout().unwrap_or(layout), summary, is_checked })
    }

    /// Prints the result. The exit code is the one that the import would have.
    pub(super) fn show(&self, console: &mut Console<'_>) -> anyhow::Result<ExitCode> {
        console.print_lines(self.summary.report(&self.layout).iter().map(|line| printable(line)))?;
        let Summary { created, reused, refused, incomplete, updated, returned, .. } = self.summary;
        let kinds = [(updated - returned, "changed"), (returned, "brought back"), (incomplete, "lacking a name")];
        let kinds: Vec<_> =
            kinds.iter().filter(|(count, _)| *count > 0).map(|(count, kind)| format!("{count} {kind}")).collect();
        let kinds = if kinds.is_empty() { String::new() } else { format!(" ({})", kinds.join(", ")) };
        let unknown = if self.is_checked { "taken names" } else { "taken or reserved names and blocked targets" };
        console.print(format_args!(
            "dry run: {} would be imported{kinds}, {} refused; the server may also refuse {unknown}",
            created + reused + incomplete,
            refused - incomplete
        ))?;
        Ok(if refused == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE })
    }

    /// Lists the deleted links that an update will bring back. At a terminal, the user has to agree.
    pub(super) async fn confirm_returns(&self, console: &mut Console<'_>) -> anyhow::Result<()> {
        if self.summary.returned == 0 {
            return Ok(());
        }
        console.note(
            "these deleted links will work again (if not from the bin, then without their old password and limits):",
        );
        for (line, link) in &self.summary.first_returns {
            console.note(printable(&format!("  {} {line}: {link}", self.layout.unit)));
        }
        ensure!(!console.can_ask() || console.confirm("Bring them back?").await?, "nothing was imported");
        Ok(())
    }
}

/// Fails unless the server supports dry runs and, with `update`, lets the API key update links. Older servers refuse
/// the field `mode`.
async fn probe(client: &ApiClient, update: bool) -> anyhow::Result<()> {
    let mode = json!({ "dry_run": true, "update": update.then_some(["url"]) });
    let row = Record::from_iter([("url", json!("https://example.com/")), ("mode", mode)]);
    match &request::create(client, "import-dry-run", &[&row]).await?[..] {
        [RowResult::Failed { problem }] if problem.status == 403 => bail!("--update isn't allowed: {}", problem.detail),
        [RowResult::Failed { problem }] if problem.field.as_deref() != Some("url") => {
            bail!("the server is of a release without --update; upgrade it")
        }
        _ => Ok(()),
    }
}

/// Sends the rows that passed the local checks to the server as a dry run, and updates their outcomes.
async fn ask_server(client: &ApiClient, rows: &[Row], outcomes: &mut [Option<Outcome>]) -> anyhow::Result<()> {
    let mut requests = Vec::new();
    for (at, row) in rows.iter().enumerate().filter(|(at, _)| outcomes[*at].as_ref().is_some_and(Outcome::has_link)) {
        requests.extend(row.link.iter().flatten().map(|link| (at, link.as_dry_run(), false)));
        requests.extend(row.siblings.iter().map(|link| (at, link.as_dry_run(), true)));
    }
    let mut left = &requests[..];
    while !left.is_empty() {
        let links: Vec<&Record> = left.iter().map(|(_, link, _)| link).collect();
        let results = request::create(client, "import-dry-run", &links).await?;
        ensure!(!results.is_empty(), "the server returned no results; is it a Stint server?");
        let (done, rest) = left.split_at(results.len().min(left.len()));
        for ((at, link, is_sibling), result) in done.iter().zip(results) {
            let row = &rows[*at];
            outcomes[*at] = outcomes[*at].take().map(|known| match result {
result if !is_sibling => result.into_outcome(row),
RowResult::Failed { problem } if known.has_link() => row.lacking(link, problem.status, &problem.kind, &problem.detail),
RowResult::Made { change: Change { was_deleted: true, .. }, .. } if matches!(&known, Outcome::Made { change, .. } if !change.was_deleted) => result.into_outcome(row),
_ => known });
        }
        left = rest;
    }
    Ok(())
}
