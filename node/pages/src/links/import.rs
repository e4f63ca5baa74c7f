//! `/ui/import`: imports a pasted list or a file, with the same reader as `stint links import`.
//!
//! Links are created only from a form whose preview the visitor has seen. Submitting it again creates none twice.

mod differences;
mod earlier;
mod form;
mod once;
mod preview;
mod reading;
mod results;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use askama::Template;
use axum::Router;
use axum::body::Body;
use axum::extract::{DefaultBodyLimit, FromRequestParts, Request, State};
use axum::http::StatusCode;
use axum::http::request::Parts;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use stint_api::format::number;
use stint_api::http::account;
use stint_api::http::error::{Problem, ProblemKind};
use stint_api::http::extract::creator;
use stint_api::http::html::form::refuse_other_sites;
use stint_api::http::html::layout::{Layout, Section, page};
use stint_api::http::html::session::Session;
use stint_api::http::state::{Api, RequestId};
use stint_import::Domains;
use stint_model::access::Caller;
use stint_model::access::permit::WriteLinks;
use stint_model::values::timestamp::UnixMs;

use self::form::MAX_INPUT;
pub(crate) use self::form::Submitted;
use self::preview::PreviewPage;
use self::reading::{MAX_ROWS, ReadFailure, Reading};
use super::parts::domain_choice::{default_host, open_hosts};

pub(crate) fn routes() -> Router<Arc<Api>> {
    // `Submitted::read` enforces its own limit on the body's size.
    Router::new().route("/ui/import", get(show).post(submit).layer(DefaultBodyLimit::disable()))
}

/// The first page of an import, where the user chooses a file or pastes a list.
#[derive(Template)]
#[template(path = "import.html")]
struct Start {
    layout: Layout,
    /// What the visitor has pasted.
    list: String,
    error: Option<String>,
}

impl Start {
    fn limits() -> String {
        format!("{} MB or {} links", MAX_INPUT >> 20, number(MAX_ROWS as u64))
    }

    fn too_large() -> String {
        format!("That is more than {}. Divide it, or import it with the command “stint links import”.", Self::limits())
    }
}

async fn show(State(api): State<Arc<Api>>, session: Session) -> Result<Response, Problem> {
    session.permit::<WriteLinks>()?;
    let layout = Layout::new(&api, Some(&session), Section::Links);
    Ok(page(StatusCode::OK, &Start { layout, list: String::new(), error: None }))
}

async fn submit(State(api): State<Arc<Api>>, request: Request) -> Response {
    let (mut parts, body) = request.into_parts();
    if let Err(problem) = refuse_other_sites(&api, &parts.headers) {
        return problem.into_response();
    }
    match <Session as FromRequestParts<Arc<Api>>>::from_request_parts(&mut parts, &api).await {
        Ok(session) => next_step(&api, &session, parts, body).await.into_response(),
        Err(response) => response,
    }
}

/// The short domains, and on which of them the team can create links.
fn domains(api: &Api, caller: Caller) -> Domains {
    let (usable, mut open, mut closed) = (open_hosts(api, caller), BTreeSet::new(), BTreeSet::new());
    let (mut other_hosts, mut urls) = (BTreeMap::new(), BTreeMap::new());
    for domain in api.short_domains.all() {
        urls.insert(domain.host.clone(), domain.url.clone());
        other_hosts.extend(domain.other_hosts.iter().map(|other| (other.host.clone(), domain.host.clone())));
        let hosts = if usable.contains(&domain.host) { &mut open } else { &mut closed };
        hosts.extend(domain.other_hosts.iter().map(|other| &other.host).chain([&domain.host]).cloned());
    }
    let (first, public_url) = (Some(api.short_domains.public_host().to_owned()), Some(api.settings.public_url.clone()));
    let ignore_case = api.resolve.ignores_case();
    Domains { first, public_url, ignore_case, open, closed, other_hosts, urls, default: None }
}

