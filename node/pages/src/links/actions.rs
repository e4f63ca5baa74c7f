//! What can be done with selected links: tag, disable, enable and delete them. Before links are disabled or deleted, or
//! more are changed than the list showed, a page asks for a reason or a confirmation. Deleted links go to the bin.

use std::sync::Arc;

use askama::Template;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Redirect, Response};
use futures_util::{StreamExt as _, stream};
use indexmap::IndexSet;
use serde::Deserialize;
use stint_api::http::error::{Problem, ProblemKind};
use stint_api::http::html::format::{number, without_scheme};
use stint_api::http::html::layout::{Layout, Section, page};
use stint_api::http::html::session::{CheckedForm, Session};
use stint_api::http::routes::links::wire::DisabledBody;
use stint_api::http::routes::links::{find, refused};
use stint_api::http::state::Api;
use stint_model::domain::permit::{ReadLinks, WriteLinks};
use stint_model::domain::timestamp::UnixMs;
use stint_model::ports::link_store::Expected;
use stint_service::links::{Adjustment, LinkError};
use url::form_urlencoded::{self, Serializer};

use super::filter::{Filter, MANY};
use super::{links, split_tags};

/// How many links that match a list can be changed at once.
const MAX_SELECTED: usize = 10_000;
/// How many of them are changed at the same time, and how many the page that asks names.
const AT_ONCE: usize = 8;
const NAMED: usize = 10;

/// The selected links, and what to do with them.
#[derive(Debug, Deserialize)]
pub(super) struct ActionForm {
    #[serde(rename = "do")]
    action: Action,
    #[serde(default)]
    code: Vec<String>,
    /// Given if all links that match the list are meant instead.
    all: Option<String>,
    /// When the page that asks counted them. Newer links aren't meant.
    counted_at: Option<i64>,
    /// The tags to add or remove.
    #[serde(default)]
    tag: String,
    /// What visitors of disabled links read.
    #[serde(default)]
    reason: String,
    /// Given if links are disabled for legal reasons.
    legal: Option<String>,
    /// Given if the visitor has seen the page that asks.
    confirmed: Option<String>,
    /// The query of the list to return to.
    #[serde(default)]
    list: String,
    /// If the form is on the page of the only selected link: the name in its address.
    single: Option<String>,
    /// The version that this page showed.
    version: Option<i64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Action {
    Tag,
    Untag,
    Enable,
    Disable,
    Delete,
}

/// The page that asks before links are disabled or deleted.
#[derive(Template)]
#[template(path = "links_ask.html")]
struct AskPage {
    layout: Layout,
    /// The short URLs as people write them.
    names: Vec<String>,
    /// Such as `3,180 links`.
    count: String,
    has_more: bool,
    form: ActionForm,
    back: String,
}

/// Applies the form's action to the selected links, and returns to the page with the form. If one link fails, the
/// others are still changed, and the error is shown.
pub(super) async fn act(
    State(api): State<Arc<Api>>,
    CheckedForm { session, mut form }: CheckedForm<ActionForm>,
) -> Result<Response, Problem> {
    session.permit::<WriteLinks>()?;
    let ticked = form.code.len();
    if form.all.is_some() {
        form.counted_at.get_or_insert(UnixMs::from_clock(api.clock.unix_ms()).get());
        form.code = form.all_that_match(&api, &session).await?;
    }
    if form.must_ask(ticked) {
        return ask(&api, &session, form).await;
    }
    let mut refusal = None;
    // Each request may guess only one code, so those from the browser are tried one by one.
    let applying = stream::iter(0..form.code.len()).map(|at| form.apply(&api, &session, &form.code[at]));
    let mut outcomes = applying.buffered(if form.all.is_some() { AT_ONCE } else { 1 });
    while let Some(outcome) = outcomes.next().await {
        match outcome {
            Err(problem) if problem.is_guess() || problem.kind().status().is_server_error() => return Err(problem),
            Err(problem) => refusal = refusal.or(Some(problem)),
            Ok(()) => {}
        }
    }
    let end = match (refusal, form.version) {
        (Some(problem), Some(seen)) if problem.kind() == ProblemKind::LinkChanged && form.single.is_some() => {
            format!("?seen={seen}#change")
        }
        (Some(problem), _) => return Err(problem),
        (None, _) if form.code.is_empty() => String::new(),
        (None, _) => if form.deletes() { "#binned" } else { "#done" }.to_owned(),
    };
    Ok(Redirect::to(&format!("{}{end}", form.back(&api))).into_response())
}

async fn ask(api: &Api, session: &Session, form: ActionForm) -> Result<Response, Problem> {
    let mut names = Vec::new();
    for code in form.code.iter().take(if form.all.is_some() { NAMED } else { usize::MAX }) {
        names.push(match find(api, code, &session.permit()?).await {
            Ok(link) => without_scheme(&api.short_url(link.domain(), &api.code(&link))).to_owned(),
            Err(problem) if problem.kind() == ProblemKind::LinkDeleted => format!("{code} (deleted in the meantime)"),
            Err(problem) => return Err(problem),
        });
    }
    let layout = Layout::new(api, Some(session), Section::Links);
    let count = if form.code.len() == 1 { "this link".to_owned() } else { links(form.code.len() as u64) };
    let has_more = names.len() < form.code.len();
    Ok(page(StatusCode::OK, &AskPage { layout, names, count, has_more, back: form.back(api), form }))
}

impl ActionForm {
    fn must_ask(&self, ticked: usize) -> bool {
        let is_risky = matches!(self.action, Action::Disable | Action::Delete) || self.code.len() > ticked;
        is_risky && self.confirmed.is_none() && !self.code.is_empty()
    }

