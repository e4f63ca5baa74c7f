//! Finds out what an import would do, by sending its rows to the server as a dry run.

use std::collections::HashMap;
use std::process::ExitCode;

use anyhow::{bail, ensure};
use serde_json::json;
use stint_import::{Answer, Forecast, Layout, Options, Outcome, Reader, Record, Row, Summary};

use super::input::{Input, on_thread};
use super::request;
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
    /// The outcomes of the rows that an update must not send, by row number.
    pub(super) final_outcomes: HashMap<u64, Outcome>,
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
            Err(error) => {
                console.note(printable(&format!("warning: the server wasn't asked about the rows: {error}")));
                false
            }
            Ok(()) => true,
        };
        let (all, options) = (input.sample.open()?, Options { finds_duplicates: true, ..options.clone() });
        let (mut forecast, mut summary) = (Forecast::new(&options), Summary::unabridged());
        let reader = on_thread(move || Reader::open(all, &options)).await??;
        let layout = reader.layout();
        let mut rows = Rows::read(reader, 0)?;
        let mut final_outcomes = HashMap::new();
        let (mut answered, mut answers) = (Vec::new(), Vec::new());
        let mut asked = next_rows(&mut rows, &forecast, args).await?;
        while let Some(first) = answered.first().or(asked.first()) {
            console.show_progress(format_args!("checking {} {}", layout.unit, first.line));
            // While the server checks some rows, count the rows before them, and prepare those after them.
            let asking = ask_server(client, if is_checked { &asked } else { &[] });
            let meanwhile = async {
                let mut answers = answers.into_iter();
                for row in answered {
                    let outcome = forecast.of(&row, layout.unit, &mut answers);
                    summary.add(&row, outcome.as_ref());
                    let is_kept = |outcome: &Outcome| !args.dry_run && row.link.is_ok() && outcome.is_final();
                    final_outcomes.extend(outcome.filter(is_kept).map(|outcome| (row.line, outcome)));
                }
                next_rows(&mut rows, &forecast, args).await
            };
            let next;
            (answers, next) = tokio::try_join!(asking, meanwhile)?;
            answered = std::mem::replace(&mut asked, next);
        }
        console.show_progress("");
        Ok(Self { layout: rows.last_layout().unwrap_or(layout), summary, is_checked, final_outcomes })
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

    /// At a terminal, asks before the rows of an unknown host change links of the first domain.
    pub(super) async fn confirm_hosts(&self, args: &ImportArgs, console: &mut Console<'_>) -> anyhow::Result<()> {
        let warnings = self.summary.guessed_hosts();
        if warnings.is_empty() || args.domain.is_some() || !console.can_ask() {
            return Ok(());
        }
        for warning in warnings {
            console.note(printable(&warning));
        }
        ensure!(
            console.confirm("--dry-run lists these links. Change them?").await?,
            "nothing was imported; correct the hosts in the file, or choose their domain with --domain"
        );
        Ok(())
    }

    /// Lists the deleted links that an update will bring back. At a terminal, the user has to agree.
    pub(super) async fn confirm_returns(&self, console: &mut Console<'_>) -> anyhow::Result<()> {
        if self.summary.links.returned == 0 {
            return Ok(());
        }
        console.note(
            "these deleted links will work again (if not from the bin, then without their old password and limits):",
        );
        for (line, link) in &self.summary.first_returns {
            for text in format!("{} {line}: {link}", self.layout.unit).lines() {
                console.note(format_args!("  {}", printable(text)));
            }
        }
        ensure!(!console.can_ask() || console.confirm("Bring them back?").await?, "nothing was imported");
        Ok(())
    }
}

/// Fails unless the server answers and lets the API key create links, or with `update`, update them.
async fn probe(client: &ApiClient, update: bool) -> anyhow::Result<()> {
    let mode = json!({ "dry_run": true, "update": update.then_some(["url"]) });
    let row = Record::from_iter([("url", json!("https://example.com/")), ("mode", mode)]);
    let flag = if update { "--update" } else { "--dry-run" };
    match &request::create(client, "import-dry-run", &[&row]).await?[..] {
        [Answer { problem: Some(problem), .. }] if problem.status == 403 => {
            bail!("{flag} isn't allowed: {}", problem.detail)
        }
        _ => Ok(()),
    }
}

/// The rows for the next request. Empty at the end of the input.
async fn next_rows(rows: &mut Rows, forecast: &Forecast, args: &ImportArgs) -> anyhow::Result<Vec<Row>> {
    let mut next = rows.next_request(args.rows_per_request(), true).await?;
    for row in &mut next {
        forecast.check(row);
        row.mark_as_dry_run();
    }
    Ok(next)
}

/// The server's answers to all requests of these rows.
async fn ask_server(client: &ApiClient, rows: &[Row]) -> anyhow::Result<Vec<Answer>> {
    let (requests, mut answers) = (rows.iter().flat_map(Row::requests).collect::<Vec<_>>(), Vec::new());
    while answers.len() < requests.len() {
        let next = request::create(client, "import-dry-run", &requests[answers.len()..]).await?;
        ensure!(!next.is_empty(), "the server returned no results; is it a Stint server?");
        answers.extend(next);
    }
    Ok(answers)
}
