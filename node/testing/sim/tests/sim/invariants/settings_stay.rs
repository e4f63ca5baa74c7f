//! No change of a setting undoes one that was confirmed before it began. The operator only raises the values.

use std::time::Duration;

use super::Invariant;
use crate::history::Event;

#[derive(Default)]
pub(crate) struct SettingsStay {
    confirmed: [u64; 2],
    /// For each field, the values that were confirmed when its current change began.
    at_least: [Option<[u64; 2]>; 2],
}

impl Invariant for SettingsStay {
    fn name(&self) -> &'static str {
        "settings_stay"
    }

    fn event(&mut self, _now: Duration, event: &Event) -> Result<(), String> {
        match *event {
            Event::RaisesSetting { field } => self.at_least[field] = Some(self.confirmed),
            Event::SettingRaised { field, values } => {
                // A restore may have lost a change that began before it.
                let Some(before) = self.at_least[field].take() else { return Ok(()) };
                if values[field] <= before[field] || values[1 - field] < before[1 - field] {
                    return Err(format!("{before:?} was confirmed, but raising field {field} has led to {values:?}"));
                }
                self.confirmed[field] = values[field];
            }
            _ => {}
        }
        Ok(())
    }
}
