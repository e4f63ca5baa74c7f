//! The scenarios: what each user repeats until the run ends.

mod aliases;
mod bulk;
mod create;
mod exchange;
mod follow;
mod ids;
mod mixed;
mod step;
mod urls;
mod user;
pub(crate) mod visitors;
pub(crate) mod warm_up;

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use goose::goose::{GooseUser, Scenario, Transaction, TransactionResult};

use self::step::{Halt, Step};
use self::user::session;
use crate::cli::ScenarioName;
use crate::run::Run;

/// How long a user with nothing left to send waits, before goose checks again whether the run has ended.
const IDLE: Duration = Duration::from_millis(20);

/// The scenario of this run.
pub(crate) fn scenario(run: &Arc<Run>) -> Scenario {
    let name = run.plan.scenario.as_str();
    let begin = transaction(run, "begin", |run, user| Box::pin(user::begin(run, user)));
    let repeat = transaction(run, name, |run, user| Box::pin(repeat(run, user)));
    let finish = transaction(run, "finish", |run, user| Box::pin(finish(run, user)));
    Scenario::new(name)
        .register_transaction(begin.set_on_start())
        .register_transaction(repeat)
        .register_transaction(finish.set_on_stop())
}

/// After the load, follows the new links that no user has followed, and the winners of the aliases that were still open.
pub(crate) async fn check_unfollowed(run: &Run) {
    let mut links = run.unfollowed.take_all();
    links.extend(aliases::unfinished(run).into_iter().enumerate());
    follow::after_the_load(run, links).await;
}

async fn repeat(run: Arc<Run>, user: &mut GooseUser) -> TransactionResult {
    match step(&run, user).await {
        Ok(()) => Ok(()),
        Err(Halt::Failed(error)) => Err(error),
        Err(Halt::Over) => {
            user::wait_for_the_others(&run, user).await;
            tokio::time::sleep(IDLE).await;
            Ok(())
        }
    }
}

/// Sends the rest of the slots. goose's time ends a little earlier, because it begins before the first request.
async fn finish(run: Arc<Run>, user: &mut GooseUser) -> TransactionResult {
    if run.pacer.scheduled().is_some() {
        while !matches!(step(&run, user).await, Err(Halt::Over)) {}
        user::wait_for_the_others(&run, user).await;
    }
    Ok(())
}

/// Does the scenario's requests once. The user first waits for its slot, so that it decides what to send only then.
async fn step(run: &Run, user: &mut GooseUser) -> Step {
    follow::links_of_other_targets(run, user).await?;
    session(user).wait_for_slot(run).await?;
    session(user).iteration += 1;
    match run.plan.scenario {
        ScenarioName::Create => create::create(run, user).await,
        ScenarioName::Follow => follow::follow(run, user).await,
        // `soak` has the same users as `mixed`, but takes additional measurements.
        ScenarioName::Mixed | ScenarioName::Soak => mixed::create_or_follow(run, user).await,
        ScenarioName::Bulk => bulk::create(run, user).await,
        ScenarioName::Aliases => aliases::request_alias(run, user).await,
        ScenarioName::Ids => ids::draw(run, user).await,
        ScenarioName::Visitors => visitors::visit(run, user).await,
        ScenarioName::Urls => urls::next_line(run, user).await,
    }
}

/// Wraps a function in a goose `Transaction`.
fn transaction<F>(run: &Arc<Run>, name: &str, function: F) -> Transaction
where
    F: for<'u> Fn(Arc<Run>, &'u mut GooseUser) -> BoxFuture<'u, TransactionResult> + Send + Sync + 'static,
{
    let run = Arc::clone(run);
    Transaction::new(Arc::new(move |user| function(Arc::clone(&run), user))).set_name(name)
}
