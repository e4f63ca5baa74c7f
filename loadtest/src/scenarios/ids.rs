//! Draws IDs of one namespace, in small and large batches and in every format. No ID may appear twice in the whole run.

use std::sync::Arc;

use goose::goose::{GooseUser, TransactionResult};
use rand::Rng;

use super::exchange::{Call, exchange};
use super::user::session;
use crate::run::Run;
use crate::verify::counts::Count;
use crate::wire::IdForm;

/// The most IDs in one request.
const MOST: u64 = 500;

/// Requests IDs, alternating between a single ID and a random number of up to [`MOST`].
pub(super) async fn draw(run: Arc<Run>, user: &mut GooseUser) -> TransactionResult {
    let session = session(user);
    session.iteration += 1;
    let form = IdForm::ALL[usize::try_from(session.iteration / 2 % 4).unwrap_or_default()];
    let count = if session.iteration.is_multiple_of(2) { 1 } else { session.rng.random_range(2..=MOST) };
    let request = run.api.draw(&run.targets[session.target], &run.options.namespace, count, form);
    let possible_counts = [(Count::Ids, count)];
    let call = Call::post("/api/v1/ids", request, &possible_counts);
    exchange(&run, user, call, |reply| run.note_ids(count, form, reply)).await
}
