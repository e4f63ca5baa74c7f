//! `stint links import`: creates a link for each line of a file. It can be resumed and uses constant memory.
//!
//! One request creates many links. The progress is saved after each request, so after a crash, only the lines of the
//! next request may have been sent. They are sent again with the same idempotency keys. This creates no second link, as
//! long as the server remembers the keys.

mod domains;
mod doubts;
mod dry_run;
mod from;
mod input;
mod plan;
mod request;
mod results;
mod rows;
mod state;

use std::collections::HashMap;
use std::path::PathBuf;
use std::pin::pin;
use std::process::ExitCode;

use anyhow::{Context, anyhow, ensure};
use dry_run::DryRun;
use input::{Input, on_thread};
use plan::Plan;
use results::Results;
use rows::Rows;
use state::State;
use stint_import::{Layout, Outcome, Reader, Record, Row, Summary};
use stint_model::ports::clock::{Clock, SystemClock};
use stint_model::ports::entropy::{OsEntropy, random_128};
use tokio::signal::unix::{SignalKind, signal};

use crate::args::ImportArgs;
use crate::client::error::ClientError;
use crate::client::http::{ApiClient, PATIENT};
use crate::client::table::printable;
use crate::client::{Connection, Console};

/// The width of the progress bar, in characters.
const BAR: usize = 20;
/// The usual exit code of a program that was stopped by SIGINT.
const EXIT_INTERRUPTED: u8 = 130;

/// An import in progress.
struct Import {
    client: ApiClient,
    state: State,
    state_path: Option<PathBuf>,
    results: Option<Results>,
    /// Whether an earlier run may have created links.
    resumed: bool,
    layout: Layout,
    /// How many rows will get a result. `None` for a stream.
    total: Option<u64>,
    /// See [`DryRun::final_outcomes`].
    final_outcomes: HashMap<u64, Outcome>,
}

/// Returns when the process receives SIGINT or SIGTERM.
async fn interrupted() {
    let Ok(mut terminate) = signal(SignalKind::terminate()) else {
        return std::future::pending().await;
    };
    tokio::select! {
        result = tokio::signal::ctrl_c() => if result.is_err() { std::future::pending().await },
        _ = terminate.recv() => {}
    }
}

/// Runs an import until it is finished or interrupted.
pub(crate) async fn run(
    args: &ImportArgs,
    connection: &Connection,
    console: &mut Console<'_>,
) -> anyhow::Result<ExitCode> {
    match &args.from {
        Some(address) => Box::pin(from::run(address.expose(), args, connection, console)).await,
        None => run_on_input(args, connection, console).await,
    }
}

async fn run_on_input(
    args: &ImportArgs,
    connection: &Connection,
    console: &mut Console<'_>,
) -> anyhow::Result<ExitCode> {
    let mut interrupted = pin!(interrupted());
    let begun = tokio::select! {
        biased;
        () = &mut interrupted => None,
        begun = Box::pin(begin(args, connection, console)) => Some(begun),
    };
    console.show_progress("");
    let (mut import, mut rows) = match begun.transpose()? {
        Some(Begun::Import(begun)) => *begun,
        Some(Begun::DryRun(code)) => return Ok(code),
        None => return Ok(ExitCode::from(EXIT_INTERRUPTED)),
    };
    let end = tokio::select! {
        biased;
        () = interrupted => None,
        result = import.run(&mut rows, console) => Some(result),
    };
    console.show_progress("");
    import.layout = rows.last_layout().unwrap_or(import.layout);
    import.finish(end, console)
}

/// The result of preparing an import: it is ready to run, or it was a dry run and has ended.
enum Begun {
    Import(Box<(Import, Rows)>),
    DryRun(ExitCode),
}

