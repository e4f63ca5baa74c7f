//! What a run's files have beyond the line on stdout: its settings, thresholds, and figures by target, by kind of
//! request and by second.

use std::collections::BTreeMap;
use std::time::Duration;

use jiff::Timestamp;
use serde::Serialize;

use super::words;
use crate::cli::ScenarioName;
use crate::numbers::milliseconds;
use crate::pace::Pace;
use crate::run::{Disturbance, Endings, Run, Tally, Times};
use crate::targets::Target;
use crate::verify::thresholds::Threshold;

/// The median, p95, p99 and the maximum.
pub(super) const SHARES: [f64; 4] = [0.5, 0.95, 0.99, 1.0];

/// The details of one run. A report on several runs has only their versions.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct Details {
    /// The load test's version and those of the targets, by their names.
    pub(super) versions: BTreeMap<String, String>,
    /// The options that shape the load. None of them is a secret.
    pub(super) settings: BTreeMap<&'static str, String>,
    pub(super) thresholds: Vec<Threshold>,
    pub(super) by_target: Vec<Row<String>>,
    pub(super) by_request: Vec<Row<String>>,
    /// Each row is named after the second in which it begins.
    pub(super) by_second: Vec<Row<u64>>,
    /// How many seconds each row of `by_second` has. It is 1 up to a run of an hour.
    pub(super) row_seconds: u64,
    /// A correct answer that took longer than this is late.
    pub(super) late_ms: f64,
    #[serde(skip)]
    pub(super) began: Timestamp,
    #[serde(skip)]
    pub(super) disturbances: Vec<Disturbance>,
    /// The limit for p99, if there is one.
    #[serde(skip)]
    pub(super) p99_limit: Option<Duration>,
    /// The correct answers, and the time by which they are divided for the rate.
    #[serde(skip)]
    pub(super) correct: u64,
    #[serde(skip)]
    pub(super) rate_seconds: f64,
    #[serde(skip)]
    pub(super) mean_service: Duration,
    /// The disturbances in words, with simultaneous ones merged, and the number of requests in each.
    #[serde(skip)]
    pub(super) incidents: Vec<(String, u64)>,
}

/// The figures of a group of requests.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Row<Name> {
    pub(super) name: Name,
    pub(super) requests: u64,
    pub(super) failed: u64,
    pub(super) unsent: u64,
    pub(super) late: u64,
    pub(super) p50_ms: f64,
    pub(super) p95_ms: f64,
    pub(super) p99_ms: f64,
    pub(super) max_ms: f64,
}

impl<Name> Row<Name> {
    fn new(name: Name, Tally { endings, latencies }: &Tally) -> Self {
        let [p50_ms, p95_ms, p99_ms, max_ms] = SHARES.map(|share| milliseconds(latencies.percentile(share)));
        let Endings { failed, unsent, late, .. } = *endings;
        Self { name, requests: endings.sent(), failed, unsent, late, p50_ms, p95_ms, p99_ms, max_ms }
    }
}

impl Details {
    pub(super) fn new(run: &Run, times: &Times, thresholds: Vec<Threshold>, rate_seconds: f64) -> Self {
        let targets = &run.plan.targets;
        let version = |target: &Target| Some((target.name.clone(), target.version.clone()?));
        let own_version = ("stint-loadtest".to_owned(), env!("CARGO_PKG_VERSION").to_owned());
        let requests = times.by_operation.iter().map(|(operation, tally)| (operation.name(), tally));
        let disturbances = times.disturbances();
        let describe = |(merged, indexes): &(Disturbance, Vec<usize>)| {
            let names: Vec<_> = indexes.iter().map(|&index| targets[index].name.as_str()).collect();
            (words::disturbance(merged, &names, run.begin(), times.late), merged.endings.disturbed())
        };
        Self {
            versions: targets.iter().filter_map(version).chain([own_version]).collect(),
            settings: settings(run),
            thresholds,
            by_target: targets
                .iter()
                .zip(&times.by_target)
                .map(|(it, tally)| Row::new(it.name.clone(), tally))
                .collect(),
            by_request: requests.map(|((method, path), tally)| Row::new(format!("{method} {path}"), tally)).collect(),
            by_second: (0..)
                .zip(&times.timeline)
                .map(|(row, tally)| Row::new(row * times.row_seconds, tally))
                .collect(),
            row_seconds: times.row_seconds,
            late_ms: milliseconds(times.late),
            began: run.begin(),
            p99_limit: run.plan.options.p99,
            correct: times.all.endings.correct,
            rate_seconds,
            mean_service: times.mean_service(),
            incidents: Disturbance::merge_simultaneous(&disturbances).iter().map(describe).collect(),
            disturbances,
        }
    }

    pub(super) fn of_all<'a>(runs: impl Iterator<Item = &'a Self>) -> Self {
        let mut all = Self::default();
        for (number, run) in runs.enumerate() {
            if number == 0 {
                all.began = run.began;
                all.p99_limit = run.p99_limit;
            }
            all.versions.extend(run.versions.clone());
            all.correct += run.correct;
            all.rate_seconds += run.rate_seconds;
        }
        all
    }
}

fn settings(run: &Run) -> BTreeMap<&'static str, String> {
    let (scenario, options) = (run.plan.scenario, &run.plan.options);
    let mut settings = BTreeMap::from([("--users", options.users().to_string())]);
    match run.pacer.pace {
        Pace::Free => {}
        Pace::Cap(rate) => drop(settings.insert("--rate", rate.to_string())),
        Pace::Steady(rate) => drop(settings.insert("--steady", rate.to_string())),
    }
    if scenario != ScenarioName::Urls {
        settings.insert("--duration", format!("{}s", options.duration.as_secs()));
    }
    if scenario.follows_old_links() {
        settings.extend([("--links", options.links.to_string()), ("--zipf", options.zipf.to_string())]);
    }
    if scenario == ScenarioName::Bulk {
        settings.insert("--bulk-rows", options.bulk_rows.to_string());
    }
    if scenario == ScenarioName::Ids {
        settings.insert("--namespace", options.namespace().to_owned());
        settings.extend(options.count.map(|count| ("--count", count.to_string())));
    }
    settings
}
