//! How long statistics are kept.
//!
//! **Invariant: a default never deletes what an operator has chosen to keep.** The database remembers the last
//! retention that a server was given, for the nodes that start without the setting.

use super::period::Day;

/// The settings for days and for quarter hours. Their rows in the table `settings` have the same names.
pub const SETTINGS: [&str; 2] = ["clicks.keep_days", "clicks.keep_quarter_hour_days"];

/// Statistics that are overdue by more days than this were probably kept on purpose, by a release that remembered no
/// retention. Fewer days are normal after a server was switched off.
const MAX_OVERDUE_DAYS: u16 = 30;

/// A node's setting for one kind of statistics: days, or quarter hours.
#[derive(Clone, Copy, Debug)]
pub struct Retention {
    pub days: u16,
    /// False if `days` is only the default.
    pub is_explicit: bool,
}

/// What a database has of one kind of statistics.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StoredRetention {
    /// The last explicit setting, in days.
    pub remembered: Option<u16>,
    pub oldest: Option<Day>,
}

impl Retention {
    /// How many days to keep. `None` if nothing may be deleted until an operator has decided.
    pub fn days_to_keep(self, stored: StoredRetention, today: Day) -> Option<u16> {
        let is_far_older = |oldest| oldest < today.back(self.days).back(MAX_OVERDUE_DAYS);
        match stored.remembered {
            _ if self.is_explicit => Some(self.days),
            Some(remembered) if remembered > self.days => Some(remembered),
            _ if stored.oldest.is_some_and(is_far_older) => None,
            _ => Some(self.days),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_explicit_setting_deletes_more_than_before() {
        let kept = |is_explicit, remembered, age| {
            let stored = StoredRetention { remembered, oldest: Some(Day(20_000).back(age)) };
            Retention { days: 750, is_explicit }.days_to_keep(stored, Day(20_000))
        };
        assert_eq!([kept(false, Some(3650), 0), kept(false, Some(30), 780)], [Some(3650), Some(750)]);
        assert_eq!(
            [kept(false, None, 780), kept(false, None, 781), kept(false, Some(30), 781)],
            [Some(750), None, None]
        );
        assert_eq!([kept(true, Some(3650), 1000), kept(true, None, 1000)], [Some(750); 2]);
    }
}
