//! The settings for a new namespace, the changes to an existing one, and their validation.

use stint_idgen::allocator::{NamespaceSpec, PeriodUnit};
use stint_model::ids::ports::id_source::MAX_BLOCK;

use super::Kind;

/// The default for the first ID of a namespace.
const DEFAULT_START: u64 = 1;
/// One past the last ID of a normal namespace, so that IDs fit into a signed 64-bit column.
const INT64_LIMIT: u64 = 1 << 63;
/// One past the last ID of an `int53` namespace, so that JavaScript and other languages with doubles can represent all
/// IDs exactly.
pub const INT53_LIMIT: u64 = 1 << 53;

/// The settings that a request can contain.
#[derive(Clone, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "each is a setting of its own")]
pub struct NamespaceSettings {
    /// What the IDs look like.
    pub kind: Kind,
    /// The digits of a scrambled ID, or of the counter in a periodic one.
    pub digits: Option<u64>,
    /// When the counter of a periodic namespace starts again.
    pub period: Option<PeriodUnit>,
    /// The IANA name of the time zone in which periods begin. The default is UTC.
    pub time_zone: Option<String>,
    /// The first ID, before the offset is added. The default is 1.
    pub start: Option<u64>,
    /// The distance between neighbouring IDs. The default is 1.
    pub stride: Option<u64>,
    /// Which of the interleaved sequences this namespace has. The default is 0.
    pub offset: Option<u64>,
    /// The value of `id % stride` for all IDs. An alternative to `offset`.
    pub remainder: Option<u64>,
    /// The most IDs that a node reserves at once.
    pub max_block: Option<u64>,
    /// The maximum number of IDs to grant in total.
    pub quota: Option<u64>,
    /// Whether all IDs are below 2^53.
    pub int53: bool,
    /// The highest ID.
    pub max: Option<u64>,
    /// Whether IDs rise in the order of the requests.
    pub ordered: bool,
    /// Whether the namespace is ordered and never skips IDs.
    pub compact: bool,
    /// The creator asserts that the namespace issued no IDs before a restore, so it needn't start paused.
    pub never_existed: bool,
}

/// A change to a namespace. What is left out stays as it is.
#[derive(Clone, Copy, Debug, Default)]
pub struct NamespaceChange {
    /// The new quota, or `Some(None)` for none.
    pub quota: Option<Option<u64>>,
    /// The most IDs that a node reserves at once.
    pub max_block: Option<u64>,
    /// The new highest ID.
    pub max: Option<u64>,
    /// The lowest ID that nodes receive from now on. A value below the current floor changes nothing.
    pub floor: Option<u64>,
    /// Resumes a namespace that a restore has paused. The sender asserts that `floor` is above all issued IDs.
    pub resume: bool,
    /// Retires the namespace, or reinstates it.
    pub retired: Option<bool>,
}

