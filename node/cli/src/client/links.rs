//! The commands of `stint links` other than `import` and `export`, and reading a list of links page by page.

mod address;
mod body;
pub(crate) mod domains;
pub(crate) mod export;
pub(crate) mod import;

use serde::Deserialize;
use serde_json::{Map, json};
use stint_import::host_in;
use stint_model::ports::entropy::{OsEntropy, random_128};
use url::form_urlencoded::Serializer;

use self::address::address_of;
use super::error::ClientError;
use super::http::{Answer, ApiClient, BRIEF, Call};
use super::record::{FieldText as _, Record};
use super::table::{Align, Table, printable};
use super::{Connection, Console};
use crate::args::{CreateLinkArgs, ListLinksArgs, OneLinkArgs, ShowLinkArgs, UpdateLinkArgs};

/// Reads a list of links page by page.
pub(super) struct Pages {
    pub(super) client: ApiClient,
    pub(super) parameters: Vec<(&'static str, String)>,
    /// Where the next page begins. `None` before the first and after the last page.
    pub(super) cursor: Option<String>,
}

#[derive(Debug, Deserialize)]
struct LinkPage {
    links: Vec<Record>,
    next_cursor: Option<String>,
}

impl Pages {
    pub(super) async fn next(&mut self) -> Result<Vec<Record>, ClientError> {
        let page: LinkPage = self.client.json(&Call::get(self.path())).await?;
        self.cursor = page.next_cursor;
        Ok(page.links)
    }

