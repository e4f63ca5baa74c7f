//! `stint domains`: lists, adds, changes and removes short domains. Other commands look up short domains here.

mod hosts;

use std::fs::File;
use std::io::Read as _;
use std::path::Path;

use anyhow::{Context as _, bail, ensure};
use serde::Deserialize;
use serde_json::{Value, json};
use stint_model::links::short_domain::Logo;
use url::form_urlencoded::byte_serialize;

use crate::args::{DomainArgs, DomainsCommand};
use crate::client::error::ClientError;
use crate::client::http::{Answer, ApiClient, BRIEF, Call};
use crate::client::record::{FieldText as _, Record};
use crate::client::table::{Align, Table};
use crate::client::{Connection, Console};

const PATH: &str = "/api/v1/short-domains";
/// The largest logo that a server accepts, in bytes.
const MAX_LOGO: usize = 64 << 10;

/// The domains that the API key's team can use, or all for an admin.
#[derive(Debug, Deserialize)]
pub(crate) struct Listed {
    pub(super) first_host: String,
    pub(super) public_url: String,
    pub(super) ignore_case: bool,
    pub(crate) domains: Vec<Record>,
}

pub(crate) async fn list(client: &ApiClient) -> Result<Listed, ClientError> {
    client.json(&Call::get(PATH)).await
}

/// Whether a listed domain takes new links.
pub(super) fn takes_links(domain: &Record) -> bool {
    domain.get("ready") == Some(&json!(true)) && domain.get("settings").is_none_or(|it| it["closed"] != true)
}

/// The other hosts of a listed domain.
pub(super) fn other_hosts(domain: &Record) -> Vec<String> {
    let hosts = domain.get("other_hosts").and_then(Value::as_array).into_iter().flatten();
    hosts.filter_map(|other| other["host"].as_str().map(str::to_owned)).collect()
}

/// Whether the host is a short domain, even one that [`list`] hides from this team. It lists links with `domain=host`:
/// an unknown host gets 400 before the key's scopes are checked.
pub(super) async fn is_registered(client: &ApiClient, host: &str) -> Result<bool, ClientError> {
    let call = Call::get(format!("/api/v1/links?limit=1&domain={}", encode(host)));
    match client.send(&call, Answer::success).await {
        Err(error) if error.status() == Some(400) => Ok(false),
        Err(error) if error.status() != Some(403) => Err(error),
        _ => Ok(true),
    }
}

pub(super) fn encode(host: &str) -> String {
    byte_serialize(host.as_bytes()).collect()
}

pub(crate) async fn run(
    command: &DomainsCommand,
    connection: &Connection,
    console: &mut Console<'_>,
) -> anyhow::Result<()> {
    let client = connection.client(BRIEF)?;
    let Listed { first_host, domains, .. } = list(&client).await?;
    let find = |host: &str| domains.iter().find(|domain| domain.text("host") == host);
    let (args, before) = match command {
        DomainsCommand::List(args) if args.json => return console.print_lines(&domains),
        DomainsCommand::List(_) => return console.print_lines(table(Some(first_host), &domains).lines()),
        DomainsCommand::Remove(args) => {
            let path = match domains.iter().find(|domain| other_hosts(domain).contains(&args.host)) {
                Some(domain) => hosts::path(&domain.text("host"), &args.host),
                None => format!("{PATH}/{}", encode(&args.host)),
            };
            client.send(&Call::delete(path), Answer::success).await?;
            console.note(format_args!("{} is removed, and serves the links of {first_host} again", args.host));
            return Ok(());
        }
        DomainsCommand::Check(args) => return hosts::check(&client, args, console).await,
        DomainsCommand::AddHost(args) => {
            let is_new = find(&args.to).is_none_or(|domain| !other_hosts(domain).contains(&args.host));
            return print(console, hosts::add(&client, args, is_new).await?, args.json);
        }
        DomainsCommand::Add(args) => {
            // Adding a domain that isn't ready finishes its interrupted registration.
            let exists = find(&args.host).is_some_and(|domain| domain.get("ready") == Some(&json!(true)));
            ensure!(!exists, "{} is a short domain already; change it with `stint domains set`", args.host);
            if args.inherits_names.is_none() {
                hosts::warn(&client, &args.host, console).await?;
            }
            (args, json!({}))
        }
        DomainsCommand::Set(args) => match find(&args.host).map(|domain| domain.get("settings")) {
            Some(Some(settings)) => (args, settings.clone()),
            Some(None) => bail!("changing a short domain needs an API key with the scope `admin`"),
            None => bail!("{} isn't among the further short domains; see `stint domains list`", args.host),
        },
    };
    print(console, save(&client, args, before).await?, args.json)
}

