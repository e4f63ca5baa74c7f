//! What can be done with selected links: tag, disable, enable, end, delete, restore, erase and hand over. If some of them
//! can't be changed, the others still are, and the visitor reads which failed and why.

mod ask;
mod ending;
mod outcome;
mod selection;

use std::collections::HashSet;
use std::sync::Arc;

use axum::extract::State;
use axum::response::{IntoResponse, Redirect, Response};
use futures_util::StreamExt as _;
use futures_util::stream::FuturesOrdered;
use serde::Deserialize;
use stint_api::http::error::{Problem, ProblemKind};
use stint_api::http::extract::time_limits::Deadline;
use stint_api::http::html::form::CheckedForm;
use stint_api::http::html::session::Session;
use stint_api::http::links::find_link::find;
use stint_api::http::links::wire::links::DisabledBody;
use stint_api::http::site::zone::Zone;
use stint_api::http::state::Api;
use stint_api::problem::links::refused;
use stint_model::access::permit::{Administer, ReadLinks, WriteLinks};
use stint_model::links::ports::link_store::Expected;
use stint_model::values::label::Tags;
use stint_service::links::manage::{Adjustment, LinkError};
use tokio::time::timeout_at;
use url::form_urlencoded::{self, Serializer};

use self::ending::Ending;
use self::outcome::Outcome;
use crate::links::parts::tags::split_tags;

/// How many links are changed at the same time.
const AT_ONCE: usize = 8;

