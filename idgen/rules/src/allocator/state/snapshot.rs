//! Encodes the state as a snapshot: a version byte, followed by postcard.
//!
//! The decoder checks every rule that `apply` keeps. A damaged snapshot is therefore an error, and can't lead to
//! duplicate IDs or a panic later.

mod v1;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::holders::label_is_bounded;
use super::{MAX_NAMESPACES, MAX_WORKER_HOLDERS, Notices, Pools, Recovery, Restores, State};
use crate::allocator::Reply;
use crate::allocator::wire::{self, DecodeError};
use v1::StateV1;

/// The version of snapshots. Raise it when you change the state's fields. Older versions must always remain readable.
const STATE_VERSION: u8 = 10;

// Each earlier version lacks the last part of the one after it.
const UNRETIRED_VERSION: u8 = 9;
const UNNOTICED_VERSION: u8 = 8;
const UNCOMPACT_VERSION: u8 = 7;
const UNSHAPED_VERSION: u8 = 6;
const UNRECOVERED_VERSION: u8 = 5;
const UNPOOLED_VERSION: u8 = 4;
const UNRESTORED_VERSION: u8 = 3;
const UNORDERED_VERSION: u8 = 2;

impl State {
    /// Encodes the state as a snapshot. Equal states have equal snapshots.
    ///
    /// This writes the oldest version that holds the state, because a member of 0.1.21 takes any other for damaged.
    /// [`Self::decode`] doesn't depend on that, so a release that needn't run beside 0.1.21 can write only the newest.
    pub fn encode(&self) -> Vec<u8> {
        let Self { ordered, restores, pools, recovery, shaped, patterns, compact, notices, .. } = self;
        let up_to_notices = (self, ordered, restores, pools, recovery, shaped, patterns, compact, notices);
        if self.has_retired_or_exported() {
            wire::encode(STATE_VERSION, &(up_to_notices, &self.retired, self.exported_at_ms))
        } else if *notices != Notices::default() {
            wire::encode(UNRETIRED_VERSION, &up_to_notices)
        } else if !compact.is_empty() {
            wire::encode(UNNOTICED_VERSION, &(self, ordered, restores, pools, recovery, shaped, patterns, compact))
        } else if self.has_shapes_or_patterns() {
            wire::encode(UNCOMPACT_VERSION, &(self, ordered, restores, pools, recovery, shaped, patterns))
        } else if self.recovery != Recovery::default() {
            wire::encode(UNSHAPED_VERSION, &(self, &self.ordered, self.restores, &self.pools, &self.recovery))
        } else if self.pools != Pools::default() {
            wire::encode(UNRECOVERED_VERSION, &(self, &self.ordered, self.restores, &self.pools))
        } else if self.restores != Restores::default() {
            wire::encode(UNPOOLED_VERSION, &(self, &self.ordered, self.restores))
        } else if self.ordered.is_empty() {
            wire::encode(UNORDERED_VERSION, self)
        } else {
            wire::encode(UNRESTORED_VERSION, &(self, &self.ordered))
        }
    }

