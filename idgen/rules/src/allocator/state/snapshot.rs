//! Encodes the state as a snapshot: a version byte, followed by postcard.
//!
//! The decoder checks every rule that `apply` keeps. A damaged snapshot is therefore an error, and can't lead to
//! duplicate IDs or a panic later.

mod v1;

use super::holders::label_is_bounded;
use super::{MAX_NAMESPACES, MAX_WORKER_HOLDERS, Notices, Pools, Recovery, Restores, State};
use crate::allocator::Reply;
use crate::allocator::wire::{self, DecodeError};
use v1::StateV1;

/// The version of snapshots. Raise it when you change the state's fields. Older versions must always remain readable.
const STATE_VERSION: u8 = 10;

/// The snapshot version written while no namespace is retired and no export was saved, so that older members can read
/// it.
const UNRETIRED_VERSION: u8 = 9;
/// The snapshot version written while there are no [`Notices`], so that older members can read it.
const UNNOTICED_VERSION: u8 = 8;
/// The snapshot version written while no namespace or pattern is compact (never skips IDs), so that older members can
/// read it.
const UNCOMPACT_VERSION: u8 = 7;
/// The snapshot version written while there are no periodic or scrambled namespaces and no patterns, so that older
/// members can read it.
const UNSHAPED_VERSION: u8 = 6;
/// The snapshot version written while [`Recovery`] is empty, so that older members can read it.
const UNRECOVERED_VERSION: u8 = 5;
/// The snapshot version written while no pool or epoch is set, so that older members can read it.
const UNPOOLED_VERSION: u8 = 4;
/// The snapshot version written until the first restore, so that older members can read it.
const UNRESTORED_VERSION: u8 = 3;
/// The snapshot version written while no namespace is ordered, so that older members can read it.
const UNORDERED_VERSION: u8 = 2;

impl State {
    /// Encodes the state as a snapshot. Equal states have equal snapshots.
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
        let (mut state, again) = if version == v1::VERSION {
            let old: StateV1 = wire::decode_body(body)?;
            let again = wire::encode(v1::VERSION, &old);
            (Self::from(old), again)
        } else {
            let state = Self::decode_body(version, body)?;
            let again = state.encode();
            (state, again)
        };
        // Maps with duplicate entries and numbers with unnecessary bytes can be decoded, but `encode` never writes
        // them.
        if again != bytes {
            return Err(DecodeError::corrupt("encoding it again gives different bytes"));
        }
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
            UNORDERED_VERSION => wire::decode_body(body)?,
            UNRESTORED_VERSION => wire::decode_body(body).map(|(state, ordered)| Self { ordered, ..state })?,
            UNPOOLED_VERSION => {
                wire::decode_body(body).map(|(state, ordered, restores)| Self { ordered, restores, ..state })?
            }
            UNRECOVERED_VERSION => {
                let (state, ordered, restores, pools) = wire::decode_body(body)?;
                Self { ordered, restores, pools, ..state }
            }
            UNSHAPED_VERSION => {
                let (state, ordered, restores, pools, recovery) = wire::decode_body(body)?;
                Self { ordered, restores, pools, recovery, ..state }
            }
            UNCOMPACT_VERSION => {
                let (state, ordered, restores, pools, recovery, shaped, patterns) = wire::decode_body(body)?;
                Self { ordered, restores, pools, recovery, shaped, patterns, ..state }
            }
            UNRETIRED_VERSION => {
                let (state, ordered, restores, pools, recovery, shaped, patterns, compact, notices) =
                    wire::decode_body(body)?;
                Self { ordered, restores, pools, recovery, shaped, patterns, compact, notices, ..state }
            }
            STATE_VERSION => {
                let (up_to_notices, retired, exported_at_ms) = wire::decode_body(body)?;
                let (state, ordered, restores, pools, recovery, shaped, patterns, compact, notices) = up_to_notices;
                let state = Self { retired, exported_at_ms, ..state };
                Self { ordered, restores, pools, recovery, shaped, patterns, compact, notices, ..state }
            }
            _ => {
                let (state, ordered, restores, pools, recovery, shaped, patterns, compact) = wire::decode_body(body)?;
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
