//! `/ui/ids/namespaces/{name}`: which node has which IDs of a namespace, its accounts, and how to use it.

use std::sync::Arc;

use askama::Template;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use axum::http::HeaderMap;
use axum::response::Response;
use serde::Deserialize;
use stint_api::diagnosis::headroom;
use stint_api::format::number;
use stint_api::http::error::{Problem, ProblemKind};
use stint_api::http::extract::Query;
use stint_api::http::html::form::CheckedForm;
use stint_api::http::html::layout::{Layout, Section};
use stint_api::http::html::session::Session;
use stint_api::http::state::IdApi;
use stint_idgen::allocator::NamespaceName;
use stint_model::access::permit::UseIds;
use stint_model::ports::coordination::ClusterStatus;
use stint_model::values::timestamp::UnixMs;
use stint_service::diagnosis::Contact;
use stint_service::ids::decode::hides_counters;
use stint_service::ids::namespaces::NamespaceChange;

use super::blocks::{Blocks, Mark, OwnNode};
use super::facts::Facts;
use super::go;
use super::picker::Picker;
use super::requests::{Lookup, Wanted};
use super::snippets::{Snippet, snippets};
use super::visit::{Visit, unless_silent};

#[derive(Template)]
#[template(path = "namespace.html")]
#[expect(clippy::struct_excessive_bools, reason = "each shows another part")]
struct NamespacePage<'a> {
    layout: Layout,
    name: &'a NamespaceName,
    path: String,
    is_retired: bool,
    /// `None` if no allocator has answered.
    facts: Option<Facts>,
    blocks: Blocks,
    /// Whether this node gets no new IDs from the allocators.
    is_cut_off: bool,
    /// How many IDs this node has in reserve. `None` if it has none.
    reserved: Option<String>,
    /// How long they last. Nodes don't measure that for the namespaces of patterns.
    lasts: Option<String>,
    /// Whether the page shows counters, from which the IDs are computed.
    has_counters: bool,
    may_look_up: bool,
    /// Always false: the forms name no other namespace.
    has_patterns: bool,
    drawable: Picker<'a>,
    known: Picker<'a>,
    snippets: Vec<Snippet>,
    visit: &'a Visit,
    time: String,
}

pub(super) fn path(name: &NamespaceName) -> String {
    format!("/ui/ids/namespaces/{name}")
}

pub(super) async fn show(
    State(api): State<Arc<IdApi>>,
    session: Session,
    name: Result<Path<NamespaceName>, PathRejection>,
    headers: HeaderMap,
    Query(lookup): Query<Lookup>,
) -> Result<Response, Problem> {
    session.permit::<UseIds>()?;
    let Path(name) = name.map_err(|_| no_such_name())?;
    if name.is_snowflake() {
        return Ok(go(&api, "/ui/ids/pools"));
    }
    let visit = Visit::look_up(&api, &session, name.to_string(), lookup).await?;
    render(&api, &session, &name, &headers, &visit).await
}

pub(super) async fn draw(
    State(api): State<Arc<IdApi>>,
    name: Result<Path<NamespaceName>, PathRejection>,
    headers: HeaderMap,
    CheckedForm { session, form }: CheckedForm<Wanted>,
) -> Result<Response, Problem> {
    let (sender, Path(name)) = (session.permit()?, name.map_err(|_| no_such_name())?);
    let visit = Visit::draw(&api, &sender, Wanted { namespace: name.to_string(), ..form }).await?;
    render(&api, &session, &name, &headers, &visit).await
}

#[derive(Deserialize)]
pub(super) struct Retirement {
    namespace: NamespaceName,
    retired: bool,
}

pub(super) async fn set_retired(
    State(api): State<Arc<IdApi>>,
    CheckedForm { session, form }: CheckedForm<Retirement>,
) -> Result<Response, Problem> {
    let change = NamespaceChange { retired: Some(form.retired), ..NamespaceChange::default() };
    api.namespaces.change(&session.permit()?, &form.namespace, change).await?;
    Ok(go(&api, &path(&form.namespace)))
}

fn no_such_name() -> Problem {
    Problem::new(ProblemKind::NamespaceNotFound, "no namespace can have this name")
}

async fn not_found(api: &IdApi, name: &NamespaceName) -> Problem {
    // A namespace of a paused pattern may have begun after the restored backup.
    let detail = if api.namespaces.pattern_of(name).await.is_some_and(|pattern| pattern.paused) {
        format!("the restored backup lacks `{name}`, but it may have issued IDs since; its pattern is paused")
    } else {
        format!("there is no namespace `{name}` yet")
    };
    Problem::new(ProblemKind::NamespaceNotFound, detail)
}

async fn render(
    api: &IdApi,
    session: &Session,
    name: &NamespaceName,
    headers: &HeaderMap,
    visit: &Visit,
) -> Result<Response, Problem> {
    let layout = Layout::new(api, Some(session), Section::Ids);
    let (report, node) = tokio::join!(api.namespaces.get(&session.identity, name), api.cluster.with_members());
    let report = match unless_silent(report) {
        Err(problem) if problem.kind() == ProblemKind::NamespaceNotFound => return Err(not_found(api, name).await),
        report => report?,
    };
    let now_ms = api.clock.unix_ms();
    let is_current = node.allocators.as_ref().is_some_and(ClusterStatus::is_from_leader);
    let measured = node.reserved.iter().find(|it| it.from_allocators && it.namespace == *name && !it.lasts.is_zero());
    let reserved = api.cluster.reserved(name);
    let has_ids = reserved.map_or(measured.is_some(), |count| count > 0);
    let own = OwnNode { name: node.node.as_deref().unwrap_or_default(), has_ids };
    let mut blocks = match &report {
        Some(report) => Blocks::read(api, &session.identity, report, is_current, own).await?,
        None => Blocks::None,
    };
    if layout.is_admin {
        blocks.mark_members(&node);
    }
    let has_counters = report.as_ref().map_or(name.is_links(), hides_counters);
    // The number would reveal the counter. Without a report, any namespace may have one.
    let shows_reserve = layout.is_admin || (report.is_some() && !has_counters);
    let reserved = reserved.filter(|_| shows_reserve).map_or_else(|| "some".to_owned(), number);
    Ok(visit.answer(&NamespacePage {
        name,
        path: path(name),
        is_cut_off: report.is_none() || node.contact != Some(Contact::Works),
        is_retired: report.as_ref().is_some_and(|report| report.retired),
        facts: report.map(|report| Facts::new(&report, is_current, now_ms)),
        blocks,
        reserved: has_ids.then_some(reserved),
        lasts: measured.map(|measured| headroom(measured.lasts)),
        has_counters,
        may_look_up: (layout.is_admin || !has_counters) && (layout.has_links || !name.is_links()),
        has_patterns: false,
        drawable: Picker::only(name.as_str()),
        known: Picker::only(name.as_str()),
        snippets: snippets(&api.settings, headers, name),
        visit,
        time: session.zone.time(UnixMs::from_clock(now_ms)),
        layout,
    }))
}
