//! Creates the links to follow, before the load begins.

use futures_util::{StreamExt, stream};

use super::create::POSSIBLE_COUNTS;
use crate::cli::ScenarioName;
use crate::run::Run;
use crate::verify::ledger::LinkKind;
use crate::wire::{CreateRequest, Reply};

/// How many links are created at the same time.
const AT_A_TIME: usize = 16;

/// Each link of the scenario `visitors` has one of this many tags.
const TAGS: usize = 50;

/// Creates the links round-robin over all targets, until the run is interrupted. Reports failures.
pub(crate) async fn create_links(run: &Run) {
    let plan = &run.plan;
    let create = async |number: usize| {
        let url = run.records.new_url();
        let target = &plan.targets[number % plan.targets.len()];
        let tag = (plan.scenario == ScenarioName::Visitors).then(|| format!("loadtest-{}", number % TAGS));
        let request = CreateRequest { url: &url, alias: None, reuse: None, tags: tag.as_slice() };
        let reply = Reply::within_limits(|| plan.api.create(&target.base, &request)).await;
        let created = reply.and_then(|reply| run.note_created(&url, None, LinkKind::Plain, &reply));
        let report = |fault| run.note_failure(&format!("POST {}/api/v1/links", target.name), &fault, POSSIBLE_COUNTS);
        created.map_err(report).ok()
    };
    let numbers = 0..usize::try_from(plan.options.links).unwrap_or(usize::MAX);
    let numbers = numbers.take_while(|_| !plan.interruption.has_happened());
    let created = stream::iter(numbers.map(create)).buffer_unordered(AT_A_TIME);
    let links = created.filter_map(async |created| Some(created?.0)).collect().await;
    run.records.set_links(links, plan.options.zipf);
}
