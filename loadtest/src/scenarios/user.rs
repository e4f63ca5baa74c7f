//! What a user remembers between its requests.

use std::sync::Arc;
use std::time::Duration;

use goose::goose::{GooseUser, TransactionResult};
use rand::SeedableRng;
use rand::rngs::SmallRng;

use crate::run::Run;
use crate::verify::answer::Link;

/// How long users wait before their first request. goose resets its metrics after the last user has started, and would
/// omit earlier requests from its report.
const SETTLE: Duration = Duration::from_millis(300);

/// If some users never start, for example because the run was interrupted, the others don't wait any longer than this.
const LATEST_START: Duration = Duration::from_secs(30);

/// What a user remembers between its requests.
#[derive(Clone, Debug)]
pub(super) struct Session {
    /// The index of this user's server in `Run::targets`.
    pub(super) target: usize,
    /// Counts this user's iterations. Scenarios use it to vary their requests.
    pub(super) iteration: u64,
    pub(super) rng: SmallRng,
    /// The last URL that this user shortened, and the resulting link.
    pub(super) last: Option<(String, Link)>,
    /// A new link, to be followed next.
    pub(super) fresh: Option<Link>,
    /// Whether this user has run out of lines in the scenario `urls`.
    pub(super) finished: bool,
}

/// Starts a user: chooses its server, and waits until all users can begin.
pub(super) async fn begin(run: Arc<Run>, user: &mut GooseUser) -> TransactionResult {
    user.client = run.api.client.clone();
    let number = run.next_user();
    // The users are spread over the targets, and begin with different kinds of requests.
    let (target, iteration) = (number % run.targets.len(), u64::try_from(number).unwrap_or_default());
    let rng = SmallRng::from_os_rng();
    user.set_session_data(Session { target, iteration, rng, last: None, fresh: None, finished: false });
    // After the timeout, this user begins without waiting for the other users.
    let _ = tokio::time::timeout(LATEST_START, run.start.wait()).await;
    tokio::time::sleep(SETTLE).await;
    run.begin();
    Ok(())
}

/// The session of a user that has started.
pub(super) fn session(user: &mut GooseUser) -> &mut Session {
    user.get_session_data_unchecked_mut()
}