/// Why a setting is invalid, and what to change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BadSetting {
    /// The start is above the last ID.
    #[error("use a start below {limit}{}", int53_hint(*limit))]
    Start {
        /// One past the last ID.
        limit: u64,
    },
    /// The sum of start and offset is above the last ID.
    #[error("the first ID is `start` + `offset`: use numbers whose sum is below {limit}{}", int53_hint(*limit))]
    FirstId {
        /// One past the last ID.
        limit: u64,
    },
    /// The stride is 0, or larger than the range of IDs.
    #[error("use a stride from 1 (every ID) to {limit}")]
    Stride {
        /// The largest valid stride.
        limit: u64,
    },
    /// The offset isn't below the stride.
    #[error("use an offset from 0 to {}: it must be below the stride", stride - 1)]
    Offset { stride: u64 },
    /// The remainder isn't below the stride, or comes with an offset.
    #[error("use a remainder from 0 to {}, which is below the `stride`, and leave `offset` out", stride - 1)]
    Remainder { stride: u64 },
    /// The block size is 0, or larger than the default.
    #[error("use a block size from 1 to {MAX_BLOCK}")]
    MaxBlock,
    /// The new maximum is below the floor, or above the last possible ID.
    #[error("use a `max` from {lowest}, because lower IDs may be in use, to {}{}", limit - 1, if *limit == INT53_LIMIT { KEEPS_INT53 } else { "" })]
    NewMax {
        /// The lowest possible maximum.
        lowest: u64,
        /// One past the last possible ID.
        limit: u64,
    },
    /// `resume` was set without a `floor`.
    #[error("also name a `floor` above the highest ID in your tables")]
    Resume,
    /// The quota is 0.
    #[error("use a quota of 1 or more, or null for no quota")]
    Quota,
    /// The maximum is below the first ID, or above the last possible one.
    #[error("use a `max` of at least {first}, which is the first ID, and below {limit}{}", int53_hint(*limit))]
    Max {
        /// The first ID.
        first: u64,
        /// One past the last possible ID.
        limit: u64,
    },
    /// The requested floor (the next ID to grant) is beyond the namespace's last ID.
    #[error("this floor would leave no IDs, because they end below {limit}; use a lower one")]
    Floor {
        /// One past the last ID.
        limit: u64,
    },
    /// The setting makes no sense for this kind of namespace.
    #[error("leave `{field}` out, because {why}")]
    NotForKind { field: &'static str, why: &'static str },
    /// The digits are missing, too few or too many.
    #[error("use {least} to {most} digits")]
    Digits { least: u8, most: u8 },
    /// A periodic namespace has no period.
    #[error("say when the counter starts again: use the period `day`, `month` or `year`")]
    Period,
    /// The time zone is unknown.
    #[error("use the IANA name of a time zone, such as `Europe/Berlin` or `UTC`")]
    TimeZone,
    /// The requested floor (the next ID to grant) isn't in the namespace's current day, month or year.
    #[error("use a whole number of the current period as the floor, from {first} to {last}")]
    FloorOfPeriod {
        /// The lowest possible floor.
        first: u64,
        /// The highest possible floor, which leaves no ID in this period.
        last: u64,
    },
    /// The requested floor (the next counter to grant) would skip more than a tenth of a scrambled namespace at once.
    #[error(
        "this would use up more than a tenth of the namespace for good. The floor is a counter, not an ID: find it with \
         `stint namespaces counters`, from only IDs that the namespace has issued. If it is right, first raise the floor \
         to {highest}"
    )]
    FloorOfCounters {
        /// The highest floor that one change may set.
        highest: u64,
    },
    /// The text is no pattern.
    #[error("use the beginning of a name up to a `.`, `-` or `_`, followed by `*`, such as `tickets.*`")]
    Pattern,
}

const KEEPS_INT53: &str = ", so that JavaScript can still represent the IDs";

const fn int53_hint(limit: u64) -> &'static str {
    if limit == INT53_LIMIT { " (2^53), or leave `int53` out" } else { " (2^63)" }
}

impl BadSetting {
    /// The name of the invalid field.
    pub const fn field(self) -> &'static str {
        match self {
            Self::Start { .. } => "start",
            Self::FirstId { .. } | Self::Offset { .. } => "offset",
            Self::Stride { .. } => "stride",
            Self::Quota => "quota",
            Self::Remainder { .. } => "remainder",
            Self::MaxBlock => "max_block",
            Self::Resume => "resume",
            Self::Max { .. } | Self::NewMax { .. } => "max",
            Self::Floor { .. } | Self::FloorOfPeriod { .. } | Self::FloorOfCounters { .. } => "floor",
            Self::NotForKind { field, .. } => field,
            Self::Digits { .. } => "digits",
            Self::Period => "period",
            Self::TimeZone => "time_zone",
            Self::Pattern => "pattern",
        }
    }
}

fn checked_block(max_block: u64) -> Result<u64, BadSetting> {
    if (1..=MAX_BLOCK).contains(&max_block) { Ok(max_block) } else { Err(BadSetting::MaxBlock) }
}

const fn check_quota(quota: Option<u64>) -> Result<(), BadSetting> {
    if matches!(quota, Some(0)) { Err(BadSetting::Quota) } else { Ok(()) }
}

