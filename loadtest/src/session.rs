//! One run from the first check to the verdict. The smoke test runs all scenarios in turn.

use std::convert::Infallible;
use std::io::Write;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, ensure};
use futures_util::{StreamExt, stream};
use goose::is_killswitch_triggered;
use reqwest::Url;

use crate::cli::{Options, ScenarioName};
use crate::measurement::Measurement;
use crate::report::console;
use crate::report::{Drift, Summary, number};
use crate::run::{Run, percentile};
use crate::scenarios::visitors;
use crate::verify::answer::Link;
use crate::verify::clicks::ClickCheck;
use crate::verify::counts::Count;
use crate::verify::ledger::LinkKind;
use crate::verify::metrics::Snapshot;
use crate::wire::{Api, CreateRequest, Reply};
use crate::{attack, scenarios, targets, terminal};

/// How long each scenario of the smoke test lasts. `urls` takes as long as it needs.
const SMOKE_DURATION: Duration = Duration::from_secs(2);

/// The smoke test uses one in this many lines of the file.
const SMOKE_LINES: usize = 10;

/// How many links are created at the same time before the load begins.
const WARM_UP_AT_A_TIME: usize = 16;

/// What all runs of a session share.
struct Session {
    options: Options,
    api: Api,
    bases: Vec<String>,
    pages: Vec<Url>,
    lines: Vec<String>,
}

/// Checks the servers, runs the load, and verifies the results.
///
/// # Errors
///
/// If the arguments are wrong, the servers can't be used, or files can't be read or written.
pub async fn run(options: &Options) -> anyhow::Result<Summary> {
    attack::silence();
    let scenarios = if options.smoke { ScenarioName::ALL.to_vec() } else { vec![options.scenario] };
    let session = Session {
        api: Api::new(targets::client(options)?, targets::key(options)?),
        bases: targets::bases(options)?,
        pages: targets::metrics_pages(options).await?,
        lines: lines(options)?,
        options: options.clone(),
    };
    if let Some(dir) = &options.report_dir {
        std::fs::create_dir_all(dir).with_context(|| format!("--report-dir {} can't be created", dir.display()))?;
    }
    targets::check(&session.api, &session.bases, &scenarios, &options.namespace).await?;
    session.counters().await?;
    if !options.smoke {
        return Box::pin(session.run(options.scenario)).await;
    }
    let mut summaries = Vec::new();
    for scenario in scenarios {
        let summary = Box::pin(session.run(scenario)).await?;
        print(&summary.to_string());
        let interrupted = summary.broken.iter().any(|line| line == INTERRUPTED);
        summaries.push(summary);
        if interrupted {
            break;
        }
    }
    let summary = Summary::of_all("smoke", summaries);
    session.write(&summary)?;
    Ok(summary)
}

const INTERRUPTED: &str = "the run was interrupted";

impl Session {
    /// Runs one scenario, including the comparison of counts.
    async fn run(&self, scenario: ScenarioName) -> anyhow::Result<Summary> {
        let mut options = self.options.clone();
        if options.smoke {
            options.duration = SMOKE_DURATION;
        }
        let compare = !self.pages.is_empty() && !options.shared;
        let before = if compare { Some(self.counters().await) } else { None };
        let lines = if scenario == ScenarioName::Urls { self.lines.clone() } else { Vec::new() };
        let mut run = Run::new(scenario, options, self.api.clone(), self.bases.clone(), lines);
        if scenario.follows_old_links() {
            let warm = terminal::showing(
                || format!("{} links created", number(run.counts().get(Count::Created))),
                warm_up(&run),
            )
            .await;
            run.set_links(warm);
        }
        let run = Arc::new(run);
        let (mut broken, mut drift, mut compared) = (Vec::new(), None, false);
        if scenario.follows_old_links() && run.links.is_empty() {
            broken.push("no link could be created, so none could be followed".to_owned());
        } else {
            drift = terminal::showing(|| console::progress(&run), Box::pin(self.load(&run))).await?;
            if is_killswitch_triggered() && !run.is_finished() {
                broken.push(INTERRUPTED.to_owned());
            }
            scenarios::check_unfinished_aliases(&run).await;
        }
        if let Some(before) = before {
            match (before, self.counters().await) {
                (Ok(before), Ok(after)) => {
                    compared = true;
                    broken.extend(run.counts().compare(&before, &after, &run.options.namespace));
                }
                (Err(error), _) | (_, Err(error)) => broken.push(format!("{error:#}")),
            }
        }
        let mut clicks_counted = None;
        if scenario == ScenarioName::Visitors && !is_killswitch_triggered() {
            let check = terminal::showing(|| "checking the statistics".to_owned(), visitors::check_clicks(&run)).await;
            broken.extend(check.as_ref().map_or_else(|| Some(INTERRUPTED.to_owned()), ClickCheck::broken));
            clicks_counted = check.filter(|check| check.unreadable.is_none()).map(|check| check.counted);
        }
        let summary = Summary { clicks_counted, ..Summary::new(&run, broken, compared, drift) };
        console::verdict(&summary);
        self.write(&summary)?;
        Ok(summary)
    }

