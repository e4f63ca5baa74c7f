//! The problems of worker leases and their pools.

use stint_idgen::allocator::Refusal;
use stint_model::access::identity::ForeignNamespace;
use stint_model::values::timestamp::UnixMs;
use stint_service::ids::pools::PoolError;
use stint_service::ids::workers::LeaseError;

use super::{Problem, ProblemKind};

/// The problem for a refusal of the allocators, if it is about a lease or a pool.
pub(super) fn refused(refusal: &Refusal) -> Option<Problem> {
    Some(match refusal {
        Refusal::BadLeaseDuration { shortest_ms, longest_ms } => {
            let detail = format!("use a duration of {} to {} seconds", shortest_ms / 1000, longest_ms / 1000);
            Problem::field(ProblemKind::InvalidField, "duration_s", detail)
        }
        Refusal::NoWorkerFree { free_at_ms } => {
            let until = UnixMs::from_clock(*free_at_ms);
            let detail = format!(
                "all worker IDs of the pool are leased, or were released before the end of their lease; none is free \
                 before {until}"
            );
            Problem::new(ProblemKind::Unavailable, detail)
        }
        Refusal::LeasesWait { pool, until_ms } => {
            let detail = format!(
                "the allocators have lost data, and services may still have leases that they don't know; new leases \
                 begin at {}; an admin who has stopped those services can end the wait with \
                 `stint pools set {pool} --resume`",
                UnixMs::from_clock(*until_ms)
            );
            Problem::new(ProblemKind::Unavailable, detail)
        }
        Refusal::LeaseNotLive(_) => Problem::new(
            ProblemKind::LeaseNotFound,
            "the lease has ended, or can't be renewed; get a new one with POST /api/v1/workers",
        ),
        Refusal::UnknownPool(_) => Problem::new(
            ProblemKind::PoolNotFound,
            format!("{refusal}; an admin can create it with `stint pools create`"),
        ),
        Refusal::PoolDiffers { .. } => {
            Problem::new(ProblemKind::PoolDiffers, format!("{refusal}; change them with `stint pools set`"))
        }
        Refusal::EpochIsEarlier(_) => Problem::field(ProblemKind::PoolDiffers, "epoch_ms", refusal.to_string()),
        Refusal::TooManyPools(_) => Problem::new(ProblemKind::TooManyPools, format!("{refusal}; use an existing one")),
        Refusal::MemberLacksPools(_) => Problem::new(ProblemKind::Unavailable, refusal.to_string()),
        _ => return None,
    })
}

fn foreign(ForeignNamespace(pool): &ForeignNamespace) -> Problem {
    let detail = format!("the API key may not use the pool `{pool}`; its `namespaces` must match this name");
    Problem::field(ProblemKind::Forbidden, "pool", detail)
}

impl From<LeaseError> for Problem {
    fn from(error: LeaseError) -> Self {
        match error {
            LeaseError::Foreign(error) => foreign(&error),
            LeaseError::BadName => Self::new(ProblemKind::LeaseNotFound, error.to_string()),
            LeaseError::Source(error) => error.into(),
        }
    }
}

impl From<PoolError> for Problem {
    fn from(error: PoolError) -> Self {
        match error {
            PoolError::Foreign(error) => foreign(&error),
            PoolError::Range(_) => Self::field(ProblemKind::InvalidField, "size", error.to_string()),
            PoolError::Epoch(_) | PoolError::NoEpoch => {
                Self::field(ProblemKind::InvalidField, "epoch_ms", error.to_string())
            }
            PoolError::OldAllocators => Self::new(ProblemKind::Unavailable, error.to_string()),
            PoolError::Source(error) => error.into(),
        }
    }
}
