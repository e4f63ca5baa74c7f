//! `/ui/links`, the first page after signing in: makes and finds links, and leads to everything that can be done with them.

mod actions;
mod export;
mod filter;
pub(super) mod marks;

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use askama::Template;
use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use axum::routing::get;
use stint_api::format::{number, without_scheme};
use stint_api::http::error::Problem;
use stint_api::http::html::layout::{Layout, Section, page};
use stint_api::http::html::session::Session;
use stint_api::http::links::find_link::find;
use stint_api::http::site::zone::Zone;
use stint_api::http::state::Api;
use stint_model::access::permit::{Permit, ReadLinks};
use stint_model::links::link::Link;
use stint_model::values::label::caseless;
use stint_model::values::timestamp::UnixMs;
use stint_service::links::lists::MAX_TAGS_IN_USE;

use self::filter::{Filter, Found, MANY, MAX_SORTED};
use self::marks::Marks;
use super::bin::team_names;
use super::parts::diversion::Diversion;
use super::parts::domain_choice;
use super::parts::domain_choice::Choice;
use super::parts::inactive::inactive_reason;
use super::qr::{Existing, ShortLink};

/// How many links a page shows.
const PAGE: usize = 50;
/// The cap for counting a team's links. Counting a filtered list has to load the links, so it stops at [`MANY`].
const MAX_COUNTED: u32 = 100_000;
/// How many tags of a link are shown. The others are only counted.
const TAGS: usize = 3;
/// How many characters of a target are sent to the browser: more than fit on one line.
const URL_CHARACTERS: usize = 200;

/// `/ui/selection` changes the selected links. It is a separate route because it needs a longer timeout.
pub(crate) fn routes() -> Router<Arc<Api>> {
    Router::new()
        .route("/ui/links", get(show).post(actions::act))
        .route("/ui/selection", get(show).post(actions::act))
        .route("/ui/links.csv", get(export::download))
}

#[derive(Template)]
#[template(path = "links.html")]
struct LinksPage {
    layout: Layout,
    filter: Filter,
    made: Option<ShortLink>,
    rows: Vec<Row>,
    /// How many links match, such as `318 links`.
    count: String,
    /// The tags in use, deduplicated ignoring case, and whether the filter has each tag.
    tags: Vec<(String, bool)>,
    has_more_tags: bool,
    /// Whether the user has chosen "Most clicks", and gets the newest links instead.
    is_too_long_to_sort: bool,
    /// The short domains that the filter offers. `open_domains` has the choices for a new link.
    domains: Vec<Choice>,
    open_domains: Vec<Choice>,
    default_host: String,
    /// The query string of the current page. `first` and `next` are the query strings for pagination.
    query: String,
    first: String,
    next: Option<String>,
}

/// A link in the list.
struct Row {
    /// The link's name in `/ui/links/{name}`.
    page: String,
    /// The name that identifies the link in bulk actions. On a further short domain, it is the generated code.
    code: String,
    short_url: String,
    /// The short URL before the name, without its scheme, such as `sho.rt/`.
    host: String,
    name: String,
    title: Option<String>,
    url: String,
    /// The target, truncated and without its scheme.
    target: String,
    diversion: Option<Diversion>,
    /// The name of the link's team. Only set in the list of all owners' links.
    team: Option<String>,
    tags: Vec<TagLink>,
    /// How many further tags the link has.
    more_tags: usize,
    clicks: String,
    created: String,
    /// The creation date in ISO 8601, such as `2026-11-03`.
    date: String,
    inactive_reason: Option<&'static str>,
    has_password: bool,
    /// The day on which the link will expire.
    last_day: Option<String>,
    marks: Marks,
}

/// A tag, with the query string that filters the list by this tag.
struct TagLink {
    name: String,
    query: String,
}

async fn show(State(api): State<Arc<Api>>, session: Session, zone: Zone, filter: Filter) -> Result<Response, Problem> {
    list(&api, &session, &zone, filter).await
}

/// Renders the first page of the unfiltered list, with the newest links.
pub(super) async fn first_page(api: &Api, session: &Session, zone: &Zone) -> Result<Response, Problem> {
    list(api, session, zone, Filter::default()).await
}

