//! Creates one link per request. Most URLs are new, some are repeated, and some are repeated with `"reuse": false`. A
//! sample of the links is followed after the load.

use goose::goose::GooseUser;

use super::exchange::{Call, exchange};
use super::step::Step;
use super::user::session;
use crate::run::Run;
use crate::verify::answer::Link;
use crate::verify::counts::Count;
use crate::verify::fault::{Fault, Kind};
use crate::verify::ledger::{LinkKind, Outcome};
use crate::wire::{CreateRequest, Operation, Reply};

/// What the servers may have counted if the answer to a create is lost.
pub(super) const POSSIBLE_COUNTS: &[(Count, u64)] = &[(Count::Created, 1), (Count::Reused, 1)];

/// Creates a link, usually for a new URL. Two requests in ten repeat the previous URL: the fifth with `"reuse": false`,
/// and the tenth to get the same link back.
pub(super) async fn create(run: &Run, user: &mut GooseUser) -> Step {
    let iteration = session(user).iteration;
    let link = match session(user).last_url.take() {
        Some(url) if iteration % 10 == 5 => send(run, user, &url, Some(Outcome::New), LinkKind::Separate).await?,
        Some(url) if iteration.is_multiple_of(10) => {
            send(run, user, &url, Some(Outcome::Reused), LinkKind::Plain).await?
        }
        _ => {
            let url = if iteration % 50 == 7 { run.records.new_international_url() } else { run.records.new_url() };
            let link = send(run, user, &url, Some(Outcome::New), LinkKind::Plain).await?;
            session(user).last_url = Some(url);
            link
        }
    };
    run.unfollowed.offer(link, &mut session(user).rng);
    Ok(())
}

/// Creates a link through this user's server, and checks that it is new or reused, as `expected`.
pub(super) async fn send(
    run: &Run,
    user: &mut GooseUser,
    url: &str,
    expected: Option<Outcome>,
    kind: LinkKind,
) -> Step<Link> {
    let target = session(user).target;
    let reuse = (kind == LinkKind::Separate).then_some(false);
    let request = run.plan.api.create(run.base(target), &CreateRequest { url, alias: None, reuse, tags: &[] });
    let check = |reply: &Reply| {
        let (link, outcome) = run.note_created(url, None, kind, reply)?;
        match expected {
            Some(expected) if expected != outcome => {
                Err(Fault::new(Kind::Reuse, format!("expected {expected:?}, got {outcome:?}: {url} ({})", link.code)))
            }
            _ => Ok(link),
        }
    };
    let call = Call { operation: Operation::Create, target, request, possible_counts: POSSIBLE_COUNTS };
    exchange(run, user, call, check).await
}
