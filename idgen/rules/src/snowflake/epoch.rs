//! The epoch of the Snowflake IDs that a cluster issues to services.
//!
//! It only moves earlier, which makes later IDs higher. So the IDs of a worker ID keep rising, and none is repeated.

use serde::{Deserialize, Serialize};

use super::{EPOCH_MS, Snowflake, TIMESTAMP_BITS, TIMESTAMP_SHIFT, decode};

/// The earliest allowed epoch: 2000-01-01, whose IDs last until 2069. Moving the epoch can't be undone, so this limit
/// catches mistakes such as a time in seconds, or 0.
const EARLIEST_MS: u64 = 946_684_800_000;

/// How long nodes may still use an epoch after it was moved: the length of their lease, plus a margin for clock skew.
const LINGERS_MS: u64 = 2 * 60_000;

/// How many former epochs are remembered for decoding.
const REMEMBERED: usize = 100;

/// The Unix millisecond that an ID's timestamp counts from. The default, [`EPOCH_MS`], is the latest possible one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "u64", into = "u64")]
pub struct Epoch(u64);

/// A time that can't be an epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("an epoch is a Unix time in milliseconds from {EARLIEST_MS} (2000) to {EPOCH_MS} (2018), not {0}")]
pub struct NotAnEpoch(pub u64);

/// A cluster's current and former Snowflake epochs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Epochs {
    current: Epoch,
    /// The former epochs, oldest first, each with the Unix millisecond at which it was replaced.
    former: Vec<(Epoch, u64)>,
}

impl Epoch {
    /// The epoch at this Unix millisecond.
    ///
    /// # Errors
    /// [`NotAnEpoch`] before 2000, or after [`EPOCH_MS`].
    pub const fn new(unix_ms: u64) -> Result<Self, NotAnEpoch> {
        if EARLIEST_MS <= unix_ms && unix_ms <= EPOCH_MS { Ok(Self(unix_ms)) } else { Err(NotAnEpoch(unix_ms)) }
    }

    /// The epoch in Unix milliseconds.
    pub const fn unix_ms(self) -> u64 {
        self.0
    }

    /// One past the last Unix millisecond that an ID with this epoch can contain.
    pub const fn end_ms(self) -> u64 {
        self.0 + (1 << TIMESTAMP_BITS)
    }

    /// The number to add to an ID with the default epoch, to convert it to this epoch.
    pub const fn offset(self) -> u64 {
        (EPOCH_MS - self.0) << TIMESTAMP_SHIFT
    }

    /// The parts of an ID with this epoch. `None` if it has more than 63 bits.
    pub fn decode(self, id: u64) -> Option<Snowflake> {
        decode(id).map(|parts| Snowflake { timestamp_ms: parts.timestamp_ms - EPOCH_MS + self.0, ..parts })
    }
}

impl Default for Epoch {
    fn default() -> Self {
        Self(EPOCH_MS)
    }
}

impl TryFrom<u64> for Epoch {
    type Error = NotAnEpoch;

    fn try_from(unix_ms: u64) -> Result<Self, NotAnEpoch> {
        Self::new(unix_ms)
    }
}

impl From<Epoch> for u64 {
    fn from(epoch: Epoch) -> Self {
        epoch.0
    }
}

impl Epochs {
    /// The epoch of new IDs.
    pub const fn current(&self) -> Epoch {
        self.current
    }

    /// The epoch that the cluster had when it issued `id`.
    pub fn of(&self, id: u64) -> Epoch {
        let was_in_use = |&&(epoch, replaced_ms): &&(Epoch, u64)| {
            epoch.decode(id).is_some_and(|parts| parts.timestamp_ms < replaced_ms.saturating_add(LINGERS_MS))
        };
        self.former.iter().find(was_in_use).map_or(self.current, |&(epoch, _)| epoch)
    }

    /// Makes `epoch` the current one, unless it is later. Returns whether it is the current one afterwards.
    pub(crate) fn move_to(&mut self, epoch: Epoch, now_ms: u64) -> bool {
        if epoch < self.current {
            self.former.push((std::mem::replace(&mut self.current, epoch), now_ms));
            self.former.drain(..self.former.len().saturating_sub(REMEMBERED));
        }
        epoch == self.current
    }

    /// Whether each epoch is earlier than the one before it, as [`Self::move_to`] leaves them.
    pub(crate) fn is_valid(&self) -> bool {
        let all = self.former.iter().map(|&(epoch, _)| epoch).chain([self.current]);
        self.former.len() <= REMEMBERED && all.is_sorted_by(|older, newer| older > newer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TWITTER: Epoch = Epoch(1_288_834_974_657);
    const DISCORD: Epoch = Epoch(1_420_070_400_000);

    /// The example in Discord's documentation was created on 2016-04-30 at 11:18:25.796 UTC.
    #[test]
    fn an_id_of_another_system_is_decoded_with_its_epoch() {
        let parts = DISCORD.decode(175_928_847_299_117_063).unwrap();
        assert_eq!((parts.timestamp_ms, parts.worker.get(), parts.sequence), (1_462_015_105_796, 32, 7));
    }

    #[test]
    fn each_id_is_decoded_with_the_epoch_of_its_time() {
        const DAY_MS: u64 = 86_400_000;
        let (mut epochs, start_ms) = (Epochs::default(), 1_800_000_000_000);
        assert!(epochs.move_to(DISCORD, start_ms + DAY_MS) && epochs.move_to(TWITTER, start_ms + 2 * DAY_MS));
        assert!(!epochs.move_to(DISCORD, start_ms + 3 * DAY_MS) && epochs.is_valid());
        for (epoch, timestamp_ms) in [
            (Epoch::default(), start_ms),
            (Epoch::default(), start_ms + DAY_MS + 52_000),
            (DISCORD, start_ms + DAY_MS),
            (TWITTER, start_ms + 2 * DAY_MS),
            (TWITTER, TWITTER.end_ms() - 1),
        ] {
            let parts = Snowflake { timestamp_ms, worker: 5.try_into().unwrap(), sequence: 7 };
            let id = parts.encode().unwrap() + epoch.offset();
            assert_eq!(epochs.of(id).decode(id), Some(parts));
        }
    }

    #[test]
    fn seconds_and_later_times_are_no_epochs() {
        for unix_ms in [0, 1_288_834_974, EARLIEST_MS - 1, EPOCH_MS + 1] {
            assert_eq!(Epoch::new(unix_ms), Err(NotAnEpoch(unix_ms)));
        }
    }
}