impl NamespaceChange {
    /// The settings after the change, and the requested `floor`, converted from an ID to its position in the namespace.
    /// `current` is the namespace's floor.
    pub(crate) fn applied_to(
        self,
        spec: NamespaceSpec,
        current: u64,
    ) -> Result<(NamespaceSpec, Option<u64>), BadSetting> {
        check_quota(self.quota.flatten())?;
        let lowest = spec.lowest_max(current);
        let limit = if spec.limit <= INT53_LIMIT { INT53_LIMIT } else { INT64_LIMIT };
        let limit = match self.max {
            None => spec.limit,
            Some(max) if (lowest..limit).contains(&max) => max + 1,
            Some(_) => return Err(BadSetting::NewMax { lowest, limit }),
        };
        let max_block = self.max_block.map_or(Ok(spec.max_block), checked_block)?;
        let spec = NamespaceSpec { limit, max_block, quota: self.quota.unwrap_or(spec.quota), ..spec };
        let floor = match self.floor {
            None if self.resume => return Err(BadSetting::Resume),
            None => None,
            // Accept one past the last ID as the point to continue at, or a paused, used-up namespace could never be
            // resumed.
            Some(id) if self.resume && id == limit => Some(spec.counter_limit()),
            Some(id) => Some(spec.counter_from(id).ok_or(BadSetting::Floor { limit })?),
        };
        Ok((spec, floor))
    }
}

impl NamespaceSettings {
    /// Converts the settings of a counter to those of the allocator.
    ///
    /// # Errors
    /// [`BadSetting`] for the first invalid field.
    pub fn spec(&self) -> Result<NamespaceSpec, BadSetting> {
        let limit = if self.int53 { INT53_LIMIT } else { INT64_LIMIT };
        let (start, stride) = (self.start.unwrap_or(DEFAULT_START), self.stride.unwrap_or(1));
        if start >= limit {
            return Err(BadSetting::Start { limit });
        }
        // With this limit, an ID plus the stride can't overflow, because both stay below 2^63.
        if !(1..=limit).contains(&stride) {
            return Err(BadSetting::Stride { limit });
        }
        let offset = match (self.remainder, self.offset) {
            (None, offset) => offset.unwrap_or(0),
            (Some(remainder), None) if remainder < stride => (remainder + stride - start % stride) % stride,
            (Some(_), _) => return Err(BadSetting::Remainder { stride }),
        };
        if offset >= stride {
            return Err(BadSetting::Offset { stride });
        }
        if start.checked_add(offset).is_none_or(|first| first >= limit) {
            return Err(BadSetting::FirstId { limit });
        }
        check_quota(self.quota)?;
        let limit = match (self.max, start + offset) {
            (None, _) => limit,
            (Some(max), first) if (first..limit).contains(&max) => max + 1,
            (Some(_), first) => return Err(BadSetting::Max { first, limit }),
        };
        let max_block = self.max_block.map_or(Ok(MAX_BLOCK), checked_block)?;
        Ok(NamespaceSpec { start, limit, max_block, stride, offset, quota: self.quota })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn omitted_settings_have_their_defaults() {
        let plain = NamespaceSettings::default().spec().unwrap();
        assert_eq!(plain, NamespaceSpec::contiguous(1, 1 << 63, MAX_BLOCK));
        let exact = NamespaceSettings { int53: true, ..NamespaceSettings::default() };
        assert_eq!(exact.spec().unwrap().limit, 1 << 53);
    }

    #[test]
    fn each_setting_is_accepted_up_to_its_limit_and_refused_beyond() {
        let settings = |start, stride, offset, quota, int53| {
            NamespaceSettings {
                start: Some(start),
                stride: Some(stride),
                offset: Some(offset),
                quota,
                int53,
                ..NamespaceSettings::default()
            }
            .spec()
        };
        let (limit, int53_limit) = (INT64_LIMIT, INT53_LIMIT);
        for (refused, accepted, why) in [
            (settings(limit, 1, 0, None, false), settings(limit - 1, 1, 0, None, false), BadSetting::Start { limit }),
            (
                settings(1 << 53, 1, 0, None, true),
                settings((1 << 53) - 1, 1, 0, None, true),
                BadSetting::Start { limit: int53_limit },
            ),
            (settings(1, 0, 0, None, false), settings(1, 1, 0, None, false), BadSetting::Stride { limit }),
            (settings(1, limit + 1, 0, None, false), settings(1, limit, 0, None, false), BadSetting::Stride { limit }),
            (settings(1, 2, 2, None, false), settings(1, 2, 1, None, false), BadSetting::Offset { stride: 2 }),
            (
                settings(limit - 1, 2, 1, None, false),
                settings(limit - 2, 2, 1, None, false),
                BadSetting::FirstId { limit },
            ),
            (settings(1, 1, 0, Some(0), false), settings(1, 1, 0, Some(1), false), BadSetting::Quota),
        ] {
            assert_eq!(refused, Err(why));
            let spec = accepted.unwrap();
            assert!(spec.id(spec.start).is_some(), "{spec:?} has an ID");
        }
    }
}