/// Previews the input, and finds the progress of an earlier run. It creates nothing.
async fn begin(args: &ImportArgs, connection: &Connection, console: &mut Console<'_>) -> anyhow::Result<Begun> {
    let client = connection.client(PATIENT)?;
    let mut input = Input::open(&args.input, args.state.is_some()).await?;
    // A pipe with a file name gets no state file, because it can't be read again.
    let state_path = args.state.clone().or_else(|| args.state_path().filter(|_| input.length.is_some()));
    input::check_outputs(&args.input, args.results.as_deref(), state_path.as_deref())?;
    let saved = state_path.as_deref().and_then(State::peek);
    let args = &mut args.clone();
    let plan = agree_on_plan(args, &mut input, &client, saved.as_ref(), console).await?;
    let mut final_outcomes = HashMap::new();
    if args.dry_run || args.update {
        let dry_run = DryRun::of(&input, &plan.options, args, &client, console).await?;
        if args.dry_run {
            return dry_run.show(console).map(Begun::DryRun);
        }
        if saved.is_none() {
            dry_run.confirm_hosts(args, console).await?;
            dry_run.confirm_returns(console).await?;
        }
        final_outcomes = dry_run.final_outcomes;
    }
    let hosts = plan.hosts.clone();
    let (options, total) = plan.approve(console);
    let all = input.take_all().context("cannot read the input")?;
    let reader = on_thread(move || Reader::open(all, &options)).await??;
    let layout = reader.layout();
    // The plan has checked a whole input already.
    if total.is_none() {
        plan::check_flags(args, &layout)?;
    }
    let new = State::new(random_128(&OsEntropy), &connection.place, input.identity, layout.format.name(), args);
    let earlier = state_path.as_deref().map(|path| new.find_earlier(path)).transpose()?.flatten();
    let resumed = earlier.is_some();
    if let Some(earlier) = &earlier {
        if earlier.line > 0 {
            console.note(format_args!("continuing after {} {}", layout.unit, earlier.line));
        }
        if args.update {
            console.note("links that the interrupted request has changed already will count as unchanged");
        }
        if let Some(warning) = earlier.warning(SystemClock.unix_ms()) {
            console.note(warning);
        }
    }
    let kept = earlier.as_ref().and_then(|earlier| earlier.results_length);
    let results = args.results.as_deref().map(|path| Results::open(path, kept)).transpose()?;
    let mut state = earlier.unwrap_or(new);
    state.hosts = hosts;
    let rows = Rows::read(reader, state.offset)?;
    let import = Import { client, state, state_path, results, resumed, layout, total, final_outcomes };
    Ok(Begun::Import(Box::new((import, rows))))
}

/// Makes a plan, and asks the user until no doubt is left. The answers are added to `args`.
async fn agree_on_plan(
    args: &mut ImportArgs,
    input: &mut Input,
    client: &ApiClient,
    saved: Option<&State>,
    console: &mut Console<'_>,
) -> anyhow::Result<Plan> {
    let mut plan = Plan::make(args, input, client, saved, console).await?;
    while let Some(preview) = plan.in_doubt() {
        let answered = doubts::settle(preview, args, console).await?;
        match Plan::make(&answered, input, client, saved, console).await {
            Ok(next) => (plan, *args) = (next, answered),
            // The user can give another answer.
            Err(error) => {
                console.show_progress("");
                console.note(format_args!("that doesn't work: {error:#}"));
            }
        }
    }
    Ok(plan)
}

impl Import {
    async fn run(&mut self, rows: &mut Rows, console: &mut Console<'_>) -> anyhow::Result<()> {
        // Save the state before the first request, so that a run after a crash uses the same idempotency keys.
        self.save()?;
        loop {
            console.show_progress(progress(&self.state.tally, self.total));
            // If the import can be resumed, the same lines must be in the same request each time.
            let mut request = rows.next_request(self.state.jobs, self.state_path.is_some()).await?;
            if request.is_empty() {
                return Ok(());
            }
            if self.state.hosts.check(&self.client, &mut request).await? {
                self.save()?;
            }
            let mut left = &request[..];
            while !left.is_empty() {
                left = &left[self.create(&left[..request::independent(left)]).await?..];
                self.save()?;
            }
        }
    }