    /// The value and the text of the action's button.
    const fn button(&self) -> (&'static str, &'static str) {
        match self.action {
            Action::Tag => ("tag", "Tag"),
            Action::Untag => ("untag", "Untag"),
            Action::Enable => ("enable", "Enable"),
            Action::Disable => ("disable", "Disable"),
            Action::Delete => ("delete", "Delete"),
        }
    }

    /// The codes of all links in the list, on all its pages.
    async fn all_that_match(&self, api: &Api, session: &Session) -> Result<Vec<String>, Problem> {
        let (filter, reader, mut codes) = (Filter::parse(&self.list)?, session.permit()?, IndexSet::new());
        let mut cursor = Some(String::new());
        while let Some(from) = cursor {
            let found = filter.read(api, &reader, &from, MANY).await?;
            let counted = found.links.iter().filter(|(link, _)| Some(link.created_at.get()) <= self.counted_at);
            codes.extend(counted.map(|(link, _)| api.code_of(link.key, None)));
            if codes.len() > MAX_SELECTED {
                let most = number(MAX_SELECTED as u64);
                let detail = format!("over {most} links match, so nothing was changed; narrow the list down first");
                return Err(Problem::new(ProblemKind::InvalidField, detail));
            }
            cursor = found.next;
        }
        Ok(codes.into_iter().collect())
    }

    fn deletes(&self) -> bool {
        self.action == Action::Delete
    }

    /// The page from which the form came.
    fn back(&self, api: &Api) -> String {
        let base = api.settings.base_path();
        if let Some(page) = &self.single {
            let page: String = form_urlencoded::byte_serialize(page.as_bytes()).collect();
            return format!("{base}/ui/links/{page}/settings");
        }
        // The text comes from the browser, and not every character can be in an address.
        let list = form_urlencoded::parse(self.list.as_bytes());
        format!("{base}/ui/links?{}", Serializer::new(String::new()).extend_pairs(list).finish())
    }

    async fn apply(&self, api: &Api, session: &Session, code: &str) -> Result<(), Problem> {
        let by = &session.permit::<WriteLinks>()?;
        let adjustment = match self.action {
            Action::Tag => Adjustment::AddTags(self.tags()?),
            Action::Untag => Adjustment::RemoveTags(self.tags()?),
            Action::Enable => Adjustment::Enable,
            Action::Disable => Adjustment::Disable(self.disabled().validate()?),
            Action::Delete => {
                let expected = self.version.map_or(Expected::Any, Expected::version);
                return match api.links.move_to_bin(code, expected, by).await {
                    // A colleague was faster, or the form was sent twice.
                    Ok(()) | Err(LinkError::Deleted) => Ok(()),
                    Err(error) => Err(refused(error, by.caller)),
                };
            }
        };
        session.permit::<ReadLinks>()?;
        api.links.adjust(code, &adjustment, self.version, by).await.map_err(|error| refused(error, by.caller))
    }

    fn disabled(&self) -> DisabledBody {
        let reason = self.reason.trim();
        DisabledBody {
            status: self.legal.as_ref().map(|_| 451),
            reason: (!reason.is_empty()).then(|| reason.to_owned()),
        }
    }

    fn tags(&self) -> Result<Vec<String>, Problem> {
        let tags = Some(split_tags(&self.tag)).filter(|tags| !tags.is_empty());
        tags.ok_or_else(|| Problem::field(ProblemKind::InvalidField, "tags", "type a tag first"))
    }
}
