//! `stint namespaces`: creates, lists, shows and changes namespaces. Numbers stay integers, so none is rounded.

use hyper::StatusCode;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::{counters, floors, pattern_list};
use crate::args::{CreateNamespaceArgs, NamespaceArgs, NamespacesCommand, SetNamespaceArgs, SettingsArgs};
use crate::client::error::ClientError;
use crate::client::http::{Answer, ApiClient, BRIEF, Call};
use crate::client::record::{FieldText as _, Record};
use crate::client::table::{Align, Table};
use crate::client::{Connection, Console};

const PATH: &str = "/api/v1/namespaces";
const STAYS_PAUSED: &str = "the namespace stays paused: see \"Resume a namespace\" in docs/running/backup.md";
/// The fields of requests that have a flag of the same name.
const FLAGS: [&str; 19] = [
    "compact",
    "complete",
    "highest_ids",
    "start",
    "stride",
    "remainder",
    "offset",
    "quota",
    "max",
    "max_block",
    "int53",
    "ordered",
    "floor",
    "resume",
    "kind",
    "digits",
    "period",
    "time_zone",
    "max_namespaces",
];
/// The fields that `show` prints last, so that the first lines are the same in every release.
const LATER_FIELDS: [&str; 10] =
    ["remainder", "max_block", "paused", "kind", "digits", "period", "time_zone", "pattern", "compact", "retired"];
/// The fields that say nothing about a periodic namespace.
const NOT_FOR_PERIODIC: [&str; 6] = ["start", "max", "max_block", "stride", "offset", "remainder"];

#[derive(Debug, Deserialize)]
struct NamespacePage<T> {
    namespaces: Vec<T>,
    next_after: Option<String>,
}

pub(crate) async fn run(
    command: &NamespacesCommand,
    connection: &Connection,
    console: &mut Console<'_>,
) -> anyhow::Result<()> {
    let client = connection.client(BRIEF)?;
    match command {
        NamespacesCommand::Create(args) => create(args, &client, console).await,
        NamespacesCommand::List(args) => {
            let namespaces: Vec<Record> = list(&client).await?;
            note_pause(&namespaces, console);
            if args.json { console.print_lines(&namespaces) } else { console.print_lines(table(&namespaces).lines()) }
        }
        NamespacesCommand::Show(args) => {
            let namespace: Record = client.json(&Call::get(format!("{PATH}/{}", args.name))).await?;
            note_pause(std::slice::from_ref(&namespace), console);
            print(&namespace, args, console)
        }
        NamespacesCommand::Set(args) => set(args, &client, console).await,
        NamespacesCommand::Retire(args) => set_retired(args, true, &client, console).await,
        NamespacesCommand::Reinstate(args) => set_retired(args, false, &client, console).await,
        NamespacesCommand::Counters(args) => counters::run(args, &client, console).await,
    }
}

async fn create(args: &CreateNamespaceArgs, client: &ApiClient, console: &mut Console<'_>) -> anyhow::Result<()> {
    let CreateNamespaceArgs { kind, digits, period, time_zone, settings: wanted, namespace } = args;
    let name = &namespace.name;
    let kind = kind.as_deref().unwrap_or("counter");
    let own = json!({ "name": name, "kind": kind, "digits": digits, "period": period, "time_zone": time_zone });
    let request = with_settings(own, wanted);
    let read = |answer: Answer| Ok((answer.status == StatusCode::CREATED, answer.success()?.json::<Record>()?));
    let (is_new, settings) = client.send(&Call::repeatable_post(PATH, &request), read).await?;
    if let (Some(2..), None, Some(remainder)) = (wanted.stride, wanted.remainder, settings.get("remainder")) {
        console.note(format_args!(
            "note: the remainder is {remainder}; other clusters issue the same IDs unless `stint namespaces show {name}` gives \
             another one there"
        ));
    }
    if is_new && kind == "scrambled" {
        console.note("note: back up the allocators now; without this namespace's key, a restore can repeat its IDs");
    }
    if is_new {
        console.note(format_args!("created the namespace `{name}`"));
    } else {
        console.note(format_args!("the namespace `{name}` already exists with these settings"));
    }
    // The namespace exists now, so the command succeeds even if this request fails.
    let shown = client.json::<Record>(&Call::get(format!("{PATH}/{name}"))).await;
    if shown.as_ref().is_ok_and(|shown| shown.get("retired") == Some(&Value::Bool(true))) {
        console.note(format_args!("note: it is retired, and issues no IDs until `stint namespaces reinstate {name}`"));
    } else if shown.as_ref().is_ok_and(is_paused) {
        console.note(format_args!(
            "note: it is paused, because it may have issued IDs before a restore. If it never did, run `stint \
             namespaces set {name} --resume --floor N` with the floor from `stint namespaces show {name}`. \
             Otherwise, see \"Resume a namespace\" in docs/running/backup.md"
        ));
    }
    if namespace.json { console.print(settings) } else { Ok(()) }
}

