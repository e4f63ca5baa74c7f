//! `/ui/links.csv`: the links that the list shows, as a table for spreadsheets. `stint links import` can read it too.

use std::future::ready;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::{OptionalFromRequestParts, State};
use axum::http::request::Parts;
use axum::http::{HeaderName, header};
use axum::response::{IntoResponse, Response};
use csv::{QuoteStyle, WriterBuilder};
use futures_util::stream::{once, try_unfold};
use futures_util::{StreamExt as _, TryStreamExt as _};
use jiff::tz::TimeZone;
use stint_api::http::account;
use stint_api::http::error::Problem;
use stint_api::http::extract::unknown_key;
use stint_api::http::html::session::Session;
use stint_api::http::links::wire::rules::RuleBody;
use stint_api::http::site::zone::Zone;
use stint_api::http::state::Api;
use stint_api::problem::Failures;
use stint_model::links::link::disabled::Disabled;
use stint_model::links::link::{Link, LinkContent};
use stint_model::links::redirect::{RedirectOptions, RedirectStatus};
use stint_model::links::tables::saved_cells::SavedCells;
use stint_model::links::tables::spreadsheet::{safe, safe_text, safe_url};
use stint_model::values::timestamp::UnixMs;

use super::filter::{Filter, MANY};
use crate::links::parts::file_name::name_table;

const HEADERS: [(HeaderName, &str); 2] =
    [(header::CONTENT_TYPE, "text/csv; charset=utf-8"), (header::X_CONTENT_TYPE_OPTIONS, "nosniff")];
/// The column with the host of a further domain. A table has it only if there are such domains.
const DOMAIN: &str = "domain";
/// The columns with people's own words, which a spreadsheet must not turn into numbers or dates.
const TEXTS: [&str; 5] = ["title", "tags", "notes", "social_title", "social_description"];
/// Tells Excel that the text is UTF-8.
const BYTE_ORDER_MARK: &str = "\u{feff}";

/// A batch of CSV rows, and the cursor of the next batch.
type Part = (Vec<u8>, Option<String>);

/// Streams the links as CSV in batches, so the list can have any size. The download is aborted if the session ends.
pub(super) async fn download(
    State(api): State<Arc<Api>>,
    session: Session,
    filter: Filter,
    request: Parts,
) -> Result<Response, Problem> {
    let permit = api.capacity.bulk_requests.try_take(account::party(), 1)?;
    let has_domains = api.short_domains.newest().is_some();
    let (rows, next) = read(&api, &session, &filter, "", has_domains).await?;
    let first = once(ready(Ok([titles(&api, has_domains).as_bytes(), &rows].concat())));
    let team = if filter.is_for_all() { "all teams" } else { session.identity.team_name.as_str() };
    let failures = Arc::clone(&api.failures);
    let others = try_unfold((next, (api, filter, request, permit)), move |(next, mut state)| async move {
        let Some(cursor) = next else { return Ok(None) };
        let (api, filter, request, _) = &mut state;
        let session = <Session as OptionalFromRequestParts<Arc<Api>>>::from_request_parts(request, api).await?;
        let (rows, next) = read(api, &session.ok_or_else(unknown_key)?, filter, &cursor, has_domains).await?;
        Ok(Some((rows, (next, state))))
    });
    let body = Body::from_stream(first.chain(others).map_err(move |problem| cut_off(&problem, &failures)));
    Ok(name_table((HEADERS, body).into_response(), "links", team))
}

/// The response can't become an error any more, so it is cut off. Browsers report that the download failed.
fn cut_off(problem: &Problem, failures: &Failures) -> std::io::Error {
    if problem.kind().status().is_server_error() {
        failures.cut_off.increment(1);
    }
    tracing::warn!(error = problem.detail(), "the next links can't be read, so the download of a list was cut off");
    std::io::Error::other(problem.detail().to_owned())
}

async fn read(api: &Api, session: &Session, filter: &Filter, cursor: &str, has_domains: bool) -> Result<Part, Problem> {
    // Always sort by age: the order by clicks changes during the download, so some links would be skipped.
    let by_age = Filter { sort: String::new(), ..filter.clone() };
    let mut found = by_age.read(api, &session.permit()?, cursor, MANY).await?;
    if filter.has_only_clicked() {
        found.links.retain(|(_, clicks)| *clicks > 0);
    }
    Ok((table(api, &found.links, has_domains, &session.zone), found.next))
}

