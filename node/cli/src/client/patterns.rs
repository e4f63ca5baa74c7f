//! `stint patterns`: creates, lists and changes patterns of namespaces.

use serde::Deserialize;
use serde_json::{Value, json};

use super::http::{BRIEF, Call};
use super::namespaces::{text, with_settings, without_nulls};
use super::record::Record;
use super::table::{Align, Table};
use super::{Connection, Console, floors};
use crate::args::PatternsCommand;

const PATH: &str = "/api/v1/patterns";

#[derive(Debug, Deserialize)]
struct Patterns {
    patterns: Vec<Record>,
}

pub(super) async fn run(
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
        PatternsCommand::List(_) => client.json::<Patterns>(&Call::get(PATH)).await?.patterns,
        PatternsCommand::Set(args) => {
            if let Some(floor) = args.floor.filter(|_| console.can_ask()) {
                let all = client.json::<Patterns>(&Call::get(PATH)).await?.patterns;
                if let Some(pattern) = all.iter().find(|pattern| text(pattern, "pattern") == args.pattern) {
                    floors::confirm(pattern, floor, None, console)?;
                }
            }
            let request = without_nulls(json!({
                "max_namespaces": args.max_namespaces, "floor": args.floor, "resume": args.resume.then_some(true),
            }));
            vec![client.json(&Call::patch(format!("{PATH}/{}", args.pattern), &request)).await?]
        }
    };
    for pattern in patterns.iter().filter(|pattern| pattern.get("paused") == Some(&Value::Bool(true))) {
        let pattern = text(pattern, "pattern");
        console.note(format_args!("`{pattern}` is paused: see \"Resume a pattern\" in docs/running/backup.md"));
    }
    if command.output().json { console.print_lines(&patterns) } else { console.print_lines(table(&patterns).lines()) }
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
    ];
    let align = |name: &str| if matches!(name, "PATTERN" | "ORDERED" | "PAUSED") { Align::Left } else { Align::Right };
    let mut table = Table::new(columns.map(|name| (name, align(name))));
    for pattern in patterns {
        table.row(&columns.map(|name| text(pattern, &name.to_lowercase())));
    }
    table
}
