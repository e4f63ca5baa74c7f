//! Declares a loss of data to a running group of allocators, and reports what that has done to each namespace.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use stint_idgen::allocator::{Command, Loss, NamespaceName, OLDEST_COPY_MS, Shape};

use super::id_source::{IdError, submit};
use crate::ports::coordination::{Allocator, Condition, CoordinationError, Listed, NamespaceStatus};

/// What a recovery or an import does to a namespace, or to a pattern.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outcome {
    /// The name of a namespace, or a pattern such as `tickets.*`.
    pub name: String,
    /// The lowest ID that could be granted before. For a scrambled namespace, it is a counter.
    pub old_floor: u64,
    /// The same afterwards.
    pub floor: u64,
    /// If it is paused: the command that resumes it, with placeholders in capitals.
    pub resume_with: Option<String>,
    #[serde(default)]
    pub retired: bool,
}

/// Why a time can't be that of a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BadSnapshotTime {
    #[error("the time of the snapshot is in the future; check its offset from UTC")]
    Future,
    #[error("the time of the snapshot is before 2026, but no data of Stint is that old")]
    TooOld,
}

/// The loss of everything since a snapshot of this Unix millisecond, or since the oldest possible one.
///
/// # Errors
/// [`BadSnapshotTime`]
pub const fn loss_since(since_ms: Option<u64>, now_ms: u64) -> Result<Loss, BadSnapshotTime> {
    match since_ms {
        None => Ok(Loss::Unknown),
        Some(..OLDEST_COPY_MS) => Err(BadSnapshotTime::TooOld),
        Some(since_ms) if since_ms > now_ms => Err(BadSnapshotTime::Future),
        Some(since_ms) => Ok(Loss::Rollback { since_ms }),
    }
}

/// Makes the allocators skip the IDs that a `loss` may have granted.
///
/// # Errors
/// [`IdError`] if they have no majority, or don't respond.
pub async fn recover(allocator: &dyn Allocator, loss: Loss) -> Result<Vec<Outcome>, IdError> {
    // A leader without a majority would store the command, and commit it at some later time.
    let (before, condition) = allocator.tested_status(&Listed::All).await?;
    let without_leader = if before.leader.is_none() { Some("there is no leader".to_owned()) } else { None };
    if let Some(why) = without_leader.or(condition.commit_error) {
        return Err(CoordinationError::unavailable(format!(
            "nothing was changed, because this needs a majority: {why}"
        ))
        .into());
    }
    let mut old_floors: BTreeMap<_, _> = before.namespaces.iter().map(|it| (it.name.to_string(), it.floor)).collect();
    old_floors.extend(condition.patterns.iter().map(|it| (format!("{}*", it.prefix), it.floor)));
    submit(allocator, if loss == Loss::Unknown { Command::Repair } else { Command::Recover(loss) }).await?;
    let (after, condition) = allocator.status_and_condition().await?;
    Ok(outcomes(&old_floors, &after.namespaces, &condition))
}

/// Compares the namespaces and patterns with the counters at which they were before.
pub fn outcomes(
    old_floors: &BTreeMap<String, u64>,
    namespaces: &[NamespaceStatus],
    condition: &Condition,
) -> Vec<Outcome> {
    let namespaces = namespaces.iter().map(|it| {
        let resume_with =
            if condition.paused.contains(&it.name) { Some(resume_command(&it.name, condition)) } else { None };
        (it.name.to_string(), it.spec, it.floor, resume_with, condition.retired.contains(&it.name))
    });
    let patterns = condition.patterns.iter().map(|it| {
        (
            format!("{}*", it.prefix),
            it.spec,
            it.floor,
            if it.paused { Some(resume_pattern(&it.prefix)) } else { None },
            false,
        )
    });
    let outcomes = namespaces.chain(patterns).map(|(name, spec, floor, resume_with, retired)| {
        let id = |counter| spec.id(counter).unwrap_or(spec.limit);
        Outcome {
            old_floor: id(old_floors.get(&name).copied().unwrap_or(floor)),
            floor: id(floor),
            name,
            resume_with,
            retired,
        }
    });
    outcomes.collect()
}

fn resume_command(name: &NamespaceName, condition: &Condition) -> String {
    match (condition.shapes.get(name), condition.pattern_of(name)) {
        (Some(Shape::Scrambled { .. }), _) => {
            format!(
                "stint namespaces set {name} --resume --floor \"$(stint namespaces counters {name} --only-floor < ALL_IDS)\""
            )
        }
        (None, Some(pattern)) if pattern.paused => resume_pattern(&pattern.prefix),
        _ => format!("stint namespaces set {name} --resume --floor HIGHEST_ID_PLUS_1"),
    }
}

fn resume_pattern(prefix: &NamespaceName) -> String {
    format!("stint patterns set '{prefix}*' --resume --highest-ids FILE --complete")
}