/// Shows the preview, or imports the links if the visitor has seen it.
async fn next_step(api: &Arc<Api>, session: &Session, mut parts: Parts, body: Body) -> Result<Response, Problem> {
    let request_id = parts.extensions.get::<RequestId>().cloned().unwrap_or_default();
    let _permit = api.capacity.bulk_requests.try_take(account::party(), 1)?;
    let layout = || Layout::new(api, Some(session), Section::Links);
    let begin_again = |status, list, error| Ok(page(status, &Start { layout: layout(), list, error: Some(error) }));
    let submitted = Submitted::read(api, parts.clone(), body).await;
    // This comes before the check of rights, because the visitor may be only a viewer in the other team.
    if let Some(refusal) = submitted.as_ref().ok().and_then(|it| it.refusal(api, &parts, session)) {
        return Ok(refusal);
    }
    let creator = creator(&mut parts, api).await?;
    let mut upload = match submitted {
        Err(problem) if problem.kind() == ProblemKind::BodyTooLarge => {
            return begin_again(StatusCode::PAYLOAD_TOO_LARGE, String::new(), Start::too_large());
        }
        submitted => submitted?.parse()?,
    };
    if let Some(error) = upload.mistake() {
        return begin_again(StatusCode::UNPROCESSABLE_ENTITY, upload.list, error.to_owned());
    }
    let is_first_step = upload.choices.fields().iter().all(|(name, _)| *name == "update");
    // The form keeps the zone, so that all steps of an import read its times alike.
    if is_first_step && upload.confirmed.is_empty() && session.zone.name() != "UTC" {
        session.zone.name().clone_into(&mut upload.choices.own_zone);
    }
    let domains = domains(api, session.identity.caller);
    if upload.choices.domain.is_empty() && !domains.open.is_empty() {
        let default = Some(default_host(api, session.identity.caller).await).filter(|host| !host.is_empty());
        upload.choices.domain = default.or_else(|| domains.first.clone()).unwrap_or_default();
    }
    let (input, choices) = (upload.input.clone(), upload.choices.clone());
    let (known, now) = (domains.clone(), UnixMs::from_clock(api.clock.unix_ms()));
    let mut reading = match api.capacity.read_file(move || Reading::of(&input, &choices, known, now)).await? {
        Err(ReadFailure::TooLarge) => {
            return begin_again(StatusCode::PAYLOAD_TOO_LARGE, upload.list, Start::too_large());
        }
        Err(ReadFailure::Unreadable { cause, names_setting: false }) if is_first_step => {
            return begin_again(StatusCode::UNPROCESSABLE_ENTITY, upload.list, cause);
        }
        reading => reading,
    };
    // Charge the memory of the parsed rows, because a compressed workbook can expand far beyond its file size.
    account::charge_body(&api.capacity.memory, reading.as_ref().map_or(0, Reading::weight))?;
    if let Some(reading) = reading.as_mut().ok().filter(|reading| reading.doubts.is_empty()) {
        let is_confirmed = upload.confirmed == upload.choices.fingerprint();
        // As in the preview, a later row gets the name if the server refuses the first row that wants it.
        let has_conflicts =
            reading.outcomes.iter().flatten().any(|it| it.result.as_ref().is_err_and(|refusal| refusal.status == 409));
        if !is_confirmed || has_conflicts || !upload.seen.is_empty() {
            results::dry_run(api, creator.clone(), &request_id, reading).await;
        }
        earlier::recall(api, &creator, &upload, reading).await?;
        if is_confirmed && (upload.seen.is_empty() || upload.seen == differences::fingerprint(&reading.outcomes)) {
            return Ok(page(
                StatusCode::OK,
                &results::import(api, session, creator, &request_id, upload, reading).await,
            ));
        }
    }
    Ok(page(StatusCode::OK, &PreviewPage::new(layout(), upload, domains, reading, &session.zone)))
}
