//! What can be done with selected links: tag, disable, enable and delete them. Before links are disabled or deleted, a
//! page asks for a reason or a confirmation.

use std::sync::Arc;

use askama::Template;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Redirect, Response};
use serde::Deserialize;
use url::form_urlencoded::{self, Serializer};

use super::split_tags;
use crate::domain::permit::WriteLinks;
use crate::http::error::{Problem, ProblemKind};
use crate::http::html::format::without_scheme;
use crate::http::html::layout::{Layout, Section, page};
use crate::http::html::session::{CheckedForm, Session};
use crate::http::routes::links::wire::{DisabledBody, UpdateLinkRequest};
use crate::http::routes::links::{find, refused};
use crate::http::state::Api;

/// The selected links, and what to do with them.
#[derive(Debug, Deserialize)]
pub(super) struct ActionForm {
    #[serde(rename = "do")]
    action: Action,
    #[serde(default)]
    code: Vec<String>,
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
    form: ActionForm,
    back: String,
}

/// Applies the form's action to the selected links, and returns to the page with the form. If one link fails, the
/// others are still changed, and the error is shown.
pub(super) async fn act(
    State(api): State<Arc<Api>>,
    CheckedForm { session, form }: CheckedForm<ActionForm>,
) -> Result<Response, Problem> {
    session.permit::<WriteLinks>()?;
    if form.must_ask() {
        return Ok(ask(&api, &session, form));
    }
    let mut refusal = None;
    for code in &form.code {
        match form.apply(&api, &session, code).await {
            // After a wrong code, nothing else is tried, because each request may guess only one.
            Err(problem) if problem.is_guess() || problem.kind().status().is_server_error() => return Err(problem),
            Err(problem) => refusal = refusal.or(Some(problem)),
            Ok(()) => {}
        }
    }
    if let Some(problem) = refusal {
        return Err(problem);
    }
    let done = if form.code.is_empty() { "" } else { "#done" };
    Ok(Redirect::to(&format!("{}{done}", form.back(&api))).into_response())
}

fn ask(api: &Api, session: &Session, form: ActionForm) -> Response {
    let name = |code: &String| without_scheme(&api.short_url(code)).to_owned();
    let asked = AskPage {
        layout: Layout::new(api, Some(session), Section::Links),
        names: form.code.iter().map(name).collect(),
        back: form.back(api),
        form,
    };
    page(StatusCode::OK, &asked)
}

impl ActionForm {
    fn must_ask(&self) -> bool {
        let is_risky = matches!(self.action, Action::Disable | Action::Delete);
        is_risky && self.confirmed.is_none() && !self.code.is_empty()
    }

    fn deletes(&self) -> bool {
        self.action == Action::Delete
    }

    /// The page from which the form came. A deleted link has none.
    fn back(&self, api: &Api) -> String {
        let base = api.settings.base_path();
        match &self.single {
            Some(page) if !(self.deletes() && self.confirmed.is_some()) => {
                format!("{base}/ui/links/{}", form_urlencoded::byte_serialize(page.as_bytes()).collect::<String>())
            }
            _ => {
                // The text comes from the browser, and not every character can be in an address.
                let list = form_urlencoded::parse(self.list.as_bytes());
                format!("{base}/ui/links?{}", Serializer::new(String::new()).extend_pairs(list).finish())
            }
        }
    }

    async fn apply(&self, api: &Api, session: &Session, code: &str) -> Result<(), Problem> {
        let by = &session.permit::<WriteLinks>()?;
        let caller = by.caller;
        let unchanged = UpdateLinkRequest::default();
        let request = match self.action {
            Action::Delete => return api.links.delete(code, by).await.map_err(|error| refused(error, caller)),
            Action::Enable => UpdateLinkRequest { disabled: Some(None), ..unchanged },
            Action::Disable => UpdateLinkRequest { disabled: Some(Some(self.disabled())), ..unchanged },
            Action::Tag | Action::Untag => {
                UpdateLinkRequest { tags: Some(Some(self.retagged(api, session, code).await?)), ..unchanged }
            }
        };
        let changed = api.links.update(code, request.validate()?, by).await;
        changed.map(drop).map_err(|error| refused(error, caller))
    }

    fn disabled(&self) -> DisabledBody {
        let reason = self.reason.trim();
        DisabledBody {
            status: self.legal.as_ref().map(|_| 451),
            reason: (!reason.is_empty()).then(|| reason.to_owned()),
        }
    }

    /// The link's tags with the given ones, or without them.
    async fn retagged(&self, api: &Api, session: &Session, code: &str) -> Result<Vec<String>, Problem> {
        let given = split_tags(&self.tag);
        if given.is_empty() {
            return Err(Problem::field(ProblemKind::InvalidField, "tags", "type a tag first"));
        }
        let link = find(api, code, &session.permit()?).await?;
        let before = link.content.iter().flat_map(|content| content.tags.iter()).map(str::to_owned);
        let mut tags: Vec<String> = before.filter(|tag| !given.iter().any(|given| given == tag.trim())).collect();
        if self.action == Action::Tag {
            tags.extend(given);
        }
        Ok(tags)
    }
}
