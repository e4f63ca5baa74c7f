//! `/ui/ids`: the list of namespaces, drawing IDs, and where an ID comes from.

mod blocks;
mod create;
mod facts;
mod kinds;
mod listing;
mod namespace;
mod origin;
mod picker;
pub(crate) mod pools;
mod requests;
mod row;
mod snippets;
mod visit;

use std::sync::Arc;

use askama::Template;
use axum::Router;
use axum::extract::State;
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use serde::Deserialize;
use stint_api::format::number;
use stint_api::http::error::Problem;
use stint_api::http::extract::Query;
use stint_api::http::html::form::CheckedForm;
use stint_api::http::html::layout::{Layout, Section};
use stint_api::http::html::session::Session;
use stint_api::http::state::IdApi;
use stint_idgen::allocator::Shape;
use stint_model::access::permit::Administer;
use stint_model::ids::ports::id_source::SNOWFLAKE;
use stint_service::diagnosis::Contact;
use stint_service::ids::namespaces::RemainingIds;

use self::create::{CreateForm, NewNamespace};
use self::kinds::PatternRow;
use self::listing::Search;
use self::picker::Picker;
use self::requests::{Lookup, NewMaximum, NewQuota, Wanted};
use self::row::{Row, Stop};
use self::visit::{Visit, unless_silent};

const LIST: &str = "/ui/ids";

pub(super) fn routes() -> Router<Arc<IdApi>> {
    Router::new()
        .route(LIST, get(show).post(draw))
        .route("/ui/ids/namespaces", get(show).post(create))
        .route("/ui/ids/namespaces/{name}", get(namespace::show).post(namespace::draw))
        .route("/ui/ids/quota", get(show).post(set_quota))
        .route("/ui/ids/maximum", get(show).post(set_maximum))
        .route("/ui/ids/retirement", get(show).post(namespace::set_retired))
}

#[derive(Template)]
#[template(path = "ids.html")]
struct IdsPage<'a> {
    layout: Layout,
    path: &'static str,
    /// Whether no allocator has answered.
    is_silent: bool,
    /// Whether this node gets no new IDs from the allocators.
    is_cut_off: bool,
    rows: Vec<Row>,
    /// How many namespaces the table doesn't show.
    more: usize,
    /// The namespace patterns. Empty unless the user is an admin.
    patterns: Vec<PatternRow>,
    /// Whether the user can use a pattern such as `tickets.*`.
    has_patterns: bool,
    /// How many IDs were granted in the namespace whose quota is being edited.
    granted: Option<String>,
    /// What stops that namespace before its quota does.
    other_limit: Option<String>,
    create_forms: Vec<CreateForm>,
    /// The namespaces from which the user can get IDs.
    drawable: Picker<'a>,
    /// The namespaces whose IDs the visitor can look up.
    known: Picker<'a>,
    visit: &'a Visit,
    list: ListForms,
}

/// The inputs of the forms that only this page has. Each `*_refusal` is the error message of one form.
#[derive(Default)]
struct ListForms {
    search: Search,
    new_namespace: NewNamespace,
    create_refusal: Option<String>,
    new_quota: Option<NewQuota>,
    quota_refusal: Option<String>,
}

/// The query parameters: `namespace` is where an ID is looked up, and `quota` names the namespace whose quota to edit.
#[derive(Default, Deserialize)]
#[serde(default)]
struct PageQuery {
    namespace: String,
    quota: String,
}

async fn show(
    State(api): State<Arc<IdApi>>,
    session: Session,
    Query(PageQuery { namespace, quota }): Query<PageQuery>,
    Query(lookup): Query<Lookup>,
    Query(search): Query<Search>,
) -> Result<Response, Problem> {
    let visit = Visit::look_up(&api, &session, namespace, lookup).await?;
    let new_quota =
        (!quota.is_empty()).then(|| NewQuota { namespace: quota, quota: String::new(), asked: None, shown: None });
    ListForms { search, new_quota, ..ListForms::default() }.show(&api, &session, &visit).await
}

async fn draw(
    State(api): State<Arc<IdApi>>,
    CheckedForm { session, form }: CheckedForm<Wanted>,
) -> Result<Response, Problem> {
    let visit = Visit::draw(&api, &session.permit()?, form).await?;
    ListForms::default().show(&api, &session, &visit).await
}