/// The selected links, and what to do with them.
#[derive(Debug, Deserialize)]
pub(super) struct ActionForm {
    #[serde(rename = "do")]
    action: Action,
    #[serde(default)]
    code: Vec<String>,
    /// Set if the action applies to all links that match the list's filter, instead of the links in `code`.
    all: Option<String>,
    /// With `all`: the links whose boxes the user has cleared.
    #[serde(default)]
    except: Vec<String>,
    /// The codes of the links that the confirmation page has counted, separated by spaces. Others are left alone.
    counted: Option<String>,
    /// Whether some of the counted links have left the list since, so that the page must ask again.
    #[serde(skip)]
    has_shrunk: bool,
    /// If set, only links that were deleted at or after this time are restored. In Unix milliseconds.
    deleted_since: Option<i64>,
    /// The name of the team that gets the links.
    #[serde(default)]
    team: String,
    /// The tags to add or remove.
    #[serde(default)]
    tag: String,
    /// What visitors of disabled links read.
    #[serde(default)]
    reason: String,
    /// Given if links are disabled for legal reasons.
    legal: Option<String>,
    /// The end for all links, as typed: a day, a time, their zone, and the address for afterwards.
    #[serde(default)]
    expires_at: String,
    #[serde(default)]
    expires_time: String,
    #[serde(default)]
    zone: String,
    #[serde(default)]
    expired_url: String,
    /// Set if the form comes from the confirmation page.
    confirmed: Option<String>,
    /// The query of the list, or of the bin, to return to.
    #[serde(default)]
    list: String,
    /// If the form is on a single link's page: the link's name in `/ui/links/{name}`.
    single: Option<String>,
    /// Set if the form is on the page "Abuse", to which the user then returns.
    reported: Option<String>,
    /// The link's version when its page was opened, to detect a concurrent change.
    version: Option<i64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Action {
    Tag,
    Untag,
    Enable,
    Disable,
    End,
    Delete,
    Restore,
    Erase,
    HandOver,
}

/// Applies the form's action to the selected links, and returns to the page with the form.
pub(super) async fn act(
    State(api): State<Arc<Api>>,
    deadline: Deadline,
    zone: Zone,
    CheckedForm { session, mut form }: CheckedForm<ActionForm>,
) -> Result<Response, Problem> {
    session.permit::<WriteLinks>()?;
    if form.action == Action::HandOver {
        session.permit::<Administer>()?;
    }
    let ticked: HashSet<String> = form.code.iter().cloned().collect();
    let last_deletion = if form.all.is_some() { form.select_all(&api, &session).await? } else { None };
    form.has_shrunk =
        form.deleted_since.is_none() && form.counted.as_ref().is_some_and(|it| it.split(' ').count() > form.code.len());
    if form.code.is_empty() && form.has_shrunk {
        let detail = "nothing was changed now, because none of the counted links is in this list any more";
        return Err(Problem::new(ProblemKind::LinkChanged, detail));
    }
    if form.code.is_empty() {
        return Ok(Redirect::to(&form.back(&api)).into_response());
    }
    let is_ending = form.action == Action::End && form.confirmed.is_some();
    let mistake = if is_ending { Ending::read(&api, &form).err() } else { None };
    if form.must_ask(&ticked) || mistake.is_some() {
        let zone = zone.unless(&form.zone).unwrap_or(zone);
        return ask::ask(&api, &session, form, last_deletion, zone, mistake).await;
    }
    let outcome = form.apply_to_all(&api, &session, deadline).await?;
    let end = match (outcome.first_problem(), form.version) {
        (Some(problem), Some(seen)) if problem.kind() == ProblemKind::LinkChanged && form.single.is_some() => {
            format!("?seen={seen}#change")
        }
        (Some(problem), _) if form.single.is_some() => return Err(problem.clone()),
        (Some(problem), _) => {
            return Ok(problem.clone().shown_in(outcome.page(&api, &session, &form, problem.kind().status()).await));
        }
        (None, _) if form.action == Action::Delete => "#binned".to_owned(),
        (None, _) if form.action == Action::Restore => "#restored".to_owned(),
        (None, _) if form.single.is_some() && form.action == Action::Enable => "#enabled".to_owned(),
        (None, _) if form.single.is_some() && form.action == Action::Disable => "#disabled".to_owned(),
        (None, _) => "#done".to_owned(),
    };
    Ok(Redirect::to(&format!("{}{end}", form.back(&api))).into_response())
}

/// Deletes a link for good, unless somebody has restored it.
async fn erase(api: &Api, session: &Session, code: &str) -> Result<(), Problem> {
    let by = session.permit::<WriteLinks>()?;
    let reader = session.permit()?;
    let erased = match api.links.find_in_bin(code, &reader).await {
        Ok(Some((link, _))) => api.links.delete(code, Expected::version(link.version), &by).await,
        Ok(None) => api.links.get(code, &reader).await.and(Err(LinkError::NotInBin)),
        Err(error) => Err(error),
    };
    match erased {
        // Already erased, by somebody else or because the form was sent twice.
        Err(LinkError::Deleted) => Ok(()),
        erased => erased.map_err(|error| refused(error, by.caller)),
    }
}

fn ends_action(problem: &Problem) -> bool {
    problem.is_guess() || problem.kind().status().is_server_error()
}

impl ActionForm {
    fn must_ask(&self, ticked: &HashSet<String>) -> bool {
        let is_risky =
            matches!(self.action, Action::Disable | Action::End | Action::Delete | Action::Erase | Action::HandOver);
        // Enter on a tick box presses "Add tag", even if no tag was typed.
        let lacks_tag = matches!(self.action, Action::Tag | Action::Untag) && split_tags(&self.tag).is_empty();
        let is_confirmed = self.confirmed.is_some() && (self.all.is_none() || self.counted.is_some());
        lacks_tag
            || self.has_shrunk
            || (!is_confirmed && (is_risky || self.code.iter().any(|code| !ticked.contains(code))))
    }

    /// The action's form value, button label and past participle.
    const fn words(&self) -> (&'static str, &'static str, &'static str) {
        match self.action {
            Action::Tag => ("tag", "Tag", "tagged"),
            Action::Untag => ("untag", "Untag", "untagged"),
            Action::Enable => ("enable", "Enable", "enabled"),
            Action::Disable => ("disable", "Disable", "disabled"),
            Action::End => ("end", "Set the end of", "changed"),
            Action::Delete => ("delete", "Delete", "deleted"),
            Action::Restore => ("restore", "Restore", "restored"),
            Action::Erase => ("erase", "Erase", "erased"),
            Action::HandOver => ("hand-over", "Hand over", "handed over"),
        }
    }

    /// Whether the selected links are in the bin.
    const fn is_in_bin(&self) -> bool {
        matches!(self.action, Action::Restore | Action::Erase)
    }

    /// The page from which the form came.
    fn back(&self, api: &Api) -> String {
        let base = api.settings.base_path();
        if self.reported.is_some() {
            return format!("{base}/ui/abuse");
        }
        if let Some(page) = &self.single {
            let page: String = form_urlencoded::byte_serialize(page.as_bytes()).collect();
            return format!("{base}/ui/links/{page}/settings");
        }
        // Re-encode the query string, because it comes from the browser and may not be valid in a URL.
        let list = form_urlencoded::parse(self.list.as_bytes());
        let page = if self.is_in_bin() { "bin" } else { "links" };
        format!("{base}/ui/{page}?{}", Serializer::new(String::new()).extend_pairs(list).finish())
    }