    /// Decodes a snapshot.
    ///
    /// # Errors
    /// [`DecodeError::Newer`] if a newer version wrote it. [`DecodeError::Corrupt`] if it is damaged or breaks a rule.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let (version, body) = wire::version(STATE_VERSION, bytes)?;
        let mut state = Self::decode_body(version, body)?;
        state
            .records
            .index()
            .ok_or_else(|| DecodeError::corrupt("two grants have the same number or the same start"))?;
        state.holders.index(state.records.held()).ok_or_else(|| DecodeError::corrupt("a live grant has no holder"))?;
        state.check().map_err(DecodeError::corrupt)?;
        Ok(state)
    }

    fn decode_body(version: u8, body: &[u8]) -> Result<Self, DecodeError> {
        Ok(match version {
            v1::VERSION => decode_exactly::<StateV1>(body)?.into(),
            UNORDERED_VERSION => decode_exactly(body)?,
            UNRESTORED_VERSION => decode_exactly(body).map(|(state, ordered)| Self { ordered, ..state })?,
            UNPOOLED_VERSION => {
                decode_exactly(body).map(|(state, ordered, restores)| Self { ordered, restores, ..state })?
            }
            UNRECOVERED_VERSION => {
                let (state, ordered, restores, pools) = decode_exactly(body)?;
                Self { ordered, restores, pools, ..state }
            }
            UNSHAPED_VERSION => {
                let (state, ordered, restores, pools, recovery) = decode_exactly(body)?;
                Self { ordered, restores, pools, recovery, ..state }
            }
            UNCOMPACT_VERSION => {
                let (state, ordered, restores, pools, recovery, shaped, patterns) = decode_exactly(body)?;
                Self { ordered, restores, pools, recovery, shaped, patterns, ..state }
            }
            UNRETIRED_VERSION => {
                let (state, ordered, restores, pools, recovery, shaped, patterns, compact, notices) =
                    decode_exactly(body)?;
                Self { ordered, restores, pools, recovery, shaped, patterns, compact, notices, ..state }
            }
            STATE_VERSION => {
                let (up_to_notices, retired, exported_at_ms) = decode_exactly(body)?;
                let (state, ordered, restores, pools, recovery, shaped, patterns, compact, notices) = up_to_notices;
                let state = Self { retired, exported_at_ms, ..state };
                Self { ordered, restores, pools, recovery, shaped, patterns, compact, notices, ..state }
            }
            _ => {
                let (state, ordered, restores, pools, recovery, shaped, patterns, compact) = decode_exactly(body)?;
                Self { ordered, restores, pools, recovery, shaped, patterns, compact, ..state }
            }
        })
    }

    /// Checks the rules that `apply` keeps. The error names the broken rule.
    fn check(&self) -> Result<(), &'static str> {
        if self.namespaces.len() > MAX_NAMESPACES as usize {
            return Err("there are too many namespaces");
        }
        if !self.ordered.iter().all(|name| self.namespaces.get(name).is_some_and(|it| it.totals.live == 0)) {
            return Err("an ordered namespace is missing, or has live grants");
        }
        self.check_namespaces()?;
        self.records.check(self)?;
        self.check_holders()?;
        self.check_recovery()?;
        self.check_shapes()?;
        self.check_patterns()?;
        self.check_compact()?;
        self.check_notices()?;
        let latest_ms = self.clock_ms.max(self.recovery.leased_at_ms);
        self.workers.check(latest_ms, MAX_WORKER_HOLDERS)?;
        self.pools.check(latest_ms)?;
        self.members.check()
    }

    fn check_namespaces(&self) -> Result<(), &'static str> {
        for (name, namespace) in &self.namespaces {
            namespace.check()?;
            if namespace.totals.live > 0 && self.records.of_namespace(name).is_none() {
                return Err("a namespace's live grants are missing");
            }
        }
        Ok(())
    }

    fn check_holders(&self) -> Result<(), &'static str> {
        for (&id, holder) in self.holders.iter() {
            if holder.request == 0 || holder.seen_ms > self.clock_ms || !label_is_bounded(&holder.label) {
                return Err("a holder's request, time or label is out of bounds");
            }
            let is_answer = match &holder.reply {
                Reply::Granted(grant) => {
                    grant.holder == id && grant.id.0 <= self.last_grant && grant.granted_at_ms <= self.clock_ms
                }
                Reply::Refused(_) => true,
                _ => false,
            };
            if !is_answer {
                return Err("a holder's last reply belongs to another request or holder");
            }
        }
        Ok(())
    }
}

/// Maps with duplicate entries and numbers with unnecessary bytes can be decoded, but no release has written them.
fn decode_exactly<T: Serialize + DeserializeOwned>(body: &[u8]) -> Result<T, DecodeError> {
    let value = wire::decode_body(body)?;
    if wire::encode(STATE_VERSION, &value)[1..] != *body {
        return Err(DecodeError::corrupt("encoding it again gives different bytes"));
    }
    Ok(value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_version_is_accepted_even_if_an_older_one_would_hold_the_state() {
        let state = State::default();
        let State { ordered, restores, pools, recovery, shaped, patterns, compact, notices, .. } = &state;
        let up_to_notices = (&state, ordered, restores, pools, recovery, shaped, patterns, compact, notices);
        let snapshot = wire::encode(STATE_VERSION, &(up_to_notices, &state.retired, state.exported_at_ms));
        assert_eq!(State::decode(&snapshot), Ok(state));
    }
}
