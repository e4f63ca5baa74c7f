//! Judges one run.

use std::time::Duration;

use super::details::{Details, SHARES};
use super::{Drift, Schedule, Summary, timestamp, words};
use crate::cli::ScenarioName;
use crate::numbers::{as_f64, milliseconds, per_second, rounded};
use crate::pace::Pace;
use crate::run::{Disturbance, Failures, Run, Times};
use crate::verify::counts::Count;
use crate::verify::limits::{Evidence, Limit};
use crate::verify::thresholds::{Measured, SecondHalf, Threshold, Thresholds};

/// Some target must have answered correctly within this time before the end of the run.
const RECOVERED_WITHIN: Duration = Duration::from_secs(2);

/// What was found out about a run, besides the results of its requests.
#[derive(Debug, Default)]
pub(crate) struct Findings {
    /// The failed checks that don't concern a single request.
    pub(crate) broken: Vec<String>,
    pub(crate) counts_compared: bool,
    pub(crate) clicks_counted: Option<u64>,
    pub(crate) drift: Option<Drift>,
    /// For a run with a rate: the time over which its requests were spread.
    pub(crate) scheduled: Option<Duration>,
    /// How late the load test's timers rang, and its share of the machine's CPU time.
    pub(crate) timers_late: Duration,
    pub(crate) cpu: f64,
    /// For a step of several rates: the servers' lowest mean response time in the earlier steps.
    pub(crate) baseline: Option<Duration>,
}

impl Summary {
    /// The verdict on one run.
    pub(crate) fn new(run: &Run, findings: Findings) -> Self {
        let (counts, times, failures) = (run.counts(), run.times.lock(), run.failures.lock());
        let (endings, began) = (times.all.endings, run.begin());
        let rate_seconds = findings.scheduled.unwrap_or(times.elapsed).as_secs_f64();
        let correct_per_second = per_second(endings.correct, rate_seconds);
        let thresholds = thresholds(run, &times, failures.count, correct_per_second);
        let (limited_by, notes) = advice(run, &times, &findings, &thresholds);
        let mut broken = findings.broken;
        broken.extend(thresholds.iter().filter(|it| !it.met).map(|it| it.broken.clone()));
        broken.extend(wrong_answers(&failures, run.plan.options.max_failed));
        broken.extend(final_outage(run, &times));
        let [p50_ms, p95_ms, p99_ms, max_ms] = SHARES.map(|share| milliseconds(times.all.latencies.percentile(share)));
        let details = Details::new(run, &times, thresholds, rate_seconds);
        let sentence =
            |it: &Disturbance| words::disturbance(it, &[&run.plan.targets[it.target].name], began, times.late);
        Self {
            scenario: run.plan.scenario.as_str(),
            requests: endings.sent(),
            failed: failures.count,
            created: counts.get(Count::Created),
            followed: counts.get(Count::Followed),
            duplicates: failures.duplicates,
            p50_ms,
            p95_ms,
            p99_ms,
            max_ms,
            reused: counts.get(Count::Reused),
            ids: counts.get(Count::Ids),
            seconds: rounded(times.elapsed.as_secs_f64()),
            requests_per_second: per_second(endings.sent(), times.elapsed.as_secs_f64()),
            counts_compared: findings.counts_compared,
            passed: broken.is_empty(),
            broken,
            failures: failures.by_cause(),
            clicks_counted: findings.clicks_counted,
            drift: findings.drift,
            started_at: timestamp(began),
            wrong: failures.wrong,
            correct_per_second,
            schedule: schedule(run.pacer.pace, &times),
            order_checked: run.records.ids.rules.ordered,
            out_of_order: failures.out_of_order,
            limited_by,
            disturbances: details.disturbances.iter().map(sentence).collect(),
            notes,
            were_users_busy: times.overdue > u64::midpoint(endings.sent(), endings.unsent),
            name: run.name(),
            details,
            ..Self::default()
        }
    }
}

/// The failed check of a run that ended while all targets were down. `--max-failed` is meant for an outage that passes,
/// and must not let a drill succeed from which the servers never recovered.
fn final_outage(run: &Run, times: &Times) -> Option<String> {
    // Without a schedule, servers that hang get no further requests, so the last one can be long before the end.
    let end = if run.plan.scenario == ScenarioName::Urls {
        times.last_due
    } else {
        times.last_due.max(times.elapsed.min(run.plan.options.duration))
    };
    match times.last_correct {
        _ if times.all.endings.sent() == 0 => Some("no request was sent".to_owned()),
        None => Some("no target answered any request correctly".to_owned()),
        Some(last) if last + RECOVERED_WITHIN < end => Some(format!(
            "no target answered correctly in the last {:.1} s of the run",
            end.abs_diff(last).as_secs_f64()
        )),
        Some(_) => None,
    }
}