fn print(console: &mut Console<'_>, domain: Record, as_json: bool) -> anyhow::Result<()> {
    if as_json { console.print(domain) } else { console.print_lines(table(None, &[domain]).lines()) }
}

async fn save(client: &ApiClient, args: &DomainArgs, mut settings: Value) -> anyhow::Result<Record> {
    let DomainArgs { host, name, logo, teams, closed, home_url, unknown_url, expired_url, scheme, port, .. } = args;
    let logo = logo.as_deref().map(read_logo).transpose()?;
    let text = |text: &Option<String>| text.as_ref().map(|text| json!(Some(text).filter(|text| !text.is_empty())));
    let given = [
        ("name", text(name)),
        ("teams", teams.clone()),
        ("closed", closed.map(Value::from)),
        ("home_url", text(home_url)),
        ("unknown_url", text(unknown_url)),
        ("expired_url", text(expired_url)),
        ("scheme", text(scheme)),
        ("inherits_names", args.inherits_names.map(Value::from)),
        ("port", port.map(|port| json!(Some(port).filter(|port| *port > 0)))),
    ];
    let fields = settings.as_object_mut().context("the server sent settings that are no object")?;
    fields.extend(given.into_iter().filter_map(|(field, value)| Some((field.to_owned(), value?))));
    let path = format!("{PATH}/{}", encode(host));
    let mut saved: Record = client.json(&Call::put(path.clone(), "application/json", settings.to_string())).await?;
    if let Some(image) = logo {
        saved.set("has_logo", image.is_some());
        let path = format!("{path}/logo");
        let call = match image {
            Some(image) => Call::put(path, "application/octet-stream", image),
            None => Call::delete(path),
        };
        client.send(&call, Answer::success).await.context("the domain is saved, but not its logo")?;
    }
    Ok(saved)
}

/// `None` for an empty path, which removes the logo.
fn read_logo(path: &Path) -> anyhow::Result<Option<Vec<u8>>> {
    if path.is_empty() {
        return Ok(None);
    }
    let mut image = Vec::new();
    let read = File::open(path).and_then(|file| file.take(MAX_LOGO as u64 + 1).read_to_end(&mut image));
    read.with_context(|| format!("cannot read {}", path.display()))?;
    ensure!(image.len() <= MAX_LOGO, "{} is larger than {} KiB", path.display(), MAX_LOGO >> 10);
    Logo::new(&image).with_context(|| format!("cannot use {}", path.display()))?;
    Ok(Some(image))
}

fn table(first_host: Option<String>, domains: &[Record]) -> Table {
    let mut table = Table::new(["HOST", "STATE", "TEAMS", "NAME", "URL"].map(|name| (name, Align::Left)));
    if let Some(host) = first_host {
        table.row(&[host, "first".to_owned(), "all".to_owned(), "-".to_owned(), "-".to_owned()]);
    }
    for domain in domains {
        let state = match () {
            () if takes_links(domain) => "open",
            () if domain.get("ready") == Some(&json!(true)) => "closed",
            () => "not ready",
        };
        let teams = match domain.get("settings").map(|settings| &settings["teams"]) {
            Some(Value::Null) => "all".to_owned(),
            teams => Record::from_iter([("teams", teams.cloned().unwrap_or_default())]).text("teams"),
        };
        table.row(&[domain.text("host"), state.to_owned(), teams, domain.text("name"), domain.text("url")]);
        for other in domain.get("other_hosts").and_then(Value::as_array).into_iter().flatten() {
            let host = other["host"].as_str().unwrap_or_default().to_owned();
            let state = if other["ready"] == true { "other host" } else { "not ready" };
            table.row(&[host, state.to_owned(), "-".to_owned(), "-".to_owned(), domain.text("url")]);
        }
    }
    table
}
