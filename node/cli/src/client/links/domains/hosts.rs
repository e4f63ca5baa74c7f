//! `stint domains check` and `add-host`: finds name conflicts for a new host, and adds the host to a domain.

use anyhow::ensure;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{PATH, encode};
use crate::args::{AddHostArgs, CheckHostArgs};
use crate::client::Console;
use crate::client::error::ClientError;
use crate::client::http::{ApiClient, Call};
use crate::client::record::Record;
use crate::client::table::printable;

/// How many of the inherited names are printed.
const EXAMPLES: usize = 20;
const CHOOSE: &str = "if the host has never served Stint, add it with --inherits-names false";

#[derive(Deserialize)]
struct Preview {
    inherited_names: Vec<String>,
    #[serde(default)]
    deleted_names: Vec<String>,
    inherits_more: bool,
    links_to_host: Vec<LinkToHost>,
    taken_names: Vec<TakenName>,
    complete: bool,
}

#[derive(Deserialize)]
struct Link {
    short_url: String,
    url: Option<String>,
}

#[derive(Deserialize)]
struct LinkToHost {
    link: Link,
    taken_by: Option<Link>,
    loops: bool,
}

#[derive(Deserialize)]
struct TakenName {
    name: String,
    taken_by: Link,
}

/// The API path of an additional host of a domain.
pub(super) fn path(domain: &str, host: &str) -> String {
    format!("{PATH}/{}/other-hosts/{}", encode(domain), encode(host))
}

pub(super) async fn check(client: &ApiClient, args: &CheckHostArgs, console: &mut Console<'_>) -> anyhow::Result<()> {
    let answer: Value = client.json(&preview_call(&args.host, args.to.as_deref(), &args.names)).await?;
    let preview = Preview::deserialize(&answer)?;
    let conflicts = preview.conflicts(&args.host);
    if args.json {
        console.print(answer)?;
    } else {
        console.print(preview.inheritance(&args.host))?;
        console.print_lines(
            preview.deleted(&args.host).into_iter().chain(preview.leading_there()).chain(conflicts.iter().cloned()),
        )?;
    }
    if !preview.complete {
        console.note("warning: there are too many links to check all; only the newest were checked");
    }
    ensure!(
        conflicts.is_empty() && (args.to.is_some() || preview.deleted(&args.host).is_none()),
        "names of the first domain are in the way; {CHOOSE}"
    );
    Ok(())
}

/// Warns of the existing link names that would also be taken on a new short domain. If the request for them fails, that
/// is ignored, because adding the domain reports the error.
pub(super) async fn warn(client: &ApiClient, host: &str, console: &mut Console<'_>) -> anyhow::Result<()> {
    let Ok(preview) = preview(client, host, None).await else { return Ok(()) };
    if !preview.inherited_names.is_empty() {
        console.note(format_args!("{}; {CHOOSE}", preview.inheritance(host)));
    }
    for line in preview.leading_there().chain(preview.conflicts(host)) {
        console.note(format_args!("warning: {line}"));
    }
    if let Some(deleted) = preview.deleted(host) {
        console.note(format_args!("warning: {deleted}"));
        ensure!(
            !console.can_ask() || console.confirm("Add it with these names?").await?,
            "nothing was added: {CHOOSE}"
        );
    }
    Ok(())
}

/// Adds a host to a domain. If the host is new and has name conflicts, `--inherits-names` is required.
pub(super) async fn add(client: &ApiClient, args: &AddHostArgs, is_new: bool) -> anyhow::Result<Record> {
    if is_new && args.inherits_names.is_none() {
        let conflicts = preview(client, &args.host, Some(&args.to)).await?.conflicts(&args.host);
        ensure!(conflicts.is_empty(), "nothing was added: {CHOOSE}, or else with true\n{}", conflicts.join("\n"));
    }
    let body = json!({ "inherits_names": args.inherits_names }).to_string();
    Ok(client.json(&Call::put(path(&args.to, &args.host), "application/json", body)).await?)
}

async fn preview(client: &ApiClient, host: &str, domain: Option<&str>) -> Result<Preview, ClientError> {
    client.json(&preview_call(host, domain, &[])).await
}

fn preview_call(host: &str, domain: Option<&str>, names: &[String]) -> Call {
    Call::repeatable_post(&format!("{PATH}/{}/preview", encode(host)), &json!({ "domain": domain, "names": names }))
}

impl Preview {
    fn inheritance(&self, host: &str) -> String {
        let count = self.inherited_names.len();
        if count == 0 {
            return format!("the first domain has no links that {host} would inherit");
        }
        let examples = self.inherited_names[..count.min(EXAMPLES)].join(", ");
        let more = if self.inherits_more { "at least " } else { "" };
        printable(&format!("{host} would inherit the names of {more}{count} of the first domain's links: {examples}"))
    }

    fn deleted(&self, host: &str) -> Option<String> {
        let examples = self.deleted_names[..self.deleted_names.len().min(EXAMPLES)].join(", ");
        let warning =
            format!("names of deleted links would answer 410 on {host}, and couldn't be imported to it: {examples}");
        (!examples.is_empty()).then(|| printable(&warning))
    }

    /// A warning for each link whose target is on the new host, except those that `conflicts` reports.
    fn leading_there(&self) -> impl Iterator<Item = String> {
        let free = self.links_to_host.iter().filter(|leading| leading.taken_by.is_none());
        free.map(|LinkToHost { link, .. }| {
            let target = link.url.as_deref().unwrap_or_default();
            printable(&format!("{} leads to {target}, for which Stint would answer", link.short_url))
        })
    }

    fn conflicts(&self, host: &str) -> Vec<String> {
        let leading = self.links_to_host.iter().filter_map(|LinkToHost { link, taken_by, loops }| {
            let to = if *loops { "itself" } else { &taken_by.as_ref()?.short_url };
            Some(format!("{} would redirect to {to}", link.short_url))
        });
        let taken = |taken: &TakenName| format!("{host}/{} would belong to {}", taken.name, taken.taken_by.short_url);
        leading.chain(self.taken_names.iter().map(taken)).map(|line| printable(&line)).collect()
    }
}
