//! Decodes an ID: finds its grant, or reads the parts of a Snowflake ID.

mod blocks;
mod client_text;

use std::sync::Arc;

use parking_lot::Mutex;
use stint_idgen::allocator::{GrantFate, GrantRecord, IdOrigin, NamespaceName, Refusal, Shape};
use stint_idgen::scramble::Scrambler;
use stint_idgen::snowflake::{self, Epochs, Snowflake};
use stint_idgen::{IdRange, Key, KeyCodec, Lane, base62};
use stint_model::access::Scope;
use stint_model::access::identity::{ForeignNamespace, Identity};
use stint_model::access::permit::{Administer, Permit};
use stint_model::ids::ports::id_source::{IdError, IdRun, SNOWFLAKE};
use stint_model::ports::coordination::{Allocator, CoordinationError, Listed, NamespaceReport};

pub use self::blocks::{Block, hides_counters};

/// Why an ID can't be decoded.
#[derive(Debug, thiserror::Error)]
pub enum DecodeError {
    /// The sender may not use the namespace.
    #[error(transparent)]
    Denied(#[from] ForeignNamespace),
    /// Only admins can decode link keys, because these say how many links there are, and in which order.
    #[error("decoding link keys needs the scope `admin`")]
    NotAdmin,
    /// Only admins can decode scrambled IDs, because the counters reveal how many IDs there are, and in which order.
    #[error("decoding scrambled IDs needs the scope `admin`")]
    Scrambled,
    /// The blocks of `links` and of scrambled namespaces reveal as much as decoding their IDs.
    #[error("the blocks of `{0}` are counters, and listing them needs the scope `admin`")]
    HiddenBlocks(NamespaceName),
    /// Counters were requested, but only scrambled namespaces hide them.
    #[error("the namespace `{0}` isn't scrambled")]
    NotScrambled(NamespaceName),
    /// One of several IDs can't belong to the scrambled namespace.
    #[error("{0} has another number of digits than the namespace's IDs")]
    OtherDigits(u64),
    /// The text isn't an ID.
    #[error("an ID is a decimal number below 2^64, a number in Base62, or a client's text")]
    Malformed,
    #[error("this node has no links")]
    NoLinks,
    /// The namespace doesn't contain this ID.
    #[error("the namespace `{namespace}` has no ID {id}: {why}")]
    Foreign { namespace: NamespaceName, id: u64, why: &'static str },
    /// The allocator refused the request, or didn't respond.
    #[error("the request to the allocator failed")]
    Source(#[from] IdError),
}

impl From<CoordinationError> for DecodeError {
    fn from(error: CoordinationError) -> Self {
        Self::Source(error.into())
    }
}

/// A decoded ID.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DecodedId {
    /// The ID as a number.
    pub id: u64,
    /// The link's code, for a link key.
    pub code: Option<String>,
    /// The counter of a scrambled ID. Its grant is a range of counters too.
    pub counter: Option<u64>,
    /// The ID's origin.
    pub trace: Trace,
}

/// The origin of an ID.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Trace {
    /// The ID has not been granted yet.
    NotIssued,
    /// The restored data lacks the ID, and the namespace is paused: the ID may have been issued after the backup.
    Unknown,
    /// The member that answered lacks the ID, but no leader confirms that it is still free.
    Unconfirmed,
    /// The ID belongs to this grant.
    Granted {
        grant: GrantRecord,
        /// The IDs of the grant.
        run: IdRun,
        /// The state of the ID itself.
        state: IdState,
    },
    /// The ID was granted or skipped before this time. The allocator has forgotten the details.
    Forgotten {
        /// The time in Unix milliseconds.
        before_ms: u64,
    },
    /// The parts of a Snowflake ID. There is no other record of it.
    Snowflake(Snowflake),
}

/// The state of an ID that was granted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IdState {
    /// The holder has reserved the ID or issued it.
    Granted,
    /// The holder reported that it didn't issue the ID. It never will be issued.
    Unused,
    /// The holder disappeared. It may have issued the ID before. If not, the ID never will be issued.
    Lost,
}

/// Decodes IDs.
#[derive(Debug)]
pub struct DecodeIds {
    allocator: Arc<dyn Allocator>,
    codec: Option<Arc<KeyCodec>>,
    /// The Snowflake epochs from the allocators' last answer, so that decoding works while the allocators are down.
    epochs: Mutex<Epochs>,
}