/// Adds the settings that were given to a request.
pub(super) fn with_settings(mut request: Value, settings: &SettingsArgs) -> Value {
    let &SettingsArgs {
        start,
        stride,
        remainder,
        offset,
        quota,
        max,
        max_block,
        int53,
        ordered,
        compact,
        never_existed,
    } = settings;
    for (name, number) in [
        ("start", start),
        ("stride", stride),
        ("remainder", remainder),
        ("offset", offset),
        ("quota", quota),
        ("max", max),
        ("max_block", max_block),
    ] {
        request[name] = number.into();
    }
    request["int53"] = int53.into();
    request["ordered"] = ordered.into();
    request["compact"] = compact.into();
    request["never_existed"] = never_existed.into();
    request
}

pub(crate) async fn list<T: DeserializeOwned>(client: &ApiClient) -> Result<Vec<T>, ClientError> {
    let (mut namespaces, mut after) = (Vec::new(), Some(String::new()));
    while let Some(last) = after {
        let page: NamespacePage<T> = client.json(&Call::get(format!("{PATH}?limit=1000&after={last}"))).await?;
        namespaces.extend(page.namespaces);
        after = page.next_after.filter(|next| *next > last);
    }
    Ok(namespaces)
}

async fn set(args: &SetNamespaceArgs, client: &ApiClient, console: &mut Console<'_>) -> anyhow::Result<()> {
    let mut request = json!({
        "floor": args.floor, "max": args.max, "max_block": args.max_block, "resume": args.resume,
    });
    if args.no_quota || args.quota.is_some() {
        request["quota"] = args.quota.into();
    }
    let path = format!("{PATH}/{}", args.namespace.name);
    if let Some(floor) = args.floor.filter(|_| console.can_ask()) {
        let current = match client.json(&Call::get(path.clone())).await {
            Err(error) if error.status() == Some(404) => {
                pattern_list::matching(&args.namespace.name, client).await?.ok_or(error)?
            }
            current => current?,
        };
        floors::confirm(&current, floor, args.max, console)?;
    }
    let namespace: Record = client.json(&Call::patch(path, &request)).await?;
    let is_paused = is_paused(&namespace);
    if let (Some(wanted), Some(floor)) = (args.floor, namespace.get("floor").and_then(Value::as_u64)) {
        if floor.saturating_sub(wanted) >= namespace.get("stride").and_then(Value::as_u64).unwrap_or(1) {
            console.note("the floor was already higher, and never goes down");
            let is_ordered = namespace.get("ordered") == Some(&Value::Bool(true));
            if is_ordered && !is_paused && namespace.text("kind") == "counter" {
                console.note("any ID below it may have been issued until now; new IDs begin there");
            }
        } else if !args.resume && namespace.text("kind") != "periodic" && namespace.text("granted") != "0" {
            console
                .note("nodes drop their lower IDs within two seconds, but clients keep theirs until you restart them");
        }
    }
    if is_paused {
        console.note(STAYS_PAUSED);
    }
    if args.max.is_some() {
        console.note("note: back up the allocators now; an earlier backup brings the earlier max back");
    }
    print(&namespace, &args.namespace, console)
}

async fn set_retired(
    args: &NamespaceArgs,
    retired: bool,
    client: &ApiClient,
    console: &mut Console<'_>,
) -> anyhow::Result<()> {
    let name = &args.name;
    let namespace: Record = client.json(&Call::patch(format!("{PATH}/{name}"), &json!({ "retired": retired }))).await?;
    if retired {
        console.note(format_args!(
            "retired the namespace `{name}`; nodes drop its IDs within two seconds, but clients keep theirs until you \
             restart them"
        ));
    } else {
        console.note(format_args!("reinstated the namespace `{name}`"));
        if is_paused(&namespace) {
            console.note(STAYS_PAUSED);
        }
    }
    if args.json { console.print(namespace) } else { Ok(()) }
}