    fn path(&self) -> String {
        let cursor = self.cursor.iter().map(|cursor| ("cursor", cursor));
        let parameters = self.parameters.iter().map(|(name, value)| (*name, value));
        let query = Serializer::new(String::new()).extend_pairs(parameters.chain(cursor)).finish();
        format!("/api/v1/links?{query}")
    }
}

pub(super) async fn create(
    args: &CreateLinkArgs,
    connection: &Connection,
    console: &mut Console<'_>,
) -> anyhow::Result<()> {
    let request = body::for_create(args);
    let idempotency_key = format!("{:032x}", u128::from_be_bytes(random_128(&OsEntropy)));
    let call = Call::post("/api/v1/links", &request, Some(idempotency_key));
    let link: Record = connection.client(BRIEF)?.json(&call).await?;
    if args.json { console.print(link) } else { console.print(link.text("short_url")) }
}

pub(super) async fn show(
    args: &ShowLinkArgs,
    connection: &Connection,
    console: &mut Console<'_>,
) -> anyhow::Result<()> {
    let client = connection.client(BRIEF)?;
    let (path, query) = address_of(&client, &args.link, args.domain.as_deref(), connection).await?;
    let mut link: Record = client.json(&Call::get(format!("{path}{query}"))).await?;
    let mut statistics: Record = client.json(&Call::get(format!("{path}/stats{query}"))).await?;
    for field in ["clicks", "days"] {
        link.set(field, statistics.take(field));
    }
    if args.json {
        return console.print(link);
    }
    let days: Vec<Record> = link.take("days").map(serde_json::from_value).transpose()?.unwrap_or_default();

    let fields = link.names().map(|name| (name.to_owned(), link.text(name)));
    let days = days.iter().map(|day| (day.text("day"), day.text("clicks")));
    let lines: Vec<_> = fields.chain(days).collect();
    let width = lines.iter().map(|(name, _)| name.len()).max().unwrap_or(0);
    console.print_lines(lines.iter().map(|(name, text)| format!("{name:<width$}  {text}")))
}

pub(super) async fn list(
    args: &ListLinksArgs,
    connection: &Connection,
    console: &mut Console<'_>,
) -> anyhow::Result<()> {
    let ListLinksArgs { search, tag, domain, owner, limit, .. } = args;
    let filters = [("q", search), ("tag", tag), ("domain", domain), ("owner", owner)];
    let filters = filters.into_iter().filter_map(|(name, value)| Some((name, value.clone()?)));
    let parameters = filters.chain([("limit", limit.to_string())]).collect();
    let mut pages = Pages { client: connection.client(BRIEF)?, parameters, cursor: None };
    let mut links = pages.next().await?;
    // The pages of a search can be short, or even empty.
    while links.len() < *limit && pages.cursor.is_some() {
        links.extend(pages.next().await?);
    }
    let has_more = links.len() > *limit || pages.cursor.is_some();
    links.truncate(*limit);
    if args.json {
        console.print_lines(&links)?;
    } else if links.iter().any(|link| link.get("domain").is_some()) {
        let mut table = Table::new(["DOMAIN", "CODE", "CREATED", "TITLE", "URL"].map(|name| (name, Align::Left)));
        for link in &links {
            let [code, created, title, url] = ["code", "created_at", "title", "url"].map(|field| link.text(field));
            table.row(&[host_in(&link.text("short_url")).unwrap_or_default(), code, created, title, url]);
        }
        console.print_lines(table.lines())?;
    } else {
        let mut table = Table::new(["CODE", "CREATED", "TITLE", "URL"].map(|name| (name, Align::Left)));
        for link in &links {
            table.row(&["code", "created_at", "title", "url"].map(|field| link.text(field)));
        }
        console.print_lines(table.lines())?;
    }
    if has_more {
        console.note("there are more links; see --limit, or `stint links export`");
    }
    Ok(())
}

pub(super) async fn update(
    args: &UpdateLinkArgs,
    connection: &Connection,
    console: &mut Console<'_>,
) -> anyhow::Result<()> {
    let mut request = body::for_update(args)?;
    let client = connection.client(BRIEF)?;
    let (path, query) = address_of(&client, &args.which.link, args.which.domain.as_deref(), connection).await?;
    let address = format!("{path}{query}");
    let disabled = if args.disable { find_disabled(&client, &address).await? } else { None };
    // Disabling a link again would replace its reason and its status.
    if let (Some(_), Some(fields)) = (&disabled, request.as_object_mut()) {
        fields.remove("disabled");
    }
    let link: Record = match disabled {
        Some(link) if request.as_object().is_some_and(Map::is_empty) => link,
        _ => client.json(&Call::patch(address, &request)).await?,
    };
    if link.get("warning").is_some() {
        console.note(format_args!("warning: {}", link.text("warning")));
    }
    if args.json { console.print(link) } else { console.print(link.text("short_url")) }
}

/// The link at this address, if it is disabled. Also `None` if the API key is write-only.
async fn find_disabled(client: &ApiClient, address: &str) -> Result<Option<Record>, ClientError> {
    match client.json::<Record>(&Call::get(address)).await {
        Ok(link) => Ok(link.get("disabled").is_some().then_some(link)),
        Err(error) if error.status() == Some(403) => Ok(None),
        Err(error) => Err(error),
    }
}

pub(super) async fn move_to_bin(
    args: &OneLinkArgs,
    connection: &Connection,
    console: &mut Console<'_>,
) -> anyhow::Result<()> {
    let client = connection.client(BRIEF)?;
    let (path, query) = address_of(&client, &args.link, args.domain.as_deref(), connection).await?;
    client.send(&Call::post(&format!("{path}/bin{query}"), &json!({}), None), Answer::success).await?;
    console
        .note(printable(&format!("moved {} to the bin; `stint links restore` brings it back for 30 days", args.link)));
    Ok(())
}

pub(super) async fn restore(
    args: &OneLinkArgs,
    connection: &Connection,
    console: &mut Console<'_>,
) -> anyhow::Result<()> {
    let client = connection.client(BRIEF)?;
    let (path, query) = address_of(&client, &args.link, args.domain.as_deref(), connection).await?;
    let link: Record = client.json(&Call::post(&format!("{path}/restore{query}"), &json!({}), None)).await?;
    console.print(link.text("short_url"))
}

pub(super) async fn delete(
    args: &OneLinkArgs,
    connection: &Connection,
    console: &mut Console<'_>,
) -> anyhow::Result<()> {
    let client = connection.client(BRIEF)?;
    let (path, query) = address_of(&client, &args.link, args.domain.as_deref(), connection).await?;
    // Fetch the link only for the message. That fails if it is already in the bin (410), or the API key
    // is write-only (403).
    let deleted = match client.json::<Record>(&Call::get(format!("{path}{query}"))).await {
        Ok(link) => format!("{}, which led to {}", link.text("short_url"), link.text("url")),
        Err(error) if matches!(error.status(), Some(403 | 410)) => args.link.clone(),
        Err(error) => return Err(error.into()),
    };
    client.send(&Call::delete(format!("{path}{query}")), Answer::success).await?;
    console.note(printable(&format!("deleted {deleted}")));
    console.note("no other link will ever get its code");
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn special_characters_in_a_query_are_encoded() {
        let client = ApiClient::new("http://a", None, Duration::ZERO).unwrap();
        let parameters = vec![("limit", "1000".to_owned()), ("q", "a b".to_owned())];
        let mut pages = Pages { client, parameters, cursor: None };
        assert_eq!(pages.path(), "/api/v1/links?limit=1000&q=a+b");
        pages.cursor = Some("a+/=&b".to_owned());
        assert_eq!(pages.path(), "/api/v1/links?limit=1000&q=a+b&cursor=a%2B%2F%3D%26b");
    }
}