    /// Creates the links of these rows and records the results. Returns how many rows are finished. The others were not
    /// processed, and belong into the next request.
    async fn create(&mut self, rows: &[Row]) -> anyhow::Result<usize> {
        let nothing = Record::default();
        // An empty request holds a row's place, because the idempotency keys of later rows depend on their index.
        let sent = rows.iter().map(|row| match &row.link {
            Ok(Some(_)) if self.final_outcomes.contains_key(&row.line) => Some(&nothing),
            Ok(Some(link)) => Some(link),
            _ => None,
        });
        let sent: Vec<Option<&Record>> = sent.collect();
        let links: Vec<_> = sent.iter().copied().flatten().collect();
        let mut results = Vec::new();
        let idempotency_key = format!("import-{}-{}", self.state.import_id, rows[0].line);
        if !links.is_empty() {
            results = request::create(&self.client, &idempotency_key, &links).await?;
        }
        let (mut results, mut outcomes) = (results.into_iter(), Vec::new());
        for (row, sent) in rows.iter().zip(sent) {
            let result = match sent.map(|_| results.next()) {
                Some(None) => break,
                result => result.flatten(),
            };
            outcomes.push(match &row.link {
                Err(refusal) => Some(refusal.clone().into()),
                Ok(None) => None,
                Ok(Some(_)) => self.final_outcomes.remove(&row.line).or_else(|| result.map(|it| row.outcome(it))),
            });
        }
        let finished = outcomes.len();
        request::create_siblings(&self.client, &idempotency_key, &rows[..finished], &mut outcomes).await?;
        for (row, outcome) in rows.iter().zip(outcomes) {
            self.state.tally.add(row, outcome.as_ref());
            if let (Some(outcome), Some(file)) = (&outcome, &mut self.results) {
                file.write(&row.entry(outcome))?;
            }
            (self.state.line, self.state.offset) = (row.line, row.end);
        }
        ensure!(finished > 0, "the server returned no results; is it a Stint server?");
        Ok(finished)
    }

    /// Saves the progress, after the results up to this point were written to disk.
    fn save(&mut self) -> anyhow::Result<()> {
        self.state.results_length = self.results.as_mut().map(Results::commit).transpose()?;
        self.state.progress_unix_ms = SystemClock.unix_ms();
        self.state_path.as_deref().map_or(Ok(()), |path| self.state.save(path))
    }

    /// Reports the result. `end` is `None` if the import was interrupted.
    fn finish(self, end: Option<anyhow::Result<()>>, console: &mut Console<'_>) -> anyhow::Result<ExitCode> {
        let Self { state: State { line, mut tally, .. }, state_path, resumed, layout, .. } = self;
        // Don't list the deleted links that the import has brought back: the user saw them before it began.
        tally.first_returns.clear();
        if line > 0 {
            tally.report(&layout).iter().for_each(|line| console.note(printable(line)));
        }
        if let more @ 1.. = tally.refused.saturating_sub(tally.first_refusals.len() as u64) {
            console.note(format_args!("{more} of the refused rows aren't listed; the file of --results has them all"));
        }
        let how_to_continue = how_to_continue(line, state_path.is_some());
        let remove_state = || match &state_path {
            Some(path) => std::fs::remove_file(path).with_context(|| format!("cannot remove {}", path.display())),
            None => Ok(()),
        };
        match end {
            Some(Ok(())) => {
                remove_state()?;
                console.print(&tally)?;
                Ok(if tally.refused == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE })
            }
            None => {
                console.note(format_args!("stopped; {how_to_continue}"));
                Ok(ExitCode::from(EXIT_INTERRUPTED))
            }
            Some(Err(cause)) if line == 0 && !resumed && proves_no_link_was_created(&cause) => {
                remove_state()?;
                Err(cause)
            }
            Some(Err(cause)) => Err(anyhow!("{cause:#}; {how_to_continue}")),
        }
    }
}

/// A bar with the counts so far, short enough for a terminal of 80 columns.
fn progress(summary: &Summary, total: Option<u64>) -> String {
    let Some(total) = total else { return summary.to_string() };
    let done = summary.created + summary.reused + summary.refused;
    let percent = usize::try_from(done * 100 / total.max(1)).unwrap_or(100).min(100);
    let bar = "#".repeat(percent * BAR / 100);
    format!("[{bar:-<BAR$}] {percent:>3} %  {done} of {total}, {} refused", summary.refused)
}

/// Whether this error of the first request proves that no link was created.
fn proves_no_link_was_created(error: &anyhow::Error) -> bool {
    error.downcast_ref::<ClientError>().is_some_and(|error| {
        matches!(error, ClientError::Unreachable { .. }) || matches!(error.status(), Some(401 | 403))
    })
}

/// Describes how far a stopped import got, and how to continue it.
fn how_to_continue(line: u64, resumable: bool) -> String {
    let done = match line {
        // The server may have carried out a request whose answer never came.
        0 => "the first links may have been imported".to_owned(),
        line => format!("everything up to line {line} was imported"),
    };
    let how = if resumable {
        "run the same command again to continue"
    } else {
        "it can't be continued, because there is no --state file"
    };
    format!("{done}; {how}")
}

#[cfg(test)]
mod tests;
