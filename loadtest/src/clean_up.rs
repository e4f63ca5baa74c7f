//! `--clean-up`: removes the links that a run has created, and their clicks.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures_util::{StreamExt, stream};

use crate::numbers::number;
use crate::run::{Plan, Records};
use crate::verify::fault::Fault;
use crate::verify::ledger::OwnLink;
use crate::wire::{Api, Reply};
use crate::{targets, terminal};

/// How many links are removed at the same time. A reset mostly waits, for the clicks that are still on their way.
const AT_A_TIME: usize = 64;

/// How often a request is sent while the server is too busy for it, and the pause in between.
const ATTEMPTS: usize = 20;
const PAUSE: Duration = Duration::from_millis(500);

/// After this many links that can't be removed, the others aren't tried.
const MOST_FAILURES: usize = 20;

/// What a clean-up has done.
#[derive(Debug)]
pub(crate) struct CleanUp {
    pub(crate) deleted: u64,
    /// How many more links may exist, because requests to create them have failed with an unknown outcome.
    pub(crate) unconfirmed: u64,
    /// A line for the failed checks, if links are left.
    pub(crate) broken: Option<String>,
}

/// Removes the links that an answer has reported as new, through the targets that are alive.
pub(crate) async fn clean_up(plan: &Plan, records: &Records) -> CleanUp {
    let links = std::mem::take(&mut *records.ledger.lock()).into_own_links();
    let (all, deleted) = (links.len() as u64, AtomicU64::new(0));
    let work = async {
        let living = if links.is_empty() { Vec::new() } else { targets::living(&plan.api, &plan.targets).await };
        let removals = links.iter().zip(living.iter().cycle()).map(async |(link, &target)| {
            let removed = remove(&plan.api, &plan.targets[target].base, link).await;
            deleted.fetch_add(removed.is_ok().into(), Ordering::Relaxed);
            removed.err().map(|fault| format!("/{}: {fault}", link.code))
        });
        let failures = stream::iter(removals).buffer_unordered(AT_A_TIME).filter_map(async |failure| failure);
        failures.take(MOST_FAILURES).collect::<Vec<_>>().await
    };
    let progress = || format!("cleaning up: {} of {} links", number(deleted.load(Ordering::Relaxed)), number(all));
    let failures = terminal::showing(progress, work).await;
    let deleted = deleted.into_inner();
    let left =
        |example| format!("{} of {} links weren't cleaned up, such as {example}", number(all - deleted), number(all));
    let unconfirmed = records.unconfirmed_links.load(Ordering::Relaxed);
    CleanUp { deleted, unconfirmed, broken: failures.first().map(left) }
}

/// Resets the link's statistics, and then deletes it. The clicks of a deleted link would stay in the totals for good.
async fn remove(api: &Api, base: &str, link: &OwnLink) -> Result<(), Fault> {
    if link.followed {
        delete(api, base, &format!("links/{}/stats", link.code)).await?;
    }
    delete(api, base, &format!("links/{}", link.code)).await
}

async fn delete(api: &Api, base: &str, path: &str) -> Result<(), Fault> {
    let mut reply = Reply::to(api.delete(base, path)).await?;
    for _ in 1..ATTEMPTS {
        if !matches!(reply.status, 429 | 503) {
            break;
        }
        tokio::time::sleep(PAUSE).await;
        reply = Reply::to(api.delete(base, path)).await?;
    }
    // 410: an earlier attempt has deleted the link.
    if matches!(reply.status, 204 | 410) { Ok(()) } else { Err(reply.wrong_status("204")) }
}
