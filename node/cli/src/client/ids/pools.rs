//! `stint pools`: creates, lists and changes pools of worker IDs, and lists their leases.

use serde::Deserialize;
use serde_json::json;

use crate::args::PoolsCommand;
use crate::client::http::{BRIEF, Call};
use crate::client::record::{FieldText as _, Record};
use crate::client::table::{Align, Table};
use crate::client::{Connection, Console};

const PATH: &str = "/api/v1/pools";

#[derive(Debug, Deserialize)]
struct Pools {
    pools: Vec<Record>,
}

#[derive(Debug, Deserialize)]
struct Leases {
    leases: Vec<Record>,
}

pub(crate) async fn run(
    command: &PoolsCommand,
    connection: &Connection,
    console: &mut Console<'_>,
) -> anyhow::Result<()> {
    let client = connection.client(BRIEF)?;
    let pools: Vec<Record> = match command {
        PoolsCommand::Create(args) => {
            let request = json!({ "name": args.name, "first": args.first, "size": args.size });
            vec![client.json(&Call::repeatable_post(PATH, &request)).await?]
        }
        PoolsCommand::List(_) => client.json::<Pools>(&Call::get(PATH)).await?.pools,
        PoolsCommand::Leases(args) => {
            let Leases { leases } = client.json(&Call::get(format!("{PATH}/{}/leases", args.name))).await?;
            return if args.output.json {
                console.print_lines(&leases)
            } else {
                console.print_lines(lease_table(&leases).lines())
            };
        }
        PoolsCommand::Set(args) => {
            let mut request = json!({ "first": args.first, "size": args.size, "epoch_ms": args.epoch_ms });
            if args.resume {
                request["resume"] = true.into();
            }
            let pool = client.json(&Call::patch(format!("{PATH}/{}", args.name), &request)).await?;
            if args.epoch_ms.is_some() {
                console.note("running nodes use the new epoch within a minute");
            }
            vec![pool]
        }
    };
    for pool in pools.iter().filter(|pool| pool.get("former_workers_until").is_some_and(|until| !until.is_null())) {
        let (name, until) = (pool.text("name"), pool.text("former_workers_until"));
        console.note(format_args!(
            "former worker IDs of `{name}` are in use until {until}; don't use them elsewhere before then"
        ));
    }
    if command.output().json { console.print_lines(&pools) } else { console.print_lines(table(&pools).lines()) }
}

fn table(pools: &[Record]) -> Table {
    let columns = ["NAME", "FIRST", "SIZE", "LEASED", "BLOCKED", "EPOCH_MS"];
    let mut table = Table::new(columns.map(|name| (name, if name == "NAME" { Align::Left } else { Align::Right })));
    for pool in pools {
        table.row(&columns.map(|name| pool.text(&name.to_lowercase())));
    }
    table
}

fn lease_table(leases: &[Record]) -> Table {
    let columns = ["WORKER", "HOLDER", "STATE", "UNTIL"];
    let mut table = Table::new(columns.map(|name| (name, if name == "WORKER" { Align::Right } else { Align::Left })));
    for lease in leases {
        let state = if lease.get("released") == Some(&json!(true)) { "released" } else { "leased" };
        table.row(&[lease.text("worker"), lease.text("holder"), state.to_owned(), lease.text("lease_until")]);
    }
    table
}