fn is_paused(namespace: &Record) -> bool {
    namespace.get("paused") == Some(&Value::Bool(true))
}

/// The floor of a paused namespace is the backup's, so resuming there could repeat IDs.
fn note_pause(namespaces: &[Record], console: &mut Console<'_>) {
    if namespaces.iter().any(is_paused) {
        console.note(
            "IDs above a paused namespace's floor may have been issued: see \"Resume a namespace\" in docs/running/backup.md",
        );
    }
}

fn print(namespace: &Record, args: &NamespaceArgs, console: &mut Console<'_>) -> anyhow::Result<()> {
    if args.json {
        return console.print(namespace);
    }
    let mut names: Vec<&str> = namespace.names().collect();
    names.sort_by_key(|name| LATER_FIELDS.contains(name));
    let names = names.into_iter().map(|name| if name == "limit" { "max" } else { name });
    let names = names.filter(|name| applies(namespace, name));
    console.print_lines(names.map(|name| format!("{name:<9} {}", text(namespace, name))))
}

fn table(namespaces: &[Record]) -> Table {
    let numbers = ["START", "MAX", "STRIDE", "OFFSET", "QUOTA", "FLOOR", "LEFT", "REMAINDER"];
    let [start, max, stride, offset, quota, floor, left, remainder] = numbers.map(|name| (name, Align::Right));
    let [name, ordered, paused, kind, retired] =
        ["NAME", "ORDERED", "PAUSED", "KIND", "RETIRED"].map(|name| (name, Align::Left));
    let columns = [name, ordered, start, max, stride, offset, quota, floor, left, remainder, paused, kind, retired];
    let mut table = Table::new(columns);
    for namespace in namespaces {
        table.row(&columns.map(|(heading, _)| text(namespace, &heading.to_lowercase())));
    }
    table
}

/// Whether a field means something for this kind of namespace.
fn applies(namespace: &Record, name: &str) -> bool {
    namespace.text("kind") != "periodic" || !NOT_FOR_PERIODIC.contains(&name)
}

/// Formats a field for display. `max` is computed from the API's exclusive `limit`, to match the flag `--max`.
pub(crate) fn text(namespace: &Record, name: &str) -> String {
    match namespace.get("limit").and_then(Value::as_u64) {
        _ if !applies(namespace, name) => "-".to_owned(),
        // The API reports the highest limit, 2^63, as 2^63 - 1.
        Some(limit) if name == "max" && limit == i64::MAX.cast_unsigned() => limit.to_string(),
        Some(limit) if name == "max" => limit.saturating_sub(1).to_string(),
        _ if name == "compact" && namespace.get(name).is_none() => "-".to_owned(),
        _ => namespace.text(name),
    }
}

/// Rewrites a server error to name flags and commands instead of API fields and routes.
pub(crate) fn in_terms_of_commands(mut error: anyhow::Error) -> anyhow::Error {
    if let Some(ClientError::Refused(problem)) = error.downcast_mut() {
        let mut detail = problem.detail.replace("POST /api/v1/namespaces", "`stint namespaces create`");
        detail = detail.replace("GET /api/v1/patterns", "`stint patterns list`");
        if let Some((before, name)) = detail.split_once("PATCH /api/v1/namespaces/") {
            detail = format!("{before}`stint namespaces set {name} --quota N`");
        }
        if let Some(field) = problem.field.as_deref().filter(|field| FLAGS.contains(field)) {
            // Replace field names by flags only in `invalid-field`. Other errors quote the namespace's name, which
            // could be `max` or another field's name.
            if problem.kind.ends_with("/invalid-field") {
                detail = FLAGS.iter().fold(detail, |text, name| text.replace(&format!("`{name}`"), &flag(name)));
            }
            detail = format!("{}: {detail}", flag(field));
        }
        problem.detail = detail;
    }
    error
}

fn flag(field: &str) -> String {
    format!("--{}", field.replace('_', "-"))
}
