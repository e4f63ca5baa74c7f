//! Several users request the same alias at once, each for its own URL. Exactly one must get it, and the alias must then
//! lead to that user's URL.

use goose::goose::GooseUser;

use super::exchange::{Call, exchange};
use super::follow;
use super::step::Step;
use super::user::session;
use crate::run::Run;
use crate::verify::aliases::{AliasResult, FinishedAlias};
use crate::verify::answer::Link;
use crate::verify::counts::Count;
use crate::verify::fault::Fault;
use crate::verify::ledger::LinkKind;
use crate::wire::{CreateRequest, Operation, Reply};

/// Requests an alias for which other users compete. The user who gets the last answer then follows the alias through
/// another server.
pub(super) async fn request_alias(run: &Run, user: &mut GooseUser) -> Step {
    let target = session(user).target;
    let (number, _) = run.aliases.lock().next_request();
    let alias = run.alias(number);
    let url = run.records.new_url();
    let request = CreateRequest { url: &url, alias: Some(&alias), reuse: None, tags: &[] };
    let request = run.plan.api.create(run.base(target), &request);
    let mut recorded = false;
    let check = |reply: &Reply| {
        let result = result_of(run, &alias, &url, reply)?;
        recorded = true;
        run.aliases.lock().note(&alias, result)
    };
    let call = Call { operation: Operation::Alias, target, request, possible_counts: &[(Count::Created, 1)] };
    let answer = exchange(run, user, call, check).await;
    let decided = match answer {
        Ok(decided) => decided,
        Err(error) => {
            // This request already counts as failed. If it was the last for its alias, the winner is still checked.
            if !recorded
                && let Ok(Some(decided)) = run.aliases.lock().note(&alias, AliasResult::Unknown)
                && let Some(link) = link(decided)
            {
                run.unfollowed.offer(link, &mut session(user).rng);
            }
            return Err(error);
        }
    };
    match decided.and_then(link) {
        Some(link) => follow::elsewhere(run, user, link).await,
        None => Ok(()),
    }
}

fn result_of(run: &Run, alias: &str, url: &str, reply: &Reply) -> Result<AliasResult, Fault> {
    if reply.status == 409 && reply.problem().starts_with("alias-taken:") {
        return Ok(AliasResult::Lost);
    }
    if reply.status != 201 {
        return Err(reply.wrong_status("201 or 409 alias-taken"));
    }
    let (link, _) = run.note_created(url, Some(alias), LinkKind::Separate, reply)?;
    Ok(AliasResult::Won(link.url))
}

/// The link to follow after the requests for an alias have ended; `None` if the winner isn't known.
fn link(decided: FinishedAlias) -> Option<Link> {
    Some(Link { code: decided.alias, url: decided.url? })
}

/// Checks the aliases for which some requests were still missing when the run ended: each must have one winner too.
/// Returns the winners' links.
pub(super) fn unfinished(run: &Run) -> Vec<Link> {
    let unfinished = run.aliases.lock().take_unfinished();
    let checked = |decided: Result<_, _>| decided.map_err(|fault| run.note_failure("aliases", &fault, &[])).ok();
    unfinished.into_iter().filter_map(checked).filter_map(link).collect()
}