    /// Runs the load. For `soak`, also measures the servers.
    async fn load(&self, run: &Arc<Run>) -> anyhow::Result<Option<Drift>> {
        let mut measurements = None;
        let watch = async {
            measurements = self.measure_twice(run).await;
            std::future::pending::<Infallible>().await
        };
        // If the run is interrupted, the servers are no longer measured.
        tokio::select! {
            attacked = attack::attack(run, run.options.report_dir.as_deref()) => attacked?,
            never = watch => match never {},
        }
        Ok(measurements.map(|measurements| drift_of(run, &measurements)))
    }

    async fn counters(&self) -> anyhow::Result<Snapshot> {
        targets::scrape(&self.api.client, &self.pages).await
    }

    /// For the scenario `soak`: measures the servers in the middle of the first and of the last tenth of the run.
    async fn measure_twice(&self, run: &Run) -> Option<[Measurement; 2]> {
        if run.scenario != ScenarioName::Soak {
            return None;
        }
        let duration = run.options.duration;
        let measure_after = async |wait: Duration| {
            tokio::time::sleep(wait).await;
            Measurement::now(&self.api.client, &self.pages, &run.options.server_pids).await
        };
        Some([measure_after(duration / 20).await, measure_after(duration * 9 / 10).await])
    }

    fn write(&self, summary: &Summary) -> anyhow::Result<()> {
        self.options.report_dir.as_deref().map_or(Ok(()), |dir: &Path| summary.write(dir))
    }
}

/// The lines of `--urls` for this run.
fn lines(options: &Options) -> anyhow::Result<Vec<String>> {
    let Some(path) = &options.urls else { return Ok(Vec::new()) };
    let text = std::fs::read_to_string(path).with_context(|| format!("--urls {} can't be read", path.display()))?;
    let lines = text.lines().filter(|line| !line.trim().is_empty()).map(str::to_owned);
    let lines: Vec<_> = lines.step_by(if options.smoke { SMOKE_LINES } else { 1 }).collect();
    ensure!(!lines.is_empty(), "--urls {} contains no URL", path.display());
    Ok(lines)
}

/// Creates the links to follow, round-robin over all servers. Reports failures.
async fn warm_up(run: &Run) -> Vec<Link> {
    let create = async |number: usize| {
        let url = run.new_url();
        let base = &run.targets[number % run.targets.len()];
        let tag = (run.scenario == ScenarioName::Visitors).then(|| format!("loadtest-{}", number % visitors::TAGS));
        let request = CreateRequest { url: &url, alias: None, reuse: None, tags: tag.as_slice() };
        let reply = Reply::within_limits(|| run.api.create(base, &request)).await;
        match reply.and_then(|reply| run.note_created(&url, None, LinkKind::Plain, &reply)) {
            Ok((link, _)) => Some(link),
            Err(fault) => {
                run.note_failure(
                    &format!("POST {base}/api/v1/links"),
                    &fault,
                    &[(Count::Created, 1), (Count::Reused, 1)],
                );
                None
            }
        }
    };
    let numbers = 0..usize::try_from(run.options.links).unwrap_or(usize::MAX);
    let links = stream::iter(numbers.map(create)).buffer_unordered(WARM_UP_AT_A_TIME);
    links.filter_map(async |link| link).collect().await
}

fn drift_of(run: &Run, measurements: &[Measurement; 2]) -> Drift {
    let times = run.times();
    Drift::new([&times.first_tenth, &times.last_tenth].map(|tenth| percentile(tenth, 0.99)), measurements)
}

/// Prints a line on stdout. Ignores errors, for example if stdout is closed.
pub fn print(line: &str) {
    let _ = writeln!(std::io::stdout().lock(), "{line}");
}
