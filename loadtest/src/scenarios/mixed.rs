//! Creates links and follows many more. Each new link is followed next, through another server, which must know it
//! already.

use std::sync::Arc;

use goose::goose::{GooseUser, TransactionResult};

use super::user::session;
use super::{create, follow};
use crate::run::Run;
use crate::verify::ledger::{LinkKind, Outcome};

/// Creates a link, which is followed next.
pub(super) async fn create(run: Arc<Run>, user: &mut GooseUser) -> TransactionResult {
    let (link, _) = create::send(&run, user, &run.new_url(), Some(Outcome::New), LinkKind::Plain).await?;
    session(user).fresh = Some(link);
    Ok(())
}

/// Follows the new link if there is one. Otherwise, follows a popular one.
pub(super) async fn follow(run: Arc<Run>, user: &mut GooseUser) -> TransactionResult {
    let session = session(user);
    let target = session.target;
    match session.fresh.take() {
        Some(link) => follow::send(&run, user, run.next_target(target), &link).await,
        None => follow::follow(run, user).await,
    }
}