fn thresholds(run: &Run, times: &Times, failed: u64, rate: f64) -> Vec<Threshold> {
    let options = &run.plan.options;
    let limits = Thresholds {
        max_failed: options.max_failed,
        p95: options.p95,
        p99: options.p99,
        min_rate: options.min_rate,
        finds_capacity: options.steady.len() > 1,
    };
    let second_half = match run.pacer.pace {
        // The numbers of an interrupted step say nothing about the servers.
        Pace::Steady(rate) if limits.finds_capacity && !run.plan.interruption.has_happened() => Some(SecondHalf {
            due: u64::from(rate) * options.duration.as_secs() / 2,
            answered: times.ended_in_second_half,
        }),
        _ => None,
    };
    limits.compare(&Measured {
        second_half,
        requests: times.all.endings.sent(),
        failed,
        unsent: run.pacer.is_steady().then_some(times.all.endings.unsent),
        p95: times.all.latencies.percentile(0.95),
        p99: times.all.latencies.percentile(0.99),
        rate,
    })
}

/// The failed checks about wrong answers, which no option allows.
fn wrong_answers(failures: &Failures, max_failed: u64) -> impl Iterator<Item = String> {
    let Failures { count, wrong, duplicates, out_of_order, .. } = *failures;
    // Above `--max-failed`, that option's line fails the run already.
    let is_below_limit = count <= max_failed;
    let lines = [
        (duplicates > 0).then(|| format!("{duplicates} codes or IDs were issued twice")),
        (out_of_order > 0).then(|| format!("{out_of_order} answers had IDs that were out of order")),
        (is_below_limit && wrong > duplicates + out_of_order)
            .then(|| format!("{wrong} answers were wrong: --max-failed allows only missing answers, 429 and 5xx")),
    ];
    lines.into_iter().flatten()
}

fn schedule(pace: Pace, times: &Times) -> Option<Schedule> {
    let Pace::Steady(steady) = pace else { return None };
    let [service_p50_ms, service_p95_ms, service_p99_ms, service_max_ms] =
        SHARES.map(|share| milliseconds(times.service.percentile(share)));
    let unsent = times.all.endings.unsent;
    Some(Schedule { steady, unsent, service_p50_ms, service_p95_ms, service_p99_ms, service_max_ms })
}

/// Whether the load test itself was the limit, and what to change about the test.
fn advice(run: &Run, times: &Times, findings: &Findings, thresholds: &[Threshold]) -> (Option<Limit>, Vec<String>) {
    let options = &run.plan.options;
    let endings = times.all.endings;
    let was_too_slow = thresholds.iter().any(|it| it.is_about_speed() && !it.met);
    let was_mostly_late = endings.late > endings.sent() / 2;
    match run.pacer.pace {
        Pace::Steady(rate) if was_too_slow || was_mostly_late => {
            let evidence = Evidence {
                users: options.users(),
                targets: u32::try_from(run.plan.targets.len()).unwrap_or(u32::MAX),
                rate,
                unloaded: times.unloaded(),
                service: times.mean_service(),
                baseline: findings.baseline,
                p99: times.all.latencies.percentile(0.99),
                overdue: as_f64(times.overdue) / as_f64(endings.sent() + endings.unsent),
                timers_late: findings.timers_late,
                cpu: findings.cpu,
            };
            let (limit, advice) = evidence.explanation();
            // If the servers refused too many requests, a faster load test wouldn't have passed either.
            let too_many_failed = thresholds.iter().any(|it| !it.is_about_speed() && !it.met);
            let limit = if too_many_failed { None } else { limit };
            (limit, advice.into_iter().collect())
        }
        Pace::Cap(rate) if options.p95.or(options.p99).is_some() && findings.scheduled.is_some() && !options.smoke => {
            let note = "with --rate, a server that stalls gets fewer requests, so the percentiles hide the stall";
            (None, vec![format!("{note}. Use --steady {rate} instead")])
        }
        _ => (None, Vec::new()),
    }
}
