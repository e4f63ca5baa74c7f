//! Checks a whole file of highest IDs against the server's namespaces, before the first tenant is resumed.

use std::collections::BTreeMap;

use anyhow::{Context as _, anyhow, ensure};
use serde::Deserialize;
use serde_json::json;
use stint_idgen::allocator::{NamespaceName, Refusal};
use stint_model::ids::resumption::{Counter, ListError, Preview, Tenants, Unlisted, some_names};

use super::highest_ids::HighestIds;
use crate::args::SetPatternArgs;
use crate::client::Console;
use crate::client::http::ApiClient;
use crate::client::ids::{namespaces, pattern_list};
use crate::client::table::{Align, Table};

#[derive(Debug, Deserialize)]
struct Pattern {
    #[serde(rename = "pattern")]
    name: String,
    namespaces: u32,
    max_namespaces: u32,
    #[serde(flatten)]
    template: Counter,
}

#[derive(Debug, Deserialize)]
struct Namespace {
    name: NamespaceName,
    kind: String,
    #[serde(flatten)]
    counter: Counter,
}

/// Fails unless the server would accept all of `highest`. Warns if the file looks wrong, and then asks in a terminal.
pub(super) async fn check(
    args: &SetPatternArgs,
    HighestIds { by_namespace: highest, altered }: &HighestIds,
    client: &ApiClient,
    console: &mut Console<'_>,
) -> anyhow::Result<()> {
    // This comes first, because it may explain a refusal.
    if !altered.is_empty() {
        console.note(format_args!(
            "warning: a spreadsheet or a wrong encoding seems to have altered {} of the names ({}); export them \
             again, as text in UTF-8",
            altered.len(),
            some_names(altered)
        ));
    }
    let tenants = read_tenants(args, client).await?;
    let checked = tenants.check(highest, Unlisted::of(args.complete, args.floor)).map_err(|error| match error {
        ListError::Refused(Refusal::PatternFull { max_namespaces, .. }) => {
            let needed = tenants.count as usize + highest.keys().filter(|it| !tenants.known.contains_key(it)).count();
            anyhow!(
                "the pattern may have {max_namespaces} namespaces; if the file is right, add --max-namespaces {needed}"
            )
        }
        error => error.into(),
    });
    let preview = checked.context("nothing was changed")?;
    let warnings = warnings(&preview);
    for warning in &warnings {
        console.note(format_args!("warning: {warning}"));
    }
    if args.dry_run {
        print_new(&preview.new, highest, args.output.json, console)?;
        let (all, new) = (highest.len(), preview.new.len());
        console
            .note(format_args!("dry run, so nothing was changed; namespaces in the file: {all}, of which new: {new}"));
    } else if !(warnings.is_empty() && altered.is_empty()) && console.can_ask() {
        ensure!(console.confirm("With a wrong file, IDs repeat. Resume?").await?, "nothing was changed");
    } else {
        ensure!(
            preview.too_low.is_empty(),
            "nothing was changed, because IDs would repeat if the file is old; write it again, or, if those tenants' \
             last rows were deleted, run this command in a terminal"
        );
    }
    Ok(())
}

async fn read_tenants(args: &SetPatternArgs, client: &ApiClient) -> anyhow::Result<Tenants> {
    let pattern = pattern_list::list::<Pattern>(client).await?.into_iter().find(|it| it.name == args.pattern);
    let pattern =
        pattern.with_context(|| format!("there is no pattern `{}`; see `stint patterns list`", args.pattern))?;
    let prefix = args.pattern.trim_end_matches('*');
    let own =
        namespaces::list::<Namespace>(client).await?.into_iter().filter(|it| it.name.as_str().starts_with(prefix));
    Ok(Tenants {
        prefix: prefix.parse()?,
        template: pattern.template,
        count: pattern.namespaces,
        max_count: args.max_namespaces.unwrap_or(pattern.max_namespaces),
        known: own.map(|it| (it.name, (it.kind == "counter").then_some(it.counter))).collect(),
    })
}

fn warnings(Preview { new, too_low, below_start, missing }: &Preview<'_>) -> Vec<String> {
    let mut warnings = Vec::new();
    if !below_start.is_empty() {
        warnings.push(format!(
            "for {} of the tenants, the file's ID is below `start` ({}); the file needs whole IDs, as Stint issued them",
            below_start.len(),
            some_names(below_start)
        ));
    }
    if !too_low.is_empty() {
        warnings.push(format!(
            "for {} of the tenants, the backup knows a higher ID than the file ({}); is the file old, or from another table?",
            too_low.len(),
            some_names(too_low)
        ));
    }
    if !new.is_empty() && !missing.is_empty() {
        warnings.push(format!(
            "the file lacks {} of the tenants in use, and creates {} that can't be deleted ({}); are its columns swapped?",
            missing.len(),
            new.len(),
            some_names(new)
        ));
    }
    warnings
}

fn print_new(
    new: &[&NamespaceName],
    highest: &BTreeMap<NamespaceName, u64>,
    as_json: bool,
    console: &mut Console<'_>,
) -> anyhow::Result<()> {
    if as_json || new.is_empty() {
        return console.print_lines(new.iter().map(|name| json!({ "name": name, "highest_id": highest[name] })));
    }
    let mut table = Table::new([("NEW_NAMESPACE", Align::Left), ("HIGHEST_ID", Align::Right)]);
    for name in new {
        table.row(&[name.to_string(), highest[name].to_string()]);
    }
    console.print_lines(table.lines())
}
