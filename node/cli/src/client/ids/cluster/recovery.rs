//! `stint cluster recover`, and the table of what a recovery or an import does to each namespace.

use std::collections::BTreeSet;

use anyhow::ensure;
use serde::Deserialize;
use serde_json::json;
use stint_model::ids::ports::recovery;
use stint_model::ids::ports::recovery::Outcome;
use stint_model::ports::clock::{Clock as _, SystemClock};

use super::client_error;
use crate::args::RecoverArgs;
use crate::client::http::{BRIEF, Call};
use crate::client::table::{Align, Table, printable};
use crate::client::{Console, GroupAccess};

#[derive(Deserialize)]
struct Recovered {
    namespaces: Vec<Outcome>,
}

pub(super) async fn recover(args: &RecoverArgs, access: &GroupAccess, console: &mut Console<'_>) -> anyhow::Result<()> {
    let now_ms = SystemClock.unix_ms();
    let since_ms = args.since.map(|since| u64::try_from(since.as_millisecond()).unwrap_or(0));
    let loss = recovery::loss_since(since_ms, now_ms)?;
    let since = args.since.map_or_else(|| "the beginning of 2026".to_owned(), |since| since.to_string());
    console.note(format_args!(
        "This skips all IDs that can have been issued since {since}: {} in each namespace. Namespaces that are compact, \
         periodic or too small are paused until you resume them. Services get no new worker leases for ten minutes. \
         None of this can be undone.",
        rounded(loss.skipped_ids(now_ms))
    ));
    if !args.yes {
        ensure!(console.can_ask(), "nothing was changed; without a terminal, add --yes");
        ensure!(console.confirm("Recover?").await?, "nothing was changed");
    }
    let outcomes = match access {
        GroupAccess::Allocators(allocators) => recovery::recover(&**allocators, loss).await?,
        GroupAccess::Server(connection) => {
            let call = Call::post("/api/v1/cluster/recover", &json!({ "since_ms": since_ms }), None);
            connection.client(BRIEF)?.json::<Recovered>(&call).await.map_err(client_error)?.namespaces
        }
    };
    print(&outcomes, console)?;
    console.note(
        "recovered; nodes drop their reserved IDs within two seconds, but clients keep theirs, so restart your services \
         before you look up their highest IDs",
    );
    Ok(())
}

/// Prints a row for each namespace and pattern, and then the commands that resume the paused ones.
pub(super) fn print(outcomes: &[Outcome], console: &mut Console<'_>) -> anyhow::Result<()> {
    let mut table = Table::new([
        ("NAMESPACE", Align::Left),
        ("OLD_FLOOR", Align::Right),
        ("FLOOR", Align::Right),
        ("RESULT", Align::Left),
    ]);
    for Outcome { name, old_floor, floor, resume_with, retired } in outcomes {
        let result = match resume_with {
            Some(_) => "paused",
            None if floor > old_floor => "skips ahead",
            None => "unchanged",
        };
        table.row(&[
            name.clone(),
            old_floor.to_string(),
            floor.to_string(),
            format!("{result}{}", if *retired { " (retired)" } else { "" }),
        ]);
    }
    console.print_lines(table.lines())?;
    // One command resumes all tenants of a pattern.
    let commands: BTreeSet<_> =
        outcomes.iter().filter(|it| !it.retired).filter_map(|it| it.resume_with.as_deref()).collect();
    if !commands.is_empty() {
        console.print("\nTo resume the paused ones, see \"Resume a namespace\" in docs/running/backup.md:")?;
        console.print_lines(commands.into_iter().map(|command| format!("  {}", printable(command))))?;
    }
    Ok(())
}

/// A number such as "about 450 billion".
fn rounded(ids: u64) -> String {
    let (unit, name) = match ids {
        10_000_000_000_000.. => (1_000_000_000_000, "trillion"),
        10_000_000_000.. => (1_000_000_000, "billion"),
        _ => (1_000_000, "million"),
    };
    format!("about {} {name}", (ids + unit / 2) / unit)
}
