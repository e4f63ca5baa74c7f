//! `/ui/links/{code}/settings`: the form that changes a link, its QR code and its history. Operators also see whose link
//! it is, and can hand it to another team.

use std::collections::HashMap;
use std::sync::Arc;

use askama::Template;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use jiff::tz::TimeZone;
use serde::Deserialize;
use stint_api::http::error::{Problem, ProblemKind};
use stint_api::http::extract::{Name, Query};
use stint_api::http::html::form::CheckedForm;
use stint_api::http::html::layout::{Layout, Section, page};
use stint_api::http::html::session::Session;
use stint_api::http::links::find_link::find;
use stint_api::http::site::zone::Zone;
use stint_api::http::state::Api;
use stint_api::problem::links::refused;
use stint_model::access::permit::Whose;
use stint_model::links::link::Link;
use stint_model::links::ports::link_store::Expected;
use stint_service::links::manage::{ChangeRequest, LinkError, LinkHistory};
use url::form_urlencoded::Serializer;

use super::{Head, find_live, go};
use crate::links::bin;
use crate::links::form::{Editor, LinkForm};
use crate::links::parts::changes::{Event, events_after, label};
use crate::links::qr::Look;

const SAVED: &str = "/settings#done";

#[derive(Template)]
#[template(path = "link_settings.html")]
struct SettingsPage {
    layout: Layout,
    head: Head,
    editor: Editor,
    conflict: Option<Conflict>,
    version: i64,
    history: LinkHistory,
    zone: Zone,
    /// Whether the user may set the default colour of the team's QR codes.
    may_choose_color: bool,
    /// The name of the link's team. Only operators see it, and can hand the link to one of `other_teams`.
    team: Option<String>,
    other_teams: Vec<String>,
    chosen_team: String,
}

/// An edit conflict: somebody else has changed the link since the form was opened.
struct Conflict {
    /// The changes since the form was opened.
    events: Vec<Event>,
    /// Whether the form has values that the visitor has typed.
    has_edits: bool,
    /// The labels of the fields that both the user and somebody else have changed.
    contested: String,
}

/// The query, which tells what has happened just before.
#[derive(Deserialize)]
pub(super) struct Outcome {
    /// An action was refused, because the link has changed since the user saw this version.
    seen: Option<i64>,
}

#[derive(Deserialize)]
pub(super) struct OwnerForm {
    #[serde(default)]
    owner: String,
}

/// The context of one request for the settings page.
struct Visit<'a> {
    api: &'a Api,
    session: &'a Session,
    zone: Zone,
}

pub(super) async fn show(
    State(api): State<Arc<Api>>,
    session: Session,
    zone: Zone,
    Name(code): Name,
    Query(look): Query<Look>,
    Query(Outcome { seen }): Query<Outcome>,
) -> Result<Response, Problem> {
    let Some(link) = find_live(&api, &session, &code).await? else {
        return bin::deleted(&api, &session, &code, false).await;
    };
    let mut shown = Visit { api: &api, session: &session, zone }.page(&link, None, &look).await?;
    shown.conflict = seen.filter(|seen| *seen < link.version).map(|seen| shown.conflict_since(seen));
    Ok(page(StatusCode::OK, &shown))
}

/// Changes the link. If a field can't be used, or somebody else has changed the link, the page says so, and keeps what
/// the visitor has entered.
pub(super) async fn save(
    State(api): State<Arc<Api>>,
    Name(code): Name,
    CheckedForm { session, form }: CheckedForm<LinkForm>,
) -> Result<Response, Problem> {
    let writer = session.permit()?;
    let Some(link) = find_live(&api, &session, &code).await? else {
        return bin::deleted(&api, &session, &code, true).await;
    };
    // `LinkForm::change` refuses times in an unknown zone.
    let (form, utc) = (form.in_chosen_zone(), Zone(TimeZone::UTC));
    let visit = Visit { api: &api, session: &session, zone: utc.unless(&form.zone).unwrap_or(utc) };
    let current = LinkForm::of(api.code(&link), &link, &visit.zone);
    if visit.is_stale(&link, &form, &current).await? {
        return visit.refuse_stale(&link, form).await;
    }
    if !form.more.is_empty() {
        return Ok(page(StatusCode::OK, &visit.page(&link, Some(form), &Look::default()).await?));
    }
    let changed = match visit.change(&link, &form, &current) {
        Ok(Some(change)) => {
            api.links.update(&code, change, &writer).await.map_err(|error| refused(error, writer.caller))
        }
        Ok(None) => Ok(link.clone()),
        Err(problem) => Err(problem),
    };
    match changed {
        Ok(link) => Ok(go(&api, &link, SAVED)),
        Err(problem) if problem.kind() == ProblemKind::LinkChanged => {
            visit.refuse_stale(&find(&api, &code, &session.permit()?).await?, form).await
        }
        Err(problem) => {
            let (status, mut shown) = (problem.kind().status(), visit.page(&link, Some(form), &Look::default()).await?);
            shown.editor.show(problem)?;
            Ok(page(status, &shown))
        }
    }
}

/// Hands the link to another team.
pub(super) async fn hand_over(
    State(api): State<Arc<Api>>,
    zone: Zone,
    Name(code): Name,
    CheckedForm { session, form }: CheckedForm<OwnerForm>,
) -> Result<Response, Problem> {
    let problem = match api.links.hand_over(&code, &form.owner, &session.permit()?).await {
        Ok(link) => return Ok(go(&api, &link, "/settings#handed-over")),
        Err(error @ LinkError::HandOver(_)) => Problem::from(error),
        Err(error) => return Err(error.into()),
    };
    let link = find(&api, &code, &session.permit()?).await?;
    let mut shown = Visit { api: &api, session: &session, zone }.page(&link, None, &Look::default()).await?;
    shown.editor.show(Problem::field(problem.kind(), "owner", problem.detail()))?;
    Ok(page(problem.kind().status(), &SettingsPage { chosen_team: form.owner, ..shown }))
}

