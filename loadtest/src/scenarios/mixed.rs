//! Creates links and follows many more. Each new link is followed next, through another server, which must know it
//! already.

use goose::goose::GooseUser;

use super::step::Step;
use super::user::session;
use super::{create, follow};
use crate::run::Run;
use crate::verify::ledger::{LinkKind, Outcome};

/// How many links are followed for each that is created.
const FOLLOWS_PER_CREATE: u64 = 100;

/// Usually follows a popular link. Sometimes creates a link, and follows that.
pub(super) async fn create_or_follow(run: &Run, user: &mut GooseUser) -> Step {
    if session(user).iteration % FOLLOWS_PER_CREATE != 1 {
        return follow::follow(run, user).await;
    }
    let link = create::send(run, user, &run.records.new_url(), Some(Outcome::New), LinkKind::Plain).await?;
    follow::elsewhere(run, user, link).await
}