async fn create(
    State(api): State<Arc<IdApi>>,
    CheckedForm { session, form }: CheckedForm<NewNamespace>,
) -> Result<Response, Problem> {
    let mut visit = Visit::default();
    let create_refusal = match form.create(&api, &session.permit()?).await {
        Ok(path) => return Ok(go(&api, &path)),
        Err(problem) => Some(visit.refuse(problem)?),
    };
    ListForms { new_namespace: form, create_refusal, ..ListForms::default() }.show(&api, &session, &visit).await
}

async fn set_quota(
    State(api): State<Arc<IdApi>>,
    CheckedForm { session, mut form }: CheckedForm<NewQuota>,
) -> Result<Response, Problem> {
    let mut visit = Visit::default();
    let quota_refusal = match form.set(&api, &session.permit()?).await {
        Ok(true) => return Ok(go(&api, LIST)),
        Ok(false) => None,
        Err(problem) => Some(visit.refuse(problem)?),
    };
    ListForms { new_quota: Some(form), quota_refusal, ..ListForms::default() }.show(&api, &session, &visit).await
}

async fn set_maximum(
    State(api): State<Arc<IdApi>>,
    CheckedForm { session, form }: CheckedForm<NewMaximum>,
) -> Result<Response, Problem> {
    form.set(&api, &session.permit()?).await?;
    Ok(go(&api, LIST))
}

fn go(api: &IdApi, path: &str) -> Response {
    Redirect::to(&format!("{}{path}", api.settings.base_path())).into_response()
}

impl ListForms {
    async fn show(mut self, api: &IdApi, session: &Session, visit: &Visit) -> Result<Response, Problem> {
        let layout = Layout::new(api, Some(session), Section::Ids);
        let supplies = unless_silent(api.namespaces.remaining_ids(&session.identity, api.clock.unix_ms()).await)?;
        let (is_silent, supplies) = (supplies.is_none(), supplies.unwrap_or_default());
        let patterns = match session.permit::<Administer>() {
            Ok(admin) if !is_silent => unless_silent(api.patterns.list(&admin).await)?.unwrap_or_default(),
            _ => Vec::new(),
        };
        let limited =
            self.new_quota.as_ref().and_then(|it| supplies.iter().find(|one| one.name.as_str() == it.namespace));
        if self.quota_refusal.is_none() {
            // Without the current quota, the form would be empty, and sending it would remove the quota.
            self.new_quota = self.new_quota.zip(limited).map(|(form, limited)| {
                let quota = limited.quota.map_or_default(|quota| quota.to_string());
                if form.asked.is_some() { form } else { NewQuota { shown: Some(quota.clone()), quota, ..form } }
            });
        }
        let shown = kinds::thin_out(&supplies);
        let own_patterns = session.identity.namespaces.patterns().unwrap_or_default();
        let has_patterns = !patterns.is_empty()
            || shown.iter().any(|it| it.pattern.is_some())
            || own_patterns.iter().any(|pattern| pattern.contains('*'));
        let picker = |id, has_snowflakes: bool, has_links: bool, has_scrambled: bool| {
            let is_offered = |it: &RemainingIds| {
                (has_links || !it.name.is_links())
                    && (has_scrambled || !matches!(it.shape, Some(Shape::Scrambled { .. })))
            };
            let mut names: Vec<_> = shown.iter().filter(|it| is_offered(it)).map(|it| it.name.as_str()).collect();
            names.sort_unstable();
            if has_snowflakes && session.identity.may_use(SNOWFLAKE) {
                names.push(SNOWFLAKE);
            }
            Picker::among(id, names, !has_patterns && !is_silent, &visit.namespace)
        };
        let (listed, more) = self.search.page(&supplies, &shown);
        Ok(visit.answer(&IdsPage {
            path: LIST,
            is_silent,
            is_cut_off: api.cluster.known().contact != Some(Contact::Works),
            drawable: picker("namespace", api.ids.has_snowflakes(), false, true),
            known: picker("in", true, layout.is_admin && layout.has_links, layout.is_admin),
            more,
            rows: listed.into_iter().map(Row::new).collect(),
            has_patterns,
            granted: limited.map(|it| number(it.granted)),
            other_limit: limited.and_then(kinds::other_limit),
            patterns: patterns.iter().map(|pattern| PatternRow::new(&pattern.status)).collect(),
            create_forms: self.new_namespace.forms(self.create_refusal.as_deref()),
            layout,
            visit,
            list: self,
        }))
    }
}