async fn list(api: &Api, session: &Session, zone: &Zone, mut filter: Filter) -> Result<Response, Problem> {
    let reader = session.permit()?;
    let sorted = filter.page(api, &reader, PAGE).await?;
    let is_too_long_to_sort = sorted.is_none();
    let found = if let Some(found) = sorted {
        found
    } else {
        filter.sort.clear();
        filter.cursor.clear();
        filter.read(api, &reader, "", PAGE).await?
    };
    let teams = if filter.is_for_all() { team_names(api, session).await? } else { HashMap::new() };
    let row = |(link, clicks): &(Link, u64)| {
        Some(Row { team: teams.get(&link.owner).cloned(), ..Row::new(api, &filter, link, *clicks, zone)? })
    };
    let in_use = api.lists.tags(&reader, filter.whose(api, &reader)).await?;
    let tags = in_use.iter().rev().map(|tag| (tag, false)).chain(filter.tag.iter().map(|tag| (tag, true)));
    let tags: BTreeMap<_, _> = tags.map(|(tag, is_chosen)| (caseless(tag), (tag.clone(), is_chosen))).collect();
    let made = match filter.made.as_str() {
        "" => None,
        code => {
            let link = find(api, code, &reader).await?;
            let existing = (!filter.existed.is_empty()).then(|| Existing::new(api, &link, zone));
            Some(ShortLink { existing, ..ShortLink::new(api, &link, zone).await? })
        }
    };
    let links = LinksPage {
        layout: Layout::new(api, Some(session), Section::Links),
        made,
        rows: found.links.iter().filter_map(row).collect(),
        count: count(api, &reader, &filter, &found).await?,
        tags: tags.into_values().collect(),
        is_too_long_to_sort,
        has_more_tags: in_use.len() >= MAX_TAGS_IN_USE,
        domains: domain_choice::for_filter(api, reader.caller, &filter.domain),
        open_domains: domain_choice::for_new_links(api, reader.caller),
        default_host: domain_choice::default_host(api, reader.caller).await,
        query: filter.query(&filter.cursor),
        first: filter.query(""),
        next: found.next.map(|cursor| filter.query(&cursor)),
        filter,
    };
    Ok(page(StatusCode::OK, &links))
}

/// How many links match, in words.
async fn count(api: &Api, reader: &Permit<ReadLinks>, filter: &Filter, shown: &Found) -> Result<String, Problem> {
    let (count, has_more) = if filter.cursor.is_empty() && shown.next.is_none() {
        (shown.links.len() as u64, false)
    } else if filter.narrows() || filter.is_for_all() || filter.is_by_clicks() {
        let Found { links, next } = filter.read(api, reader, "", MANY + 1).await?;
        (links.len().min(MANY) as u64, next.is_some())
    } else {
        let count = api.lists.count(reader, filter.whose(api, reader), MAX_COUNTED + 1).await?;
        (count.min(MAX_COUNTED.into()), count > MAX_COUNTED.into())
    };
    let clicked = if filter.has_only_clicked() { " with clicks" } else { "" };
    Ok(format!("{}{}{clicked}", if has_more { "Over " } else { "" }, links(count)))
}

/// Such as `1 link` or `3,180 links`.
fn links(count: u64) -> String {
    format!("{} {}", number(count), if count == 1 { "link" } else { "links" })
}

impl Row {
    /// A link as the list shows it. `None` if it was deleted.
    fn new(api: &Api, filter: &Filter, link: &Link, clicks: u64, zone: &Zone) -> Option<Self> {
        let content = link.content.as_ref()?;
        let name = api.code(link);
        let now = UnixMs::from_clock(api.clock.unix_ms());
        let day = |moment| zone.at(moment).strftime("%-d %b %Y").to_string();
        let tag = |name: &str| {
            let name = name.to_owned();
            let same = Filter { domain: filter.domain.clone(), ..Filter::default() };
            let tagged = if filter.is_for_all() {
                Filter { q: name.clone(), owner: filter.owner.clone(), ..same }
            } else {
                Filter { tag: vec![name.clone()], ..same }
            };
            TagLink { name, query: tagged.query("") }
        };
        Some(Self {
            host: without_scheme(&api.short_url(link.domain(), "")).to_owned(),
            short_url: api.short_url(link.domain(), &name),
            code: if link.domain().is_some() { api.path_name(link) } else { name.clone() },
            name,
            page: api.path_name(link),
            title: content.title.as_ref().map(ToString::to_string),
            url: content.url.as_str().to_owned(),
            target: without_scheme(content.url.as_str()).chars().take(URL_CHARACTERS).collect(),
            diversion: Diversion::of(api, link, zone),
            team: None,
            tags: content.tags.iter().take(TAGS).map(tag).collect(),
            more_tags: content.tags.iter().count().saturating_sub(TAGS),
            clicks: number(clicks),
            created: day(link.created_at),
            date: zone.at(link.created_at).date().to_string(),
            inactive_reason: inactive_reason(api, link, now),
            has_password: content.options.password_hash.is_some(),
            last_day: content.expires_at.filter(|end| *end > now).map(day),
            marks: Marks::new(content, now, zone),
        })
    }
}

fn most_sorted() -> String {
    number(MAX_SORTED as u64)
}
