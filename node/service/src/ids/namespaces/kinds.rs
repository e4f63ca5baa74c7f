//! The settings of periodic and scrambled namespaces, and what is left of a period.

use std::ops::{Range, RangeInclusive};

use jiff::tz::TimeZone;
use stint_idgen::allocator::{Periodic, Shape};
use stint_idgen::scramble;
use stint_model::ids::periods::period_at;
use stint_model::ports::coordination::NamespaceReport;
use stint_model::values::time_zone;

use super::{BadSetting, NamespaceChange, NamespaceSettings};

/// What the IDs of a namespace look like.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Kind {
    /// 1, 2, 3, and so on.
    #[default]
    Counter,
    /// The day, month or year, followed by a counter.
    Periodic,
    /// A fixed number of digits, in no visible order.
    Scrambled,
}

impl Kind {
    /// The kind of a namespace with this shape.
    pub const fn of(shape: Option<&Shape>) -> Self {
        match shape {
            None => Self::Counter,
            Some(Shape::Periodic(_)) => Self::Periodic,
            Some(Shape::Scrambled { .. }) => Self::Scrambled,
        }
    }
}

const DIGITS_DECIDE: &str = "`digits` decides which IDs a periodic or scrambled namespace has";
const RESERVES_NONE: &str = "nodes reserve no numbers of a periodic namespace";

/// Refuses the first of these fields that is given.
fn refuse(fields: &[(&'static str, bool)], why: &'static str) -> Result<(), BadSetting> {
    let given = fields.iter().find(|(_, is_given)| *is_given);
    given.map_or(Ok(()), |&(field, _)| Err(BadSetting::NotForKind { field, why }))
}

impl NamespaceSettings {
    /// The shape that the settings ask for. `None` for plain counters.
    pub(super) fn shape(&self) -> Result<Option<Shape>, BadSetting> {
        if self.kind != Kind::Periodic {
            let fields = [("period", self.period.is_some()), ("time_zone", self.time_zone.is_some())];
            refuse(&fields, "it needs the `kind` `periodic`")?;
        }
        if self.kind == Kind::Counter {
            refuse(&[("digits", self.digits.is_some())], "it needs the `kind` `periodic` or `scrambled`")?;
            return Ok(None);
        }
        let of_counters = [
            ("start", self.start.is_some()),
            ("stride", self.stride.is_some()),
            ("offset", self.offset.is_some()),
            ("remainder", self.remainder.is_some()),
            ("max", self.max.is_some()),
            ("int53", self.int53),
        ];
        refuse(&of_counters, DIGITS_DECIDE)?;
        refuse(&[("compact", self.compact)], "it needs the `kind` `counter`")?;
        if self.kind == Kind::Scrambled {
            refuse(&[("ordered", self.ordered)], "scrambled IDs have no order")?;
            return Ok(Some(Shape::Scrambled { digits: self.digits_in(scramble::DIGITS)? }));
        }
        refuse(&[("max_block", self.max_block.is_some())], RESERVES_NONE)?;
        let unit = self.period.ok_or(BadSetting::Period)?;
        let zone = time_zone::find(self.time_zone.as_deref().unwrap_or("UTC")).ok();
        let time_zone = zone.as_ref().and_then(TimeZone::iana_name).ok_or(BadSetting::TimeZone)?.to_owned();
        Ok(Some(Shape::Periodic(Periodic { unit, time_zone, digits: self.digits_in(unit.counter_digits())? })))
    }

    fn digits_in(&self, allowed: RangeInclusive<u8>) -> Result<u8, BadSetting> {
        let digits = self.digits.and_then(|digits| u8::try_from(digits).ok());
        digits
            .filter(|digits| allowed.contains(digits))
            .ok_or(BadSetting::Digits { least: *allowed.start(), most: *allowed.end() })
    }
}

impl NamespaceChange {
    /// Checks that this change is valid at `now_ms` for a periodic or scrambled namespace whose next free counter is
    /// `stored`.
    pub(super) fn check_for(&self, shape: &Shape, stored: u64, now_ms: u64) -> Result<(), BadSetting> {
        refuse(&[("max", self.max.is_some())], DIGITS_DECIDE)?;
        let periodic = match shape {
            Shape::Periodic(periodic) => periodic,
            Shape::Scrambled { digits } => return self.check_step(*digits, stored),
        };
        refuse(&[("max_block", self.max_block.is_some())], RESERVES_NONE)?;
        // The floor (the next ID to grant) must be in the current day, month or year. A later floor would stop the
        // namespace until then, and an earlier floor has no effect.
        let Range { start, end } = current_ids(periodic, now_ms).ok_or(BadSetting::TimeZone)?;
        match self.floor {
            Some(floor) if !(start..=end).contains(&floor) => {
                Err(BadSetting::FloorOfPeriod { first: start, last: end })
            }
            _ => Ok(()),
        }
    }

    /// Refuses to raise the floor of a scrambled namespace by more than a tenth of its IDs. An ID mistaken for a
    /// counter, or the counter of a number that was never issued, would use up a large part of the namespace for good.
    fn check_step(&self, digits: u8, stored: u64) -> Result<(), BadSetting> {
        let highest = stored + scramble::ids(digits).map_or(0, |ids| (ids.end - ids.start) / 10);
        if self.floor > Some(highest) { Err(BadSetting::FloorOfCounters { highest }) } else { Ok(()) }
    }
}

fn current_ids(periodic: &Periodic, now_ms: u64) -> Option<Range<u64>> {
    Some(periodic.ids(period_at(periodic, now_ms)?.number))
}

/// The IDs of a namespace that haven't been granted to nodes yet.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Rest {
    /// The lowest ID that can still be granted, or the namespace's limit if none is left. For a scrambled namespace,
    /// this is a counter.
    pub floor: u64,
    /// How many IDs can still be granted within the quota. For a periodic namespace, only the current period counts.
    pub left: u64,
    /// How much is used, from 0 to 1.
    pub used_ratio: f64,
}

impl Rest {
    /// Computes the IDs that a namespace has left at `now_ms`, in Unix milliseconds.
    pub fn of(NamespaceReport { status, shape, .. }: &NamespaceReport, now_ms: u64) -> Self {
        let (spec, granted) = (&status.spec, status.totals.granted);
        let Some((shape, ids)) = shape.as_ref().and_then(|it| Some((it, current_ids(it.periodic()?, now_ms)?))) else {
            let (floor, used_ratio) =
                (spec.id(status.floor).unwrap_or(spec.limit), spec.used_ratio(status.floor, granted));
            return Self { floor, left: status.left(), used_ratio };
        };
        let floor = status.floor.max(ids.start);
        let used_ratio = shape.used_ratio(spec, floor.min(ids.end), granted);
        Self { floor, left: ids.end.saturating_sub(floor).min(status.left()), used_ratio }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_step_takes_at_most_a_tenth_of_a_scrambled_namespace() {
        let shape = Shape::Scrambled { digits: 8 };
        let check = |floor| NamespaceChange { floor, ..NamespaceChange::default() }.check_for(&shape, 2_001, 0);
        assert_eq!([None, Some(9_002_001)].map(check), [Ok(()), Ok(())]);
        assert_eq!(check(Some(26_308_831)), Err(BadSetting::FloorOfCounters { highest: 9_002_001 }));
    }
}
