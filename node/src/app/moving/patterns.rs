//! Creates the namespace patterns (such as `tickets.*`) of `stint dev`, the source, in the fleet's allocators.
//!
//! **Invariant: a pattern creates no namespace that the source has, and none below the source's floor** (the lowest ID
//! that is safe to issue). So patterns move after all namespaces. Each is created with `max_namespaces` 0, and gets its
//! real limit only after its floor is raised and, if necessary, it is paused.

use anyhow::{bail, ensure};
use stint_idgen::allocator::{Command, Creation, PatternAction, PatternStatus, Reply};
use stint_model::ports::coordination::Allocator;
use stint_service::ids::patterns::PatternReport;

use super::submit;

/// Moves the patterns and checks the result. Returns what the operator should know.
pub(super) async fn transfer(source: &[PatternReport], allocators: &dyn Allocator) -> anyhow::Result<Vec<String>> {
    let mut notes = Vec::new();
    for PatternReport { status: pattern, compact } in source {
        let PatternStatus { ref prefix, spec, ordered, floor, paused, max_namespaces, .. } = *pattern;
        let creation = if *compact {
            Creation::CompactPattern { prefix: prefix.clone(), spec, max_namespaces: 0 }
        } else {
            Creation::Pattern { prefix: prefix.clone(), spec, ordered, max_namespaces: 0 }
        };
        submit(allocators, creation.request(true)).await?;
        act(allocators, pattern, PatternAction::RaiseFloor(floor)).await?;
        if paused {
            act(allocators, pattern, PatternAction::Pause).await?;
            notes.push(format!("`{prefix}*` is paused: see \"Resume a namespace\" in docs/running/backup.md."));
        }
        let moved = act(allocators, pattern, PatternAction::SetMaxNamespaces(max_namespaces)).await?;
        ensure!(
            moved.floor >= floor && moved.namespaces >= pattern.namespaces,
            "the pattern `{prefix}*` in the allocators differs from that in the directory"
        );
    }
    Ok(notes)
}

async fn act(
    allocators: &dyn Allocator,
    pattern: &PatternStatus,
    action: PatternAction,
) -> anyhow::Result<PatternStatus> {
    match submit(allocators, Command::Pattern { prefix: pattern.prefix.clone(), action }).await? {
        Reply::Pattern { status, .. } => Ok(status),
        reply => bail!("the allocators answered a change of a pattern with {reply:?}"),
    }
}
