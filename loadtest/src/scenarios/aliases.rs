//! Several users request the same alias at once, each for its own URL. Exactly one must get it, and the alias must then
//! lead to that user's URL.

use std::sync::Arc;

use goose::goose::{GooseUser, TransactionResult};

use super::exchange::{Call, exchange};
use super::follow;
use super::user::session;
use crate::run::Run;
use crate::verify::aliases::{AliasResult, FinishedAlias};
use crate::verify::answer::Link;
use crate::verify::counts::Count;
use crate::verify::fault::Fault;
use crate::verify::ledger::LinkKind;
use crate::wire::{CreateRequest, Reply};

/// Requests an alias for which other users compete. The user who gets the last answer then follows the alias through
/// another server.
pub(super) async fn request_alias(run: Arc<Run>, user: &mut GooseUser) -> TransactionResult {
    let target = session(user).target;
    let (number, _) = run.aliases.lock().next_request();
    let alias = run.alias(number);
    let url = run.new_url();
    let request = CreateRequest { url: &url, alias: Some(&alias), reuse: None, tags: &[] };
    let request = run.api.create(&run.targets[target], &request);
    let mut recorded = false;
    let check = |reply: &Reply| {
        let result = result_of(&run, &alias, &url, reply)?;
        recorded = true;
        run.aliases.lock().note(&alias, result)
    };
    let call = Call::post("/api/v1/links (alias)", request, &[(Count::Created, 1)]);
    let answer = exchange(&run, user, call, check).await;
    let decided = match answer {
        Ok(decided) => decided,
        Err(error) => {
            if !recorded {
                // The result is ignored, so the alias's redirect may go unchecked. This request already counts as
                // failed.
                let _ = run.aliases.lock().note(&alias, AliasResult::Unknown);
            }
            return Err(error);
        }
    };
    match decided.and_then(link) {
        Some(link) => follow::send(&run, user, run.next_target(target), &link).await,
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
pub(crate) async fn check_unfinished_aliases(run: &Run) {
    let unfinished = run.aliases.lock().take_unfinished();
    for decided in unfinished {
        let link = match decided.map(link) {
            Ok(Some(link)) => link,
            Ok(None) => continue,
            Err(fault) => {
                run.note_failure("aliases", &fault, &[]);
                continue;
            }
        };
        run.note_request(None);
        let request = run.api.follow(&run.targets[0], &link.code);
        let followed = Reply::to(request).await.and_then(|reply| run.note_redirect(&link, &reply));
        if let Err(fault) = followed {
            let what = format!("GET {}/{}", run.targets[0], link.code);
            run.note_failure(&what, &fault, &[(Count::Followed, 1)]);
        }
    }
}
