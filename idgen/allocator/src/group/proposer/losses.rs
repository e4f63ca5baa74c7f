//! Makes the leader skip the IDs that lost log entries may have granted, before it commits any other command.
//!
//! A member can't always tell a restart from a disk that was rolled back. That does no harm while a leader keeps
//! running, because the leader has all entries. But after all members were down, nobody can vouch for the log. So the
//! first leader proposes a small skip as a precaution, or a large one if the data is known to be a copy. The state
//! machine computes the size of the skip from the time since the last entry.

use stint_idgen::allocator::{Command, Loss, Witness};

use super::{Answer, Failure, Proposer};
use crate::ports::coordination::Condition;

/// The most paused namespaces that a line of the log names.
const MAX_LOGGED: usize = 20;

pub(super) const fn is_noticed_rollback(command: &Command) -> bool {
    matches!(command, Command::RecoverFrom { witness: Some(_), .. } | Command::Recover(Loss::Rollback { .. }))
}

impl Proposer {
    /// Logs the recovery that was just committed. The call that has caused it may have been given up by now.
    pub(super) fn log_rollback(&self, now_ms: u64) {
        let time = |ms: u64| Some(jiff::Timestamp::from_second(i64::try_from(ms / 1_000).ok()?).ok()?.to_string());
        let (noticed, paused, names) = self.state.read(|replica| {
            let paused = replica.state.paused();
            let names: Vec<_> = paused.iter().take(MAX_LOGGED).map(ToString::to_string).collect();
            (replica.state.noticed_rollback(now_ms).cloned(), paused.len(), names.join(", "))
        });
        let (lost_since_ms, api_key) = noticed.map_or((None, None), |it| (it.lost_since_ms, it.api_key));
        tracing::error!(
            lost_since = lost_since_ms.and_then(time).as_deref().unwrap_or("unknown"),
            api_key,
            paused,
            paused_namespaces = names,
            "the allocators were rolled back, and now skip far ahead; restart the services that reserve IDs, and look \
             for duplicates from lost_since until that restart: see StintRollbackNoticed in docs/runbook.md"
        );
    }

    /// Skips IDs if this is the first command after a restore, or after all members were down.
    pub(super) async fn skip_lost_ids(&self) -> Result<(), Failure> {
        if self.must_restore() {
            let skip = self.skip_for(Loss::Copy, None).await;
            self.skip(skip).await?;
            tracing::warn!("the allocator's data is a restored copy: IDs and codes skip far ahead");
        } else if self.may_lack_grants() {
            self.skip(Command::SkipAhead { restored: false }).await?;
        }
        Ok(())
    }

    /// Commits a command that skips IDs, as an entry of its own.
    async fn skip(&self, command: Command) -> Answer {
        // `Windows::plan` closes the windows when it sees a skip, but this one bypasses it. So close them here.
        self.windows.lock().close_all();
        self.append(self.stamp(false)?, vec![command]).await
    }

    /// After a loss of log entries, rewrites commands that create namespaces as [`Command::Create`].
    /// That command pauses a namespace that can't skip the IDs it may have issued before the loss.
    pub(super) fn guard_creations(&self, commands: &mut [Command]) {
        let mut follows_loss = false;
        for command in commands {
            follows_loss |= matches!(
                command,
                Command::RecoverFrom { .. } | Command::Recover(_) | Command::Restore | Command::Repair
            );
            let Some((creation, never_existed)) = command.creation() else { continue };
            follows_loss |= self.state.read(|replica| replica.state.restored_at_ms()) > 0;
            *command = if follows_loss { Command::Create { creation, never_existed } } else { creation.into() };
        }
    }

    /// Rewrites a new floor as [`Command::RevokeBelow`] if nodes may have blocks below it.
    /// Seeds are for unused namespaces, so they stay as they are. Nodes only read the floor of `links` in this way.
    pub(super) fn guard_floors(&self, commands: &mut [Command]) {
        let mut follows_grant = false;
        for command in commands {
            follows_grant |= matches!(command, Command::Grant { .. } | Command::GrantScrambled { .. });
            let (Command::RaiseFloor { namespace, floor } | Command::Resume { namespace, floor }) = &*command else {
                continue;
            };
            let may_have_blocks = self.state.read(|replica| {
                let is_used = replica.state.namespace(namespace).is_some_and(|it| it.totals.granted > 0);
                (is_used || follows_grant) && !replica.state.is_ordered(namespace) && !namespace.is_links()
            });
            if may_have_blocks {
                let resume = matches!(command, Command::Resume { .. });
                *command = Command::RevokeBelow { namespace: namespace.clone(), floor: *floor, resume };
            }
        }
    }

    /// Records the term of the first leader since this member started, which may be this member. Later calls do
    /// nothing.
    pub(in crate::group) fn note_leader(&self, term: u64) {
        self.first_leader.get_or_init(|| term);
    }

    /// Makes the leader skip IDs, as after a restore from backup, before its first command in a term above `term`.
    /// `None` cancels this.
    pub(in crate::group) fn restore_after(&self, term: Option<u64>) {
        *self.restoring_since.lock() = term;
    }

    /// Whether the data is known to be incomplete, and no leader has skipped IDs for it yet.
    fn must_restore(&self) -> bool {
        let last_commands = self.state.read(|replica| replica.last_commands);
        let is_restoring = self.restoring_since.lock().is_some_and(|term| last_commands <= Some(term));
        is_restoring || (self.restored && self.may_lack_grants())
    }

    /// Chooses the command that skips the IDs that lost log entries may have granted.
    pub(in crate::group) async fn skip_for(&self, loss: Loss, witness: Option<Witness>) -> Command {
        self.poller.ask().await;
        // The size of the skip grows with the age of the data. If the clocks disagree, or are behind the last entry,
        // that age may come out far too small. The skip then assumes the oldest possible data.
        let last_ms = self.state.read(|replica| replica.state.clock_ms());
        let last_ms = if let Loss::Rollback { since_ms } = loss { since_ms.max(last_ms) } else { last_ms };
        let time = self.poller.time();
        let knows_age =
            time.is_some_and(|time| time.is_agreed && last_ms <= time.unix_ms + Condition::CLOCK_TOLERANCE_MS);
        let loss = match loss {
            _ if knows_age => loss,
            Loss::Rollback { .. } => Loss::Rollback { since_ms: 0 },
            Loss::Copy | Loss::Unknown => Loss::Unknown,
        };
        Command::RecoverFrom { loss, witness }
    }

    /// Whether grants may be missing from the log, because all members were down and may have been restored with older
    /// data.
    ///
    /// No grant is missing once this member has applied a command that was proposed in the term of the first leader or
    /// later: that leader was running after this member had started, and it skips IDs before its first command.
    /// Commands of earlier terms prove nothing, even if they are new to this member: another member may have had them
    /// on its disk.
    fn may_lack_grants(&self) -> bool {
        let last_commands = self.state.read(|replica| replica.last_commands);
        let has_applied_new_command = match (last_commands, self.first_leader.get()) {
            (Some(term), Some(&first_term)) => term >= first_term,
            _ => false,
        };
        self.had_log && !has_applied_new_command
    }
}
