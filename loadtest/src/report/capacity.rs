//! The verdict on `--steady 500,1000,2000`: the highest rate that the servers hold.

use super::{Limit, Summary};
use crate::numbers::number;

impl Summary {
    /// Combines the steps, of which only the last may have failed. `rates` also has those that didn't run.
    pub(crate) fn of_steps(steps: Vec<Self>, rates: &[u32]) -> Self {
        let failed = steps.iter().find(|step| !step.passed);
        // Servers that give wrong answers hold no rate, and that may show only at a high one.
        let is_wrong = failed.is_some_and(|step| step.wrong > 0);
        let holds = steps.iter().filter(|step| step.passed && !is_wrong).map(Self::rate).max();
        let capacity = Some(sentence(holds, failed));
        let holds_per_second = Some(holds.unwrap_or_default());
        let limited_by = failed.and_then(|step| step.limited_by);
        let clicks_counted = steps.iter().map(|step| step.clicks_counted).sum();
        let mut settings = steps[steps.len() - 1].details.settings.clone();
        settings.insert("--steady", rates.iter().map(u32::to_string).collect::<Vec<_>>().join(","));
        let all = Self::of_all(steps[0].scenario, steps);
        let mut summary = Self { clicks_counted, limited_by, holds_per_second, capacity, ..all };
        summary.details.settings = settings;
        summary
    }

    /// Whether a step has failed only by being slow, and might pass with more users.
    pub(crate) fn may_lack_users(&self) -> bool {
        let is_slow = self.details.thresholds.iter().any(|it| it.is_about_speed() && !it.met);
        let are_busy = self.limited_by.map_or(self.were_users_busy, |limit| limit == Limit::Users);
        is_slow && are_busy && self.failed == 0 && !self.was_interrupted()
    }

    /// The rate of a step.
    pub(super) fn rate(&self) -> u32 {
        self.schedule.map_or(0, |schedule| schedule.steady)
    }
}

fn sentence(holds: Option<u32>, failed: Option<&Summary>) -> String {
    let holds = holds.map(|rate| number(rate.into()));
    let Some(step) = failed else {
        return format!("Holds at least {} a second: try higher rates.", holds.unwrap_or_default());
    };
    let rate = number(step.rate().into());
    let missed = step.details.thresholds.iter().find(|threshold| !threshold.met);
    // Whether the step shows a limit of the servers, and why it failed.
    let (is_limit, cause) = match (step.limited_by, missed) {
        _ if step.wrong > 0 => return format!("At {rate} a second, {} answers were wrong.", number(step.wrong)),
        _ if step.was_interrupted() => (false, "the run was interrupted".to_owned()),
        (Some(Limit::Users), _) => (false, "there were too few --users".to_owned()),
        (Some(Limit::LoadMachine), _) => (false, "the load machine was too busy".to_owned()),
        (None, Some(threshold)) => (true, threshold.measured.clone()),
        (None, None) => (false, step.broken.first().cloned().unwrap_or_default()),
    };
    // Two numbers with only a comma between them are hard to read.
    let at =
        if cause.starts_with(|first: char| first.is_ascii_digit()) { format!("{rate} a second") } else { rate.clone() };
    match (holds, is_limit) {
        (Some(holds), true) => format!("Holds {holds} a second; at {at}, {cause}."),
        (Some(holds), false) => format!("Holds at least {holds} a second; at {at}, {cause}."),
        (None, true) => format!("Doesn't hold {rate} a second: {cause}."),
        (None, false) => format!("No rate has passed: at {rate} a second, {cause}."),
    }
}
