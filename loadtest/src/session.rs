//! Everything from the first check to the verdict: one run, the steps of `--steady 500,1000`, or the smoke test's
//! scenarios.

mod load;

use std::io::Write;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, ensure};
use reqwest::Url;

use crate::cli::{NEEDS_URLS, Options, ScenarioName};
use crate::connections::{self, Clients};
use crate::interruption::Interruption;
use crate::pace::Pace;
use crate::report::{INTERRUPTED, Reports, Summary, console};
use crate::run::{Plan, Records, Run};
use crate::targets::{Target, namespace};
use crate::verify::ids::IdRules;
use crate::wire::Api;
use crate::{attack, clean_up, targets, terminal};

/// How long each scenario of the smoke test lasts. `urls` takes as long as it needs.
const SMOKE_DURATION: Duration = Duration::from_secs(2);

/// The smoke test uses one in this many lines of the file.
const SMOKE_LINES: usize = 10;

/// The most users that a search for the capacity gives itself.
const MAX_ADDED_USERS: u32 = 4096;
/// More users have helped if they brought this many times the answers.
const WORTH_MORE_USERS: f64 = 1.1;

/// What all runs of a session share.
struct Session<'a> {
    options: &'a Options,
    interruption: &'a Interruption,
    reports: &'a Reports,
    scenarios: Vec<ScenarioName>,
    clients: Clients,
    api: Api,
    targets: Vec<Target>,
    pages: Vec<Url>,
    lines: Vec<String>,
    rules: IdRules,
}

/// Checks the servers, runs the load, and verifies the results. From the start, `--report-dir` has no earlier report
/// that could be taken for this run's.
///
/// # Errors
///
/// If the arguments are wrong, the servers can't be used, or files can't be read or written.
pub async fn run(options: &Options, interruption: &Interruption) -> anyhow::Result<Summary> {
    attack::silence();
    let reports = Reports::begin(options)?;
    let unfinished = |why: String| Summary::unfinished(options, why);
    let ended = match interruption.cancels(Session::prepare(options, interruption, &reports)).await {
        Some(Ok(session)) => Box::pin(session.run()).await,
        Some(Err(mistake)) => Err(mistake),
        None => {
            let summary = unfinished(INTERRUPTED.to_owned());
            console::verdict(&summary);
            Ok(summary)
        }
    };
    match &ended {
        Ok(summary) => reports.write(summary)?,
        // The mistake matters more than a report that can't be written.
        Err(mistake) => drop(reports.write(&unfinished(format!("{mistake:#}")))),
    }
    ended
}

impl<'a> Session<'a> {
    async fn prepare(
        options: &'a Options,
        interruption: &'a Interruption,
        reports: &'a Reports,
    ) -> anyhow::Result<Self> {
        let clients = Clients::new(options.ca_file.as_deref())?;
        let key = targets::key(options)?;
        ensure!(
            key.is_some() || !options.clean_up,
            "--clean-up needs an API key, because anonymous links can't be deleted: set --key-file or STINT_KEY"
        );
        let mut targets = targets::all(options, key.as_deref())?;
        connections::allow_connections(options.users(), targets.len())?;
        let api = Api::new(clients.create()?, key);
        let pages = targets::metrics_pages(options).await?;
        let lines = lines(options)?;
        let scenarios = targets::check(&api, &mut targets, options).await?;
        ensure!(!lines.is_empty() || !scenarios.contains(&ScenarioName::Urls), NEEDS_URLS);
        targets::scrape(&api.client, &pages).await?;
        let mut rules = IdRules::default();
        if scenarios.contains(&ScenarioName::Ids) {
            rules = namespace::prepare(&api, &targets, options).await?;
        }
        Ok(Self { options, interruption, reports, scenarios, clients, api, targets, pages, lines, rules })
    }

    async fn run(&self) -> anyhow::Result<Summary> {
        if !self.options.smoke {
            return self.scenario(self.options.scenario).await;
        }
        let mut summaries = Vec::new();
        for &scenario in &self.scenarios {
            let summary = self.scenario(scenario).await?;
            self.reports.write(&summary)?;
            print(&summary.to_string());
            let was_interrupted = summary.was_interrupted();
            summaries.push(summary);
            if was_interrupted {
                break;
            }
        }
        Ok(Summary::of_all("smoke", summaries))
    }

