//! Namespaces whose IDs aren't plain counters: numbers that start again in each period, and scrambled numbers.

use std::ops::{Range, RangeInclusive};

use serde::{Deserialize, Serialize};

use super::NamespaceSpec;
use crate::scramble;

/// Numbers with this many digits always fit into a signed 64-bit column.
const MAX_DIGITS: u8 = 18;
/// The longest name of a time zone, in bytes. The longest real one has 32.
const MAX_TIME_ZONE: usize = 64;
const HOUR_MS: u64 = 3_600_000;

/// What the IDs of a namespace look like. It never changes. The log stores the index of the variant, so add new ones at
/// the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Shape {
    /// The period, followed by a counter that begins at 1 in each period, such as 202612290042. For the allocator the
    /// whole number is the counter, which only rises, as in any other namespace.
    Periodic(Periodic),
    /// Counters from 1 on, which nodes convert with a [`scramble::Scrambler`].
    Scrambled {
        /// How many digits each ID has.
        digits: u8,
    },
}

/// The settings of [`Shape::Periodic`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Periodic {
    /// How long a period is.
    pub unit: PeriodUnit,
    /// The IANA name of the time zone in which periods begin. Only nodes use it: members with different rules for time
    /// zones would apply a command differently.
    pub time_zone: String,
    /// How many digits the counter has.
    pub digits: u8,
}

/// How long a period is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PeriodUnit {
    /// A day. IDs begin with a date such as 20261229.
    Day,
    /// A month. IDs begin with a month such as 202612.
    Month,
    /// A year. IDs begin with a year such as 2026.
    Year,
}

/// One day, month or year in a time zone. The default is an empty time range.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Period {
    /// The digits with which the period's IDs begin, such as 20261229.
    pub number: u32,
    /// The period's first Unix millisecond.
    pub begins_ms: u64,
    /// One past the period's last Unix millisecond.
    pub ends_ms: u64,
}

impl Shape {
    /// The settings of a namespace with this shape. `None` if the shape is invalid.
    pub fn spec(&self, quota: Option<u64>, max_block: u64) -> Option<NamespaceSpec> {
        let limit = match self {
            Self::Periodic(Periodic { unit, time_zone, digits }) => {
                let is_valid = unit.counter_digits().contains(digits) && time_zone.len() <= MAX_TIME_ZONE;
                is_valid.then(|| 10_u64.pow((unit.digits() + digits).into()))?
            }
            Self::Scrambled { digits } => scramble::ids(*digits).map(|ids| ids.end - ids.start + 1)?,
        };
        Some(NamespaceSpec { quota, ..NamespaceSpec::contiguous(1, limit, max_block) })
    }

    /// The used fraction of the namespace, like [`NamespaceSpec::used_ratio`]. If its counter restarts each day, month
    /// or year, only the last such period counts.
    pub fn used_ratio(&self, spec: &NamespaceSpec, floor: u64, granted: u64) -> f64 {
        match self {
            Self::Periodic(periodic) => periodic.used_ratio(floor).max(spec.used_ratio(spec.start, granted)),
            Self::Scrambled { .. } => spec.used_ratio(floor, granted),
        }
    }

    /// The settings of a periodic namespace.
    pub const fn periodic(&self) -> Option<&Periodic> {
        match self {
            Self::Periodic(periodic) => Some(periodic),
            Self::Scrambled { .. } => None,
        }
    }
}

impl Periodic {
    /// The IDs of the period with this number.
    pub fn ids(&self, period: u32) -> Range<u64> {
        let zero = u64::from(period).saturating_mul(self.span());
        zero.saturating_add(1)..zero.saturating_add(self.span())
    }

    /// The last period in use, such as 20261229, if `floor` is the next free ID. 0 if there is none.
    pub fn last_period(&self, floor: u64) -> u64 {
        floor.saturating_sub(1) / self.span()
    }

    /// The used fraction, from 0 to 1, of the last day, month or year in use. `floor` is the next free ID.
    #[expect(clippy::cast_precision_loss, reason = "the numbers have at most 14 digits")]
    fn used_ratio(&self, floor: u64) -> f64 {
        (floor.saturating_sub(1) % self.span()) as f64 / (self.span() - 1) as f64
    }

    fn span(&self) -> u64 {
        10_u64.pow(self.digits.clamp(1, MAX_DIGITS).into())
    }
}

impl PeriodUnit {
    /// How many digits the counter can have.
    pub const fn counter_digits(self) -> RangeInclusive<u8> {
        1..=MAX_DIGITS - self.digits()
    }

    /// An upper bound for the length of a day, month or year, with a margin for daylight saving time.
    pub(super) const fn longest_ms(self) -> u64 {
        let days = match self {
            Self::Day => 1,
            Self::Month => 31,
            Self::Year => 366,
        };
        (days * 24 + 3) * HOUR_MS
    }

    /// Whether a period's `number` has the right count of digits for this unit, such as 8 for a day.
    pub(super) fn has_number(self, number: u32) -> bool {
        number.checked_ilog10() == Some(u32::from(self.digits()) - 1)
    }

    const fn digits(self) -> u8 {
        match self {
            Self::Day => 8,
            Self::Month => 6,
            Self::Year => 4,
        }
    }
}