impl DecodeIds {
    /// Creates a decoder that asks `allocator`, and uses `codec` for the codes of links. Nodes without links have none.
    pub fn new(allocator: Arc<dyn Allocator>, codec: Option<Arc<KeyCodec>>) -> Self {
        Self { allocator, codec, epochs: Mutex::default() }
    }

    /// Decodes `text`. It is read as a decimal number if it has only digits and `is_base62` is false, otherwise as
    /// Base62, or with `_` as the clients' text form. In the namespace `links`, the Base62 text is the link's code.
    pub async fn decode_for(
        &self,
        sender: &Identity,
        namespace: &NamespaceName,
        text: &str,
        is_base62: bool,
    ) -> Result<DecodedId, DecodeError> {
        sender.check(namespace)?;
        let is_admin = sender.caller.scopes.allow(Scope::Admin);
        if namespace.is_links() && !is_admin {
            return Err(DecodeError::NotAdmin);
        }
        let decoded = self.decode(namespace, text, is_base62).await?;
        if decoded.counter.is_some() && !is_admin { Err(DecodeError::Scrambled) } else { Ok(decoded) }
    }

    /// The counters of IDs of a scrambled namespace, in the same order.
    pub async fn counters(
        &self,
        _: &Permit<Administer>,
        namespace: &NamespaceName,
        ids: &[u64],
    ) -> Result<Vec<u64>, DecodeError> {
        let scrambler = scrambler(&self.report(namespace).await?)?;
        let scrambler = scrambler.ok_or_else(|| DecodeError::NotScrambled(namespace.clone()))?;
        ids.iter().map(|&id| scrambler.counter(id).ok_or(DecodeError::OtherDigits(id))).collect()
    }

    async fn decode(&self, namespace: &NamespaceName, text: &str, is_base62: bool) -> Result<DecodedId, DecodeError> {
        let is_decimal = !is_base62 && text.bytes().all(|byte| byte.is_ascii_digit());
        let decimal = || text.parse::<u64>().map_err(|_| DecodeError::Malformed);
        if namespace.is_links() {
            let codec = self.codec.as_ref().ok_or(DecodeError::NoLinks)?;
            let key = if is_decimal { key_of(decimal()?) } else { codec.key(text) };
            return self.decode_key(namespace, key.ok_or(DecodeError::Malformed)?, codec).await;
        }
        let other = || base62::decode(text.as_bytes()).or_else(|| client_text::parse(text));
        let id = if is_decimal { decimal()? } else { other().ok_or(DecodeError::Malformed)? };
        if namespace.as_str() == SNOWFLAKE {
            if let Ok(pools) = self.allocator.worker_pools().await {
                *self.epochs.lock() = pools.epochs;
            }
            let epoch = self.epochs.lock().of(id);
            let parts = epoch.decode(id).ok_or_else(|| foreign(namespace, id, "Snowflake IDs are below 2^63"))?;
            return Ok(DecodedId { id, code: None, counter: None, trace: Trace::Snowflake(parts) });
        }
        let Some(report) = self.allocator.namespace(namespace).await? else {
            // A tenant of a paused pattern may have begun after the backup.
            self.allocator.pattern_of(namespace).await?.filter(|it| it.paused).ok_or_else(|| unknown(namespace))?;
            return Ok(DecodedId { id, code: None, counter: None, trace: Trace::Unknown });
        };
        let other_digits = || foreign(namespace, id, "it has another number of digits");
        let hidden = scrambler(&report)?.map(|it| it.counter(id).ok_or_else(other_digits)).transpose()?;
        // The allocator knows only unscrambled counters, so look a scrambled ID up by its counter.
        let (spec, plain) = (report.status.spec, hidden.unwrap_or(id));
        let outside = || foreign(namespace, id, "it is outside the namespace's range, or has another offset");
        let counter = spec.counter(plain).ok_or_else(outside)?;
        let trace = self.trace(namespace, (plain, counter), |range| IdRun::of_counters(&spec, range)).await?;
        let trace = trace.ok_or_else(outside)?;
        Ok(DecodedId { id, code: None, counter: hidden, trace })
    }

