//! Creates a link for every URL of a file through one server, and follows it once through another.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use goose::goose::{GooseUser, TransactionResult};
use goose::{is_killswitch_triggered, trigger_killswitch};

use super::user::session;
use super::{create, follow};
use crate::run::Run;
use crate::verify::ledger::LinkKind;

/// The pause before checking again whether the other users have finished.
const PAUSE: Duration = Duration::from_millis(20);

/// Shortens and follows the URLs of the file until none are left. The last user to finish ends the run.
pub(super) async fn all(run: Arc<Run>, user: &mut GooseUser) -> TransactionResult {
    let target = session(user).target;
    while !is_killswitch_triggered() {
        let Some(url) = run.lines.get(run.next_line.fetch_add(1, Ordering::Relaxed)) else { break };
        // Errors are ignored, because `send` has reported them. No outcome is expected, because the server may already
        // have a link for the URL.
        if let Ok((link, _)) = create::send(&run, user, url, None, LinkKind::Plain).await {
            let _ = follow::send(&run, user, run.next_target(target), &link).await;
        }
    }
    let is_first_time = !std::mem::replace(&mut session(user).finished, true);
    if is_first_time && run.finish_user() {
        trigger_killswitch("every line is done");
    }
    // Sleep until the run ends. Otherwise, goose would call this function again in a busy loop.
    loop {
        tokio::time::sleep(PAUSE).await;
        if is_killswitch_triggered() {
            return Ok(());
        }
    }
}
