//! Creates a link for every URL of a file through one server, and follows it once through another.

use std::sync::atomic::Ordering;

use goose::goose::GooseUser;
use goose::trigger_killswitch;

use super::step::{Halt, Step};
use super::user::session;
use super::{create, follow};
use crate::run::Run;
use crate::verify::ledger::{LinkKind, Outcome};

/// Shortens and follows the next URL of the file. The last user who finds none ends the run.
pub(super) async fn next_line(run: &Run, user: &mut GooseUser) -> Step {
    let Some(url) = run.plan.lines.get(run.next_line.fetch_add(1, Ordering::Relaxed)) else {
        let is_first_time = !std::mem::replace(&mut session(user).finished, true);
        if is_first_time && run.finish_user() {
            trigger_killswitch("every line is done");
        }
        return Err(Halt::Over);
    };
    let link = if run.plan.options.clean_up {
        // These are real URLs. A real user of the same API key who shortens one of them would get the same plain link,
        // which the clean-up then deletes. A separate link is never given to anybody else.
        create::send(run, user, url, Some(Outcome::New), LinkKind::Separate).await?
    } else {
        // No outcome is expected, because the server may already have a link for the URL.
        create::send(run, user, url, None, LinkKind::Plain).await?
    };
    follow::elsewhere(run, user, link).await
}
