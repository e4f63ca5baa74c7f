//! Follows links: a few of them often, and most of them rarely.

use std::sync::Arc;

use goose::goose::{GooseMethod, GooseUser, TransactionResult};
use reqwest::RequestBuilder;

use super::exchange::{Call, exchange};
use super::user::session;
use crate::run::Run;
use crate::verify::answer::Link;
use crate::verify::counts::Count;

/// What the servers may have counted if the answer to following a link is lost.
const POSSIBLE_COUNTS: &[(Count, u64)] = &[(Count::Followed, 1)];

/// Follows a link through this user's server. Popular links are chosen more often.
pub(super) async fn follow(run: Arc<Run>, user: &mut GooseUser) -> TransactionResult {
    let session = session(user);
    let base = &run.targets[session.target];
    match run.popular_link(&mut session.rng) {
        Some(link) => send(&run, user, base, link).await,
        None => Ok(()),
    }
}

/// Follows a link through the server at `base`.
pub(super) async fn send(run: &Run, user: &mut GooseUser, base: &str, link: &Link) -> TransactionResult {
    exchange(run, user, call(run, run.api.follow(base, &link.code)), |reply| run.note_redirect(link, reply)).await
}

/// A request that follows a link.
pub(super) const fn call(run: &Run, request: RequestBuilder) -> Call<'static> {
    let status = Some(run.options.redirect_status);
    Call { name: "/{code}", method: GooseMethod::Get, request, status, possible_counts: POSSIBLE_COUNTS }
}