    async fn decode_key(
        &self,
        namespace: &NamespaceName,
        key: Key,
        codec: &KeyCodec,
    ) -> Result<DecodedId, DecodeError> {
        let id = key.get().unsigned_abs();
        let code = Some(codec.code(key).as_str().to_owned());
        if let Some(parts) = snowflake::decode(id).filter(|_| key.get() < 0) {
            return Ok(DecodedId { id, code, counter: None, trace: Trace::Snowflake(parts) });
        }
        let counter = match Lane::locate(key) {
            Some((Lane::Raft, counter)) => counter,
            Some(_) => {
                return Err(foreign(namespace, id, "it comes from another ID source, not from the allocators"));
            }
            None => return Err(foreign(namespace, id, "it belongs to a custom alias, not to a generated code")),
        };
        // The allocator grants counters, from which nodes compute link keys. So look up the counter, not the key.
        let found = self.trace(namespace, (counter, counter), run_of_keys).await?;
        let trace = found.ok_or_else(|| foreign(namespace, id, "it is outside the namespace's range"))?;
        Ok(DecodedId { id, code, counter: None, trace })
    }

    async fn report(&self, namespace: &NamespaceName) -> Result<NamespaceReport, DecodeError> {
        self.allocator.namespace(namespace).await?.ok_or_else(|| unknown(namespace))
    }

    /// The state of a counter for which one member knows no grant. That member may be behind, or cut off.
    async fn confirm_free(&self, namespace: &NamespaceName, counter: u64) -> Trace {
        let listed = Listed::Page { from: namespace.to_string(), count: 1 };
        let Ok((status, condition)) = self.allocator.status_with(&listed).await else { return Trace::Unconfirmed };
        let is_free = status.namespaces.iter().any(|it| it.name == *namespace && counter >= it.floor);
        if condition.paused.contains(namespace) {
            Trace::Unknown
        } else if is_free && status.is_from_leader() {
            Trace::NotIssued
        } else {
            Trace::Unconfirmed
        }
    }

    /// Asks the allocator for the origin of an ID with this counter. `None` if the namespace has no such ID.
    async fn trace(
        &self,
        namespace: &NamespaceName,
        (id, counter): (u64, u64),
        run: impl Fn(IdRange) -> Option<IdRun> + Send,
    ) -> Result<Option<Trace>, DecodeError> {
        let origin = self.allocator.find_origin(namespace, id).await?.ok_or_else(|| unknown(namespace))?;
        Ok(match origin {
            IdOrigin::Foreign => None,
            IdOrigin::NotGranted => Some(self.confirm_free(namespace, counter).await),
            IdOrigin::Forgotten { before_ms } => Some(Trace::Forgotten { before_ms }),
            IdOrigin::Granted(grant) => {
                let run = run(grant.range).expect("granted counters lie in their namespace");
                Some(Trace::Granted { state: state(grant.fate, counter), run, grant })
            }
        })
    }
}

/// `None` if the namespace isn't scrambled.
fn scrambler(report: &NamespaceReport) -> Result<Option<Scrambler>, IdError> {
    let Some(Shape::Scrambled { digits }) = report.shape else { return Ok(None) };
    report.key.and_then(|key| Scrambler::new(key, digits)).map(Some).ok_or(IdError::Refused(Refusal::BadShape))
}

const fn state(fate: GrantFate, counter: u64) -> IdState {
    match fate {
        GrantFate::Returned { used_to } if counter >= used_to => IdState::Unused,
        GrantFate::Live | GrantFate::Returned { .. } => IdState::Granted,
        GrantFate::Lost => IdState::Lost,
    }
}

/// Converts a block of the allocators' counters to one range of link keys. If codes become longer within the block, the
/// range also spans the keys of other sources, such as Redis.
fn run_of_keys(counters: IdRange) -> Option<IdRun> {
    let key = |counter| Lane::Raft.key(counter).map(|key| key.get().unsigned_abs());
    let (first, last) = (key(counters.start())?, key(counters.end() - 1)?);
    Some(IdRun::new(first, last - first + 1, 1))
}

fn key_of(id: u64) -> Option<Key> {
    Key::new(i64::try_from(id).ok()?)
}

fn foreign(namespace: &NamespaceName, id: u64, why: &'static str) -> DecodeError {
    DecodeError::Foreign { namespace: namespace.clone(), id, why }
}

fn unknown(namespace: &NamespaceName) -> DecodeError {
    IdError::Refused(Refusal::UnknownNamespace(namespace.clone())).into()
}

#[cfg(test)]
mod tests;