    /// Runs a scenario at each of its rates until one fails, and then cleans up.
    async fn scenario(&self, scenario: ScenarioName) -> anyhow::Result<Summary> {
        let mut plan = self.plan(scenario);
        let rules = if scenario == ScenarioName::Ids { self.rules.clone() } else { IdRules::default() };
        let records = Arc::new(Records::new(rules));
        let paces = self.options.paces();
        let mut steps: Vec<Summary> = Vec::new();
        for &pace in &paces {
            let baseline = steps.iter().map(Summary::mean_service).min();
            let step = Box::pin(self.step(&mut plan, pace, &records, baseline)).await?;
            self.reports.write(&step)?;
            if paces.len() > 1 {
                console::verdict(&step);
                print(&step.to_string());
            }
            steps.push(step);
            if steps.last().is_some_and(|step| !step.passed) {
                break;
            }
        }
        let mut summary =
            if paces.len() > 1 { Summary::of_steps(steps, &self.options.steady) } else { steps.remove(0) };
        if self.options.clean_up {
            // A second signal may end the clean-up, which must not cost the results.
            self.reports.write(&summary)?;
            summary.note_clean_up(clean_up::clean_up(&plan, &records).await);
        }
        console::verdict(&summary);
        Ok(summary)
    }

    /// Runs one rate. In a search for the capacity without `--users`, a rate that fails while all users are busy runs
    /// again with more, for as long as that brings more answers. Later rates keep these users.
    async fn step(
        &self,
        plan: &mut Plan,
        pace: Pace,
        records: &Arc<Records>,
        baseline: Option<Duration>,
    ) -> anyhow::Result<Summary> {
        let may_add_users = self.options.users.is_none() && self.options.steady.len() > 1;
        let mut rate_before = 0.0;
        loop {
            let run = Arc::new(Run::new(plan.clone(), pace, Arc::clone(records)));
            let step = Box::pin(load::run(&run, &self.pages, baseline)).await?;
            let more = plan.options.users() * 4;
            if !(may_add_users && step.may_lack_users())
                || step.correct_per_second < rate_before * WORTH_MORE_USERS
                || more > MAX_ADDED_USERS
                || connections::allow_connections(more, plan.targets.len()).is_err()
            {
                return Ok(step);
            }
            terminal::warn(&format!(
                "all {} users were busy, so this rate runs again with {more}",
                plan.options.users()
            ));
            (plan.options.users, rate_before) = (Some(more), step.correct_per_second);
        }
    }

    fn plan(&self, scenario: ScenarioName) -> Plan {
        let mut options = self.options.clone();
        if options.smoke {
            options.duration = SMOKE_DURATION;
        }
        let is_used = |target: &&Target| target.port.is_none() || scenario == ScenarioName::Ids;
        Plan {
            scenario,
            options,
            clients: self.clients.clone(),
            api: self.api.clone(),
            targets: self.targets.iter().filter(is_used).cloned().collect(),
            lines: if scenario == ScenarioName::Urls { self.lines.clone() } else { Vec::new() },
            interruption: self.interruption.clone(),
        }
    }
}

/// The lines of `--urls` for this run.
fn lines(options: &Options) -> anyhow::Result<Vec<String>> {
    let Some(path) = &options.urls else { return Ok(Vec::new()) };
    let text = std::fs::read_to_string(path).with_context(|| format!("--urls {} can't be read", path.display()))?;
    let lines = text.trim_start_matches('\u{feff}').lines().map(str::trim).filter(|line| !line.is_empty());
    let lines: Vec<_> = lines.step_by(if options.smoke { SMOKE_LINES } else { 1 }).map(str::to_owned).collect();
    ensure!(!lines.is_empty(), "--urls {} contains no URL", path.display());
    Ok(lines)
}

/// Prints a line on stdout. Ignores errors, for example if stdout is closed.
pub fn print(line: &str) {
    let _ = writeln!(std::io::stdout().lock(), "{line}");
}
