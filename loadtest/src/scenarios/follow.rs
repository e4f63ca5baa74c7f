//! Follows links: old ones by their popularity, and new ones through another target than the one that created them.

use std::sync::atomic::{AtomicBool, Ordering};

use futures_util::{StreamExt, stream};
use goose::goose::GooseUser;
use reqwest::RequestBuilder;

use super::exchange::{Call, exchange};
use super::step::{Halt, Step};
use super::user::session;
use crate::run::Run;
use crate::targets;
use crate::verify::answer::Link;
use crate::verify::counts::Count;
use crate::verify::fault::Kind;
use crate::wire::{Operation, Reply};

/// What the servers may have counted if the answer to following a link is lost.
const POSSIBLE_COUNTS: &[(Count, u64)] = &[(Count::Followed, 1)];

/// The most links that one step of a scenario leaves for another target. A user follows as many before its own step.
const LINKS_PER_STEP: usize = 2;

/// How many links are followed at the same time after the load.
const CHECKS_AT_A_TIME: usize = 16;

/// Follows a link through this user's server. Popular links are chosen more often.
pub(super) async fn follow(run: &Run, user: &mut GooseUser) -> Step {
    let session = session(user);
    let target = session.target;
    let link = run.records.popular_link(&mut session.rng).ok_or(Halt::Over)?;
    send(run, user, target, link).await
}

/// Has a new link followed through the next target.
///
/// On a schedule, the link is left for the users of that target. Otherwise, a target that hangs would soon hold the
/// users of all targets.
pub(super) async fn elsewhere(run: &Run, user: &mut GooseUser, link: Link) -> Step {
    let own = session(user).target;
    let next = run.next_target(own);
    if !run.pacer.is_steady() && session(user).wait_for_slot(run).await.is_ok() {
        return send(run, user, next, &link).await;
    }
    match run.unfollowed.leave(next, link) {
        Ok(()) => Ok(()),
        Err(link) => send(run, user, own, &link).await,
    }
}

/// On a schedule: follows new links that were left for this user's target.
pub(super) async fn links_of_other_targets(run: &Run, user: &mut GooseUser) -> Step {
    let target = session(user).target;
    for _ in 0..if run.pacer.is_steady() { LINKS_PER_STEP } else { 0 } {
        session(user).wait_for_slot(run).await?;
        let Some(link) = run.unfollowed.take(target) else { break };
        send(run, user, target, &link).await?;
    }
    Ok(())
}

async fn send(run: &Run, user: &mut GooseUser, target: usize, link: &Link) -> Step {
    exchange(run, user, call(target, request(run, target, link)), |reply| run.note_redirect(link, reply)).await
}

/// A request that follows `link` through `target`.
pub(super) fn request(run: &Run, target: usize, link: &Link) -> RequestBuilder {
    run.note_following(link);
    run.plan.api.follow(run.base(target), &link.code)
}

pub(super) const fn call(target: usize, request: RequestBuilder) -> Call<'static> {
    Call { operation: Operation::Follow, target, request, possible_counts: POSSIBLE_COUNTS }
}

/// Follows each link through the target with the given index, or through another one if that isn't alive. These requests
/// count for the comparison with the servers' metrics, but not for the rate and the response times.
pub(super) async fn after_the_load(run: &Run, links: Vec<(usize, Link)>) {
    if links.is_empty() {
        return;
    }
    let living = targets::living(&run.plan.api, &run.plan.targets).await;
    // Each further request to a server that hangs would take as long as the first.
    let gives_up = AtomicBool::new(false);
    let check = async |(wanted, link): (usize, Link)| {
        let target = if living.contains(&wanted) { wanted } else { living[wanted % living.len()] };
        let reply = Reply::within_limits(|| request(run, target, &link)).await;
        if let Err(fault) = reply.and_then(|reply| run.note_redirect(&link, &reply)) {
            gives_up.fetch_or(fault.kind == Kind::NoAnswer, Ordering::Relaxed);
            run.note_failure(&format!("GET {}/{}", run.plan.targets[target].name, link.code), &fault, POSSIBLE_COUNTS);
        }
    };
    let links = links.into_iter().take_while(|_| !gives_up.load(Ordering::Relaxed));
    stream::iter(links).for_each_concurrent(CHECKS_AT_A_TIME, check).await;
}
