//! The group never takes itself for rolled back, unless all allocators have gone back to older data.

use std::time::Duration;

use super::Invariant;
use crate::history::Event;

#[derive(Default)]
pub(crate) struct NoFalseAlarm {
    was_restored: bool,
}

impl Invariant for NoFalseAlarm {
    fn name(&self) -> &'static str {
        "no_false_alarm"
    }

    fn event(&mut self, _now: Duration, event: &Event) -> Result<(), String> {
        match event {
            Event::Restored => self.was_restored = true,
            Event::Found(member) if member.has_noticed_rollback && !self.was_restored => {
                return Err(format!("member {} has recovered from a rollback, but nothing was lost", member.node_id));
            }
            _ => {}
        }
        Ok(())
    }

    fn outlives_a_restore(&self) -> bool {
        true
    }
}
