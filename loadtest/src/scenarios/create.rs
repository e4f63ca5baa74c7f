//! Creates one link per request. Most URLs are new, some are repeated, and some are repeated with `"reuse": false`.

use std::sync::Arc;

use goose::goose::{GooseUser, TransactionError, TransactionResult};

use super::exchange::{Call, exchange};
use super::user::session;
use crate::run::Run;
use crate::verify::answer::Link;
use crate::verify::counts::Count;
use crate::verify::fault::{Fault, Kind};
use crate::verify::ledger::{LinkKind, Outcome};
use crate::wire::CreateRequest;

/// What the servers may have counted if the answer to a create is lost.
const POSSIBLE_COUNTS: &[(Count, u64)] = &[(Count::Created, 1), (Count::Reused, 1)];

/// Creates a link, usually for a new URL. Two requests in ten repeat the previous URL: the fifth with `"reuse": false`,
/// and the tenth to get the same link back.
pub(super) async fn create(run: Arc<Run>, user: &mut GooseUser) -> TransactionResult {
    let session = session(user);
    session.iteration += 1;
    let (iteration, last) = (session.iteration, session.last.take());
    match last {
        Some((url, first)) if iteration % 10 == 5 => {
            let (own, _) = send(&run, user, &url, Some(Outcome::New), LinkKind::Separate).await?;
            debug_assert_ne!(own.code, first.code, "the ledger would have refused it");
        }
        Some((url, _)) if iteration % 10 == 0 => {
            send(&run, user, &url, Some(Outcome::Reused), LinkKind::Plain).await?;
        }
        _ => {
            let url = if iteration % 50 == 7 { run.new_international_url() } else { run.new_url() };
            let (link, _) = send(&run, user, &url, Some(Outcome::New), LinkKind::Plain).await?;
            super::user::session(user).last = Some((url, link));
        }
    }
    Ok(())
}

/// Creates a link through this user's server, and checks that it is new or reused, as `expected`.
pub(super) async fn send(
    run: &Run,
    user: &mut GooseUser,
    url: &str,
    expected: Option<Outcome>,
    kind: LinkKind,
) -> Result<(Link, Outcome), Box<TransactionError>> {
    let base = &run.targets[session(user).target];
    let reuse = (kind == LinkKind::Separate).then_some(false);
    let request = run.api.create(base, &CreateRequest { url, alias: None, reuse, tags: &[] });
    let check = |reply: &crate::wire::Reply| {
        let (link, outcome) = run.note_created(url, None, kind, reply)?;
        match expected {
            Some(expected) if expected != outcome => {
                Err(Fault::new(Kind::Reuse, format!("expected {expected:?}, got {outcome:?}: {url} ({})", link.code)))
            }
            _ => Ok((link, outcome)),
        }
    };
    exchange(run, user, Call::post("/api/v1/links", request, POSSIBLE_COUNTS), check).await
}