    /// Applies the action to each selected link. Stops at the deadline, at a server error, and at an unknown or foreign
    /// code, which counts against the rate limit on guesses. Changes that have begun are finished first, so that the
    /// reported number is exact.
    async fn apply_to_all(&self, api: &Api, session: &Session, deadline: Deadline) -> Result<Outcome, Problem> {
        let adjustment = self.adjustment(api)?;
        if adjustment.is_some() {
            session.permit::<ReadLinks>()?;
        }
        // Codes that the browser has sent are processed one at a time, so that a request can try only one unknown code.
        // Transfers to another team are sequential too: each checks the owners of other links, which a concurrent
        // transfer could change.
        let at_once = if self.all.is_some() && self.action != Action::HandOver { AT_ONCE } else { 1 };
        let adjustment = adjustment.as_ref();
        let mut codes = self.code.iter();
        let mut running = FuturesOrdered::new();
        let mut outcome = Outcome::default();
        let mut stopped_at = None;
        loop {
            if stopped_at.is_none() && deadline.allows_step(api) {
                for code in codes.by_ref().take(at_once - running.len()) {
                    running.push_back(async move { (code, self.apply(api, session, adjustment, code).await) });
                }
            }
            let Ok(Some((code, result))) = timeout_at(deadline.answer_by, running.next()).await else { break };
            match result {
                Err(problem) if stopped_at.is_none() && ends_action(&problem) => stopped_at = Some((code, problem)),
                result => outcome.add(code, result),
            }
        }
        match stopped_at {
            Some((code, problem)) => Err(outcome.stopped(self, code, problem, running.len())),
            None if codes.len() + running.len() > 0 => Err(outcome.timed_out(self, running.len())),
            None => Ok(outcome),
        }
    }

    fn adjustment(&self, api: &Api) -> Result<Option<Adjustment>, Problem> {
        Ok(Some(match self.action {
            Action::Tag => {
                let tags = split_tags(&self.tag);
                Tags::parse(&tags).map_err(LinkError::Tags)?;
                Adjustment::AddTags(tags)
            }
            Action::Untag => Adjustment::RemoveTags(split_tags(&self.tag)),
            Action::Enable => Adjustment::Enable,
            Action::Disable => Adjustment::Disable(self.disabled().validate()?),
            Action::End => Ending::read(api, self)?.into(),
            Action::Delete | Action::Restore | Action::Erase | Action::HandOver => return Ok(None),
        }))
    }

    async fn apply(
        &self,
        api: &Api,
        session: &Session,
        adjustment: Option<&Adjustment>,
        code: &str,
    ) -> Result<(), Problem> {
        let by = &session.permit::<WriteLinks>()?;
        let applied = match (adjustment, self.action) {
            (Some(Adjustment::End { expires_at, expired_url }), _) => {
                let ending = Ending { expires_at: *expires_at, expired_url: expired_url.clone() };
                let link = find(api, code, &session.permit()?).await?;
                api.links.adjust(code, &ending.for_link(link.content_or_blank())?.into(), None, by).await
            }
            (Some(adjustment), _) => api.links.adjust(code, adjustment, self.version, by).await,
            (None, Action::Restore) => api.links.restore(code, by).await.map(drop),
            (None, Action::Erase) => return erase(api, session, code).await,
            (None, Action::HandOver) => api.links.hand_over(code, &self.team, &session.permit()?).await.map(drop),
            (None, _) => api.links.move_to_bin(code, self.version.map_or(Expected::Any, Expected::version), by).await,
        };
        match (applied, self.action) {
            // Already done, by somebody else or because the form was sent twice.
            (Err(LinkError::Deleted), Action::Delete) | (Err(LinkError::NotInBin), Action::Restore) => Ok(()),
            (applied, _) => applied.map_err(|error| refused(error, by.caller)),
        }
    }

    fn disabled(&self) -> DisabledBody {
        let reason = self.reason.trim();
        DisabledBody {
            status: self.legal.as_ref().map(|_| 451),
            reason: (!reason.is_empty()).then(|| reason.to_owned()),
        }
    }
}
