//! Checks at startup that the database belongs to this code key and to these sources of IDs.
//!
//! **Invariant: two sources never issue the same key.** The database records the source of each lane and how many keys
//! it has issued. A node refuses to start if the source has another identity or has lost grants. Tested by
//! `node/tests/it/ids/fences.rs`.

#[cfg(test)]
mod tests;

use stint_idgen::allocator::{Command, NamespaceName, NamespaceSpec, Refusal, Reply, repaired_links};
use stint_idgen::{CodeKey, Lane};
use stint_model::ids::ports::block_store::{POSTGRES_SOURCE, REDIS_SOURCE};
use stint_model::ids::ports::fence_store::{FenceStore, LaneMark};
use stint_model::ports::coordination::{Allocator, CoordinationError, Listed};
use stint_model::ports::store_error::StoreError;

/// Why the node must not start.
#[derive(Debug, thiserror::Error)]
pub enum FenceError {
    /// The codes of this database were computed with another code key.
    #[error(
        "the code key has the fingerprint {given}, but this database's codes were made with {stored}; \
         start with the key that was used first (it can't be changed: every code depends on it)"
    )]
    OtherCodeKey {
        /// The fingerprint of the configured code key.
        given: String,
        /// The fingerprint stored in the database.
        stored: String,
    },
    /// Another group of allocators issued the link keys of this database.
    #[error(
        "this database's link keys were issued by the allocator {stored}, but this one is {given}; restore the data \
         of the first one, or run `stint cluster import` with its export; without either, start once with --repair-ids \
         to continue above the highest link key ({mark}); that restores links only, so create your other namespaces \
         again, with a start above their highest ID"
    )]
    OtherSource {
        /// The identity of the configured allocators.
        given: String,
        /// The identity stored in the database.
        stored: String,
        /// One past the highest counter that may have been issued.
        mark: u64,
    },
    /// The allocators have lost grants, because their data is older than the database.
    #[error(
        "the allocator has granted link keys only up to {floor}, but this database has link keys up to {mark}: the \
         allocator's data is an older copy; start once with --repair-ids to continue far above the highest link key"
    )]
    LostGrants {
        /// The lowest counter of link keys that the allocators haven't granted yet.
        floor: u64,
        /// One past the highest counter that may have been issued.
        mark: u64,
    },
    /// The database has no record of issued keys, because it is new or a different one.
    #[error(
        "the database has no record of the link keys that this allocator issued (up to {floor}): stint.db was lost or \
         replaced, or DATABASE_URL is wrong; restore it, or start once with --repair-ids to continue above those keys with an empty database"
    )]
    LostDatabase {
        /// The lowest counter of link keys that the allocators haven't granted yet.
        floor: u64,
    },
    /// The database has assigned this lane (a range of link keys) to another source.
    #[error(
        "the database's lane {lane} belongs to the ID source {stored:?} (up to {mark}), not to {given:?}: another \
         version or product has used this database; choose another ID source (ids.source) or another database"
    )]
    OtherBlockSource {
        /// The lane's number.
        lane: u8,
        /// The configured source.
        given: String,
        /// The source stored in the database.
        stored: String,
        /// One past the highest counter that may have been issued.
        mark: u64,
    },
    /// The Snowflake keys of this database contain worker IDs from another group of allocators.
    #[error(
        "the worker IDs in this database's Snowflake keys were leased by the allocator {stored}, but this one is \
         {given}: both could lease the same worker ID at the same time; restore the data of the first one, or stop \
         every node that uses it, wait an hour (the longest lease), and start once with --repair-ids"
    )]
    OtherWorkers {
        /// The identity of the configured allocators.
        given: String,
        /// The identity stored in the database.
        stored: String,
    },
    #[error("the allocator refused the request")]
    Refused(#[source] Refusal),
    #[error("the allocator didn't respond")]
    Allocator(#[from] CoordinationError),
    /// The database didn't respond.
    #[error("can't check which allocators and code key this database belongs to")]
    Store(#[from] StoreError),
}

/// Records `key` as the database's code key. If the database already has one, checks that it is the same.
///
/// # Errors
/// [`FenceError::OtherCodeKey`] with both fingerprints.
pub async fn check_code_key(fence: &dyn FenceStore, key: &CodeKey) -> Result<(), FenceError> {
    same_code_key(key, fence.claim_code_key(&key.fingerprint()).await?)
}

/// Checks that `key` has the fingerprint `stored`, which comes from the database.
///
/// # Errors
/// [`FenceError::OtherCodeKey`] with both fingerprints.
pub fn same_code_key(key: &CodeKey, stored: String) -> Result<(), FenceError> {
    let given = key.fingerprint();
    if stored == given { Ok(()) } else { Err(FenceError::OtherCodeKey { given, stored }) }
}

/// Creates the namespace of links, and checks that the database and the allocators agree on which link keys the
/// allocators have issued. With `repair`, makes them agree, and skips many keys. It skips them even if both agree
/// already, because both may lack keys that were issued.
///
/// # Errors
/// [`FenceError`], whose text says how to repair the problem.
///
/// # Panics
/// Never, because the cluster's identity is known after the first reply.
pub async fn check_raft_lane(
    allocator: &dyn Allocator,
    fence: &dyn FenceStore,
    links: NamespaceSpec,
    repair: bool,
) -> Result<(), FenceError> {
    submit(allocator, Command::CreateNamespace { name: NamespaceName::links(), spec: links }).await?;
    // Read the database's high-water mark before the allocators' floor (their next free counter). Other nodes keep
    // taking blocks, but raise the mark only after the grant, so in this order the mark never exceeds the floor. The
    // floor is read with a Raft command, because a follower may lag behind.
    let mark_before = fence.find_lane(Lane::Raft).await?.map_or(0, |lane| lane.mark);
    let floor = raise_floor(allocator, links.start).await?;
    let cluster_id = allocator.cluster_id().expect("it is known once a command was answered");
    let given = &*cluster_id;
    // The database records the allocators' identity before they grant the first block. So if they have granted link
    // keys and that row is missing, this is another database. (A row with the mark 0 only means that a node was killed
    // before it recorded its block.) Nothing is written then, so that the next start is refused too.
    if floor > links.start && fence.find_lane(Lane::Raft).await?.is_none() && !repair {
        return Err(FenceError::LostDatabase { floor });
    }
    let LaneMark { source: stored, mark } = fence.claim_lane(Lane::Raft, given).await?;
    if repair {
        // Continue at the database's high-water mark. No link key at or above it was issued, because nodes raise it
        // first.
        raise_floor(allocator, mark).await?;
        skip_ahead(allocator).await?;
        fence.replace_lane_source(Lane::Raft, given).await?;
        tracing::warn!(mark, old = stored, new = given, "skipped far ahead, so that no short code is reused");
        return Ok(());
    }
    let is_replaced = stored != given;
    if is_replaced && !continues(allocator, &stored).await? {
        return Err(FenceError::OtherSource { given: given.to_owned(), stored, mark });
    }
    if floor < mark_before {
        return Err(FenceError::LostGrants { floor, mark });
    }
    if is_replaced {
        fence.replace_lane_source(Lane::Raft, given).await?;
        tracing::warn!(old = stored, new = given, "link keys now come from the group that has imported the old one");
    }
    Ok(())
}

/// Whether the allocators have imported an export of the group `old`. The import has skipped whatever that group can
/// have granted since, so no repair is needed.
async fn continues(allocator: &dyn Allocator, old: &str) -> Result<bool, FenceError> {
    Ok(allocator.status_with(&Listed::Nothing).await?.1.predecessor.as_deref() == Some(old))
}

/// Compares the database with the allocators as [`check_raft_lane`] or [`check_workers`] would, but changes neither.
///
/// # Errors
/// The [`FenceError`] with which a node would refuse to start.
pub async fn rehearse(allocator: &dyn Allocator, fence: &dyn FenceStore, lane: Lane) -> Result<(), FenceError> {
    let recorded = fence.find_lane(lane).await?;
    let only_links = Listed::Page { from: NamespaceName::links().to_string(), count: 1 };
    let (status, condition) = allocator.status_with(&only_links).await?;
    let links = status.namespaces.iter().find(|namespace| lane == Lane::Raft && namespace.name.is_links());
    let floor = links.filter(|links| links.floor > links.spec.start).map_or(0, |links| links.floor);
    let given = status.cluster_id;
    match recorded {
        None if floor > 0 => Err(FenceError::LostDatabase { floor }),
        Some(LaneMark { source: stored, mark })
            if stored != given && condition.predecessor.as_ref() != Some(&stored) =>
        {
            Err(match lane {
                Lane::Raft => FenceError::OtherSource { given, stored, mark },
                _ => FenceError::OtherWorkers { given, stored },
            })
        }
        // Only the leader's next free counter (`floor`) proves lost grants, because a follower may lag behind.
        Some(LaneMark { mark, .. }) if floor < mark && status.leader == Some(status.node_id) => {
            Err(FenceError::LostGrants { floor, mark })
        }
        _ => Ok(()),
    }
}

/// Makes the allocators skip far ahead in every namespace, including those that are created later. This is needed if
/// their data or the database may be an older copy, or if another copy was restored before.
///
/// # Errors
/// [`FenceError::Allocator`] if no allocator responds.
pub async fn skip_ahead(allocator: &dyn Allocator) -> Result<(), FenceError> {
    submit(allocator, Command::Repair).await.map(drop)
}

/// Raises the allocators' next free counter for link keys to at least `floor`. Returns its new value.
async fn raise_floor(allocator: &dyn Allocator, floor: u64) -> Result<u64, FenceError> {
    let raised = submit(allocator, Command::RaiseFloor { namespace: NamespaceName::links(), floor }).await?;
    let Reply::Floor(floor) = raised else { unreachable!("a floor is not answered with {raised:?}") };
    Ok(floor)
}

/// Claims a lane (a range of link keys) for [`REDIS_SOURCE`] or [`POSTGRES_SOURCE`], or checks that this source has it.
/// The source's counter needs no check, because the database confirms each block. For a repair, pass the time in Unix
/// milliseconds: the lane then continues far above its high-water mark, which may be out of date.
///
/// # Errors
/// [`FenceError::OtherBlockSource`] with both sources.
///
/// # Panics
/// If the lane is neither that of Redis nor that of Postgres.
pub async fn claim_block_lane(fence: &dyn FenceStore, lane: Lane, repair_at_ms: Option<u64>) -> Result<(), FenceError> {
    let given = match lane {
        Lane::Redis => REDIS_SOURCE,
        Lane::Postgres => POSTGRES_SOURCE,
        Lane::Raft | Lane::Reserved => panic!("the lane {lane:?} has no blocks"),
    };
    let LaneMark { source: stored, mark } = fence.claim_lane(lane, given).await?;
    if stored != given {
        return Err(FenceError::OtherBlockSource { lane: lane.number(), given: given.to_owned(), stored, mark });
    }
    if let Some(now_ms) = repair_at_ms {
        let mark = mark.saturating_add(repaired_links(now_ms)).min(Lane::CAPACITY);
        fence.raise_mark(lane, given, mark).await?;
        tracing::warn!(mark, source = given, "skipped far ahead, so that no short code is reused");
    }
    Ok(())
}

/// Records the group of allocators whose worker IDs are used in this database's Snowflake keys, or checks that it is
/// the same. With `repair`, replaces the recorded group with this one. Snowflake keys are negative and belong to no
/// lane (range of link keys), so the group's identity is stored in the row of [`Lane::Reserved`], whose high-water mark
/// is always zero.
///
/// # Errors
/// [`FenceError::OtherWorkers`], whose text says how to repair the problem. [`FenceError::Allocator`] if no allocator
/// responds.
pub async fn check_workers(allocator: &dyn Allocator, fence: &dyn FenceStore, repair: bool) -> Result<(), FenceError> {
    let given = match allocator.cluster_id() {
        Some(known) => known.to_string(),
        None => allocator.status_with(&Listed::Nothing).await?.0.cluster_id,
    };
    let stored = fence.claim_lane(Lane::Reserved, &given).await?.source;
    if stored == given {
        return Ok(());
    }
    if !repair && !continues(allocator, &stored).await? {
        return Err(FenceError::OtherWorkers { given, stored });
    }
    fence.replace_lane_source(Lane::Reserved, &given).await?;
    tracing::warn!(old = stored, new = given, "Snowflake keys now use worker IDs from another allocator");
    Ok(())
}

async fn submit(allocator: &dyn Allocator, command: Command) -> Result<Reply, FenceError> {
    match allocator.submit(command).await? {
        Reply::Refused(refusal) => Err(FenceError::Refused(refusal)),
        reply => Ok(reply),
    }
}
