//! `stint patterns`: creates, lists and changes patterns of namespaces.

mod highest_ids;
mod preview;

use std::collections::BTreeMap;

use serde_json::{Value, json};
use stint_idgen::allocator::NamespaceName;

use super::floors;
use super::namespaces::{text, with_settings};
use super::pattern_list::{PATH, list};
use crate::args::{PatternsCommand, SetPatternArgs};
use crate::client::http::{ApiClient, BRIEF, Call};
use crate::client::record::Record;
use crate::client::table::{Align, Table};
use crate::client::{Connection, Console};

/// The most namespaces that one request can resume.
const PER_REQUEST: usize = 100;

pub(crate) async fn run(
    command: &PatternsCommand,
    connection: &Connection,
    console: &mut Console<'_>,
) -> anyhow::Result<()> {
    let client = connection.client(BRIEF)?;
    let patterns: Vec<Record> = match command {
        PatternsCommand::Create(args) => {
            let own = json!({ "pattern": args.pattern, "max_namespaces": args.max_namespaces });
            vec![client.json(&Call::repeatable_post(PATH, &with_settings(own, &args.settings))).await?]
        }
        PatternsCommand::List(_) => list(&client).await?,
        PatternsCommand::Set(args) => {
            let mut highest = BTreeMap::new();
            if let Some(file) = &args.highest_ids {
                let contents = highest_ids::read(file, args.pattern.trim_end_matches('*')).await?;
                preview::check(args, &contents, &client, console).await?;
                highest = contents.by_namespace;
            }
            if args.dry_run {
                return Ok(());
            }
            vec![set(args, &Vec::from_iter(highest), &client, console).await?]
        }
    };
    for pattern in patterns.iter().filter(|pattern| pattern.get("paused") == Some(&Value::Bool(true))) {
        let pattern = text(pattern, "pattern");
        console.note(format_args!("`{pattern}` is paused: see \"Resume a pattern\" in docs/running/backup.md"));
    }
    if command.output().json { console.print_lines(&patterns) } else { console.print_lines(table(&patterns).lines()) }
}

async fn set(
    args: &SetPatternArgs,
    highest: &[(NamespaceName, u64)],
    client: &ApiClient,
    console: &mut Console<'_>,
) -> anyhow::Result<Record> {
    if let Some(floor) = args.floor.filter(|_| console.can_ask()) {
        let all: Vec<Record> = list(client).await?;
        if let Some(pattern) = all.iter().find(|pattern| text(pattern, "pattern") == args.pattern) {
            floors::confirm(pattern, floor, None, console)?;
        }
    }
    let change = |mut request: Value| {
        request["max_namespaces"] = args.max_namespaces.into();
        Call::patch(format!("{PATH}/{}", args.pattern), &request)
    };
    if !highest.is_empty() {
        for some in highest.chunks(PER_REQUEST) {
            let some: Value = some.iter().cloned().collect();
            client.json::<Record>(&change(json!({ "resume": true, "highest_ids": some }))).await?;
        }
        console.note(format_args!("namespaces that continue above their own highest ID: {}", highest.len()));
    }
    let resumes_others = args.resume && (args.complete || args.floor.is_some());
    let request = json!({ "floor": args.floor, "resume": resumes_others, "complete": args.complete });
    Ok(client.json(&change(request)).await?)
}

fn table(patterns: &[Record]) -> Table {
    let columns = [
        "PATTERN",
        "NAMESPACES",
        "MAX_NAMESPACES",
        "ORDERED",
        "START",
        "MAX",
        "STRIDE",
        "REMAINDER",
        "QUOTA",
        "FLOOR",
        "PAUSED",
        "COMPACT",
    ];
    let align = |name: &str| {
        if matches!(name, "PATTERN" | "ORDERED" | "PAUSED" | "COMPACT") { Align::Left } else { Align::Right }
    };
    let mut table = Table::new(columns.map(|name| (name, align(name))));
    for pattern in patterns {
        table.row(&columns.map(|name| text(pattern, &name.to_lowercase())));
    }
    table
}