fn table(api: &Api, links: &[(Link, u64)], has_domains: bool, zone: &Zone) -> Vec<u8> {
    const WRITABLE: &str = "memory can always be written";
    let mut table = WriterBuilder::new().quote_style(QuoteStyle::Always).from_writer(Vec::new());
    for (link, clicks) in links {
        let Some(content) = &link.content else { continue };
        let code = api.code(link);
        let saved = SavedCells::new(link.domain(), &code, content).to_string();
        let cells = cells(api.short_url(link.domain(), &code), code, link.created_at, content, *clicks, zone);
        let cells = cells.into_iter().chain(option_cells(&content.options, zone)).chain(name_cells(api, Some(link)));
        let cells = cells.chain(has_domains.then(|| (DOMAIN, shown(api.host_of(link)))));
        let cells = cells.chain(last_cells(content, saved));
        let cells = cells.map(|(title, cell)| if TEXTS.contains(&title) { safe_text(&cell) } else { safe(&cell) });
        table.write_record(cells).expect(WRITABLE);
    }
    table.into_inner().expect(WRITABLE)
}

/// The first line of the table.
fn titles(api: &Api, has_domains: bool) -> String {
    let zone = &Zone(TimeZone::UTC);
    let titles = cells(String::new(), String::new(), UnixMs::MAX, LinkContent::blank(), 0, zone).into_iter();
    let titles = titles.chain(option_cells(&RedirectOptions::default(), zone)).chain(name_cells(api, None));
    let titles = titles
        .chain(has_domains.then(|| (DOMAIN, String::new())))
        .chain(last_cells(LinkContent::blank(), String::new()));
    let titles: Vec<_> = titles.map(|(title, _)| title).collect();
    format!("{BYTE_ORDER_MARK}{}\n", titles.join(","))
}

/// The cells of a row, each with the title under which an import expects its column.
fn cells(
    short_url: String,
    code: String,
    created_at: UnixMs,
    content: &LinkContent,
    clicks: u64,
    zone: &Zone,
) -> [(&'static str, String); 12] {
    let LinkContent { url, expires_at, limit, title, notes: _, tags, disabled, options } = content;
    [
        ("short_url", short_url),
        ("url", safe_url(url.as_str())),
        ("title", shown(title.as_ref())),
        ("tags", tags.iter().collect::<Vec<_>>().join(", ")),
        ("clicks", clicks.to_string()),
        ("created_at", zone.with_offset(created_at)),
        ("expires_at", shown(expires_at.map(|end| zone.with_offset(end)))),
        ("max_visits", shown(limit.map(|limit| limit.max))),
        ("visits", shown(limit.map(|limit| limit.visits))),
        ("disabled", shown(disabled.as_ref().map(Disabled::to_stored))),
        // Only needed for names with a slash, because an import otherwise takes the short URL's last segment.
        ("code", shown(code.contains('/').then_some(code))),
        ("has_options", shown((!options.is_empty()).then_some("yes"))),
    ]
}

/// The cells for the redirect options. Password hashes need the scope `links:write`, so there is only `has_password`,
/// which makes an import refuse the row.
fn option_cells(options: &RedirectOptions, zone: &Zone) -> [(&'static str, String); 5] {
    let RedirectOptions {
        valid_from,
        password_hash,
        forward_query,
        forward_path,
        rules,
        redirect_status: _,
        social: _,
        expired_url: _,
    } = options;
    let rules: Vec<_> = rules.iter().map(RuleBody::new).collect();
    [
        ("valid_from", shown(valid_from.map(|start| zone.with_offset(start)))),
        ("has_password", shown(password_hash.as_ref().map(|_| "yes"))),
        ("forward_query", shown(forward_query.then_some("yes"))),
        ("forward_path", shown(forward_path.then_some("yes"))),
        ("rules", shown(serde_json::to_string(&rules).ok().filter(|_| !rules.is_empty()))),
    ]
}

/// The other names that lead to the link.
fn name_cells(api: &Api, link: Option<&Link>) -> [(&'static str, String); 2] {
    let former: Vec<_> = link.iter().flat_map(|link| &link.naming.former_codes).map(ToString::to_string).collect();
    // The code can repeat the link's name. It shows an update which link a row is from, even if the name was edited.
    let drawn = link.map(|link| api.code_of(link.key, None));
    [("former_codes", former.join(", ")), ("drawn_code", shown(drawn))]
}

/// Add new columns at the end of this list, because people's spreadsheets rely on the positions of the others.
fn last_cells(content: &LinkContent, saved_cells: String) -> [(&'static str, String); 7] {
    let [title, description, image] = content.options.social.texts();
    [
        ("notes", shown(content.notes.as_ref())),
        ("redirect_status", shown(content.options.redirect_status.map(RedirectStatus::get))),
        ("social_title", shown(title)),
        ("social_description", shown(description)),
        ("social_image", shown(image.map(safe_url))),
        ("expired_url", shown(content.options.expired_url.as_ref().map(|url| safe_url(url.as_str())))),
        ("saved_cells", saved_cells),
    ]
}

fn shown(value: Option<impl ToString>) -> String {
    value.map_or_default(|value| value.to_string())
}