/// Sets the default colour of the team's QR codes. For an invalid colour, the settings page shows the error.
pub(super) async fn choose_color(
    State(api): State<Arc<Api>>,
    Name(code): Name,
    CheckedForm { session, form }: CheckedForm<Look>,
) -> Result<Response, Problem> {
    let (manager, link) = (session.permit()?, find(&api, &code, &session.permit()?).await?);
    let Ok(color) = form.color.parse() else {
        let look = Serializer::new(String::new()).append_pair("color", &form.color).finish();
        return Ok(go(&api, &link, &format!("/settings?{look}#qr-code")));
    };
    api.people.choose_color(&manager, color).await?;
    Ok(go(&api, &link, "/settings#colored"))
}

impl Visit<'_> {
    /// Whether the link has changed since the form was opened. A higher version alone doesn't say so, because the API
    /// raises it even if no value changes.
    async fn is_stale(&self, link: &Link, form: &LinkForm, current: &LinkForm) -> Result<bool, Problem> {
        let Some(seen) = form.version.filter(|seen| *seen != link.version) else { return Ok(false) };
        if form.shown != current.shown {
            return Ok(true);
        }
        let history = self.api.links.history(&self.api.path_name(link), &self.session.permit()?).await?;
        Ok(!events_after(seen, &history, &self.zone).is_empty())
    }

    /// The request that saves the form. `None` if it would change nothing but the link's version.
    fn change(&self, link: &Link, form: &LinkForm, current: &LinkForm) -> Result<Option<ChangeRequest>, Problem> {
        let content = link.content_or_blank();
        let request = form.change(current, content, &self.zone)?.validate()?;
        let mut changed = content.clone();
        request.change.clone().apply(&mut changed);
        if changed == *content
            && request.alias.is_none()
            && request.other_names.is_empty()
            && request.password.is_none()
        {
            return Ok(None);
        }
        Ok(Some(ChangeRequest { expected: Expected::version(link.version), ..request }))
    }

    /// The page with what the visitor has typed, or else with the link's values.
    async fn page(&self, link: &Link, typed: Option<LinkForm>, look: &Look) -> Result<SettingsPage, Problem> {
        let Self { api, session, zone } = self;
        let layout = Layout::new(api, Some(session), Section::Links);
        let mut teams = if layout.is_admin { bin::team_names(api, session).await? } else { HashMap::new() };
        let team = teams.remove(&link.owner);
        let other_teams = bin::receiving_teams(teams);
        let head = Head { is_for_settings: true, ..Head::load(api, session, link, look, zone).await? };
        let is_unsaved = typed.is_some();
        let mut editor = Editor::new(api, typed.unwrap_or_else(|| LinkForm::of(api.code(link), link, zone)), zone);
        editor.used_visits = link.content_or_blank().limit.map(|limit| limit.visits);
        let is_own = link.owner == session.identity.caller.owner;
        editor.suggest_tags(api, session, if is_own { Whose::Own } else { Whose::Owner(link.owner) }).await;
        Ok(SettingsPage {
            may_choose_color: layout.manages_team && is_own,
            layout,
            editor: Editor { is_new: false, is_unsaved, has_password: head.has_password, ..editor },
            head,
            conflict: None,
            version: link.version,
            history: api.links.history(&api.path_name(link), &session.permit()?).await?,
            zone: session.zone.clone(),
            team,
            other_teams,
            chosen_team: String::new(),
        })
    }

    /// Handles an edit conflict: shows what has changed since the form was opened, and a form that merges both edits.
    async fn refuse_stale(&self, link: &Link, form: LinkForm) -> Result<Response, Problem> {
        let seen = form.version.unwrap_or(link.version - 1);
        let current = LinkForm::of(self.api.code(link), link, &self.zone);
        let (mut form, contested) = form.rebase(current.clone());
        // The form shows a saved target without its UTM parameters. Do the same for a pasted copy, to compare them.
        if form.url.trim() == link.content_or_blank().url.as_str() {
            form.url.clone_from(&current.url);
        }
        // The link already has all that the visitor wants, for example after a double click.
        if matches!(self.change(link, &form, &current), Ok(None)) {
            return Ok(go(self.api, link, SAVED));
        }
        let shown = self.page(link, Some(form), &Look::default()).await?;
        let contested = contested.into_iter().map(|field| format!("“{}”", label(field))).collect::<Vec<_>>().join(", ");
        let conflict = Some(Conflict { has_edits: true, contested, ..shown.conflict_since(seen) });
        Ok(page(StatusCode::CONFLICT, &SettingsPage { conflict, ..shown }))
    }
}

impl SettingsPage {
    fn conflict_since(&self, version: i64) -> Conflict {
        let events = events_after(version, &self.history, &self.zone);
        Conflict { events, has_edits: false, contested: String::new() }
    }

    /// The history, unless it says only when the link was created, which the page shows anyway.
    fn events(&self) -> Vec<Event> {
        let is_plain = matches!(&self.history.entries[..], [created] if created.by.is_none());
        if is_plain { Vec::new() } else { events_after(0, &self.history, &self.zone) }
    }

    fn is_chosen(&self, team: &str) -> bool {
        self.chosen_team == team
    }

    /// Whether the visitor may enable the link.
    fn can_enable(&self) -> bool {
        self.head.disabled.as_ref().is_some_and(|disabled| self.layout.is_admin || !disabled.is_legal())
    }
}
