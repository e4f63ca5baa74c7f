//! `/ui/domains`: operators list and add short domains. `/ui/domains/{host}` changes or removes one.

mod form;

use std::sync::Arc;

use askama::Template;
use axum::Router;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, Request, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use stint_api::http::error::{Problem, ProblemKind};
use stint_api::http::html::format::{sentence, without_scheme};
use stint_api::http::html::layout::{Layout, Section, page};
use stint_api::http::html::session::{Session, refuse_other_sites};
use stint_api::http::routes::short_domains::{in_path, parse_logo};
use stint_api::http::state::Api;
use stint_model::domain::permit::{Administer, Permit};
use stint_model::domain::short_domain::{MAX_LOGO_BYTES, ShortDomain};
use stint_service::short_domains::DomainError;

use self::form::DomainForm;

/// The routes of these pages.
pub(super) fn routes() -> Router<Arc<Api>> {
    Router::new().route("/ui/domains", get(list).post(add)).route("/ui/domains/{host}", get(show).post(change))
}

#[derive(Template)]
#[template(path = "domains.html")]
struct DomainsPage {
    layout: Layout,
    /// The first domain, as people write it.
    first: String,
    rows: Vec<DomainRow>,
    /// The domain that the form changes. Otherwise, the page lists the domains, and the form adds one.
    shown: Option<Arc<ShortDomain>>,
    form: DomainForm,
    /// The number and name of each team, and whether it is ticked.
    teams: Vec<(i64, String, bool)>,
    /// Why the form was refused.
    problem: Option<Problem>,
}

struct DomainRow {
    domain: Arc<ShortDomain>,
    /// Who can use it.
    users: String,
}

/// A field for a text.
struct TextField<'a> {
    name: &'static str,
    label: &'static str,
    value: &'a str,
    hint: &'static str,
}

async fn list(State(api): State<Arc<Api>>, session: Session) -> Result<Response, Problem> {
    Ok(page(StatusCode::OK, &DomainsPage::load(&api, &session, None, DomainForm::default()).await?))
}

async fn show(
    State(api): State<Arc<Api>>,
    session: Session,
    host: Result<Path<String>, PathRejection>,
) -> Result<Response, Problem> {
    let domain = api.manage_short_domains.find(&session.permit()?, &in_path(host)).await?;
    let form = DomainForm::of(&domain);
    Ok(page(StatusCode::OK, &DomainsPage::load(&api, &session, Some(domain), form).await?))
}

async fn add(State(api): State<Arc<Api>>, session: Session, request: Request) -> Result<Response, Problem> {
    submit(&api, &session, None, request).await
}

async fn change(
    State(api): State<Arc<Api>>,
    session: Session,
    host: Result<Path<String>, PathRejection>,
    request: Request,
) -> Result<Response, Problem> {
    let domain = api.manage_short_domains.find(&session.permit()?, &in_path(host)).await?;
    submit(&api, &session, Some(domain), request).await
}

/// Leads to the next page, or shows the form again with what to change.
async fn submit(
    api: &Arc<Api>,
    session: &Session,
    shown: Option<Arc<ShortDomain>>,
    request: Request,
) -> Result<Response, Problem> {
    refuse_other_sites(api, request.headers())?;
    let operator = session.permit()?;
    let form = DomainForm::read(api, request, session).await?;
    match apply(api, &operator, shown.as_deref(), &form).await {
        Ok(next) => Ok(Redirect::to(&format!("{}/ui/domains{next}#done", api.settings.base_path())).into_response()),
        Err(problem) if problem.kind().status().is_server_error() => Err(problem),
        Err(problem) => {
            let (status, again) = (problem.kind().status(), DomainsPage::load(api, session, shown, form).await?);
            Ok(page(status, &DomainsPage { problem: Some(problem), ..again }))
        }
    }
}

/// Does what the form says. Returns the end of the next page's path.
async fn apply(
    api: &Api,
    operator: &Permit<Administer>,
    shown: Option<&ShortDomain>,
    form: &DomainForm,
) -> Result<String, Problem> {
    let manage = &api.manage_short_domains;
    if let Some(domain) = shown.filter(|_| !form.remove.is_empty()) {
        return Ok(manage.remove(operator, &domain.host).await.map(|()| String::new())?);
    }
    let (host, settings) = form.validate()?;
    let logo = (!form.logo.is_empty()).then(|| parse_logo(&form.logo)).transpose()?;
    let refuse = |advice: &str| Err(Problem::field(ProblemKind::InvalidField, "host", advice));
    match shown {
        Some(domain) if domain.host != host.as_str() => {
            return refuse("only the scheme and the port can change; add another domain for another host");
        }
        Some(_) => {}
        None => match manage.find(operator, host.as_str()).await {
            Ok(existing) if existing.is_ready => return refuse("this domain is in the list already; change it there"),
            Ok(_) | Err(DomainError::Missing) => {}
            Err(error) => return Err(error.into()),
        },
    }
    manage.put(operator, &host, settings).await?;
    if logo.is_some() || !form.remove_logo.is_empty() {
        manage.set_logo(operator, host.as_str(), logo.as_ref()).await?;
    }
    Ok(format!("/{}", host.as_str()))
}

impl DomainsPage {
    async fn load(
        api: &Api,
        session: &Session,
        shown: Option<Arc<ShortDomain>>,
        form: DomainForm,
    ) -> Result<Self, Problem> {
        let operator: Permit<Administer> = session.permit()?;
        let teams = api.people.teams(&operator).await?;
        let row = |domain: Arc<ShortDomain>| {
            let names: Vec<_> =
                teams.iter().filter(|team| domain.is_for(team.id)).map(|team| team.name.as_str()).collect();
            let users = match &domain.settings.teams {
                None => "All teams".to_owned(),
                Some(_) if names.is_empty() => "Only operators".to_owned(),
                Some(_) => names.join(", "),
            };
            DomainRow { domain, users }
        };
        Ok(Self {
            layout: Layout::new(api, Some(session), Section::Domains),
            first: without_scheme(&api.settings.public_url).to_owned(),
            rows: api.manage_short_domains.list(&operator).await?.into_iter().map(row).collect(),
            shown,
            teams: teams
                .iter()
                .map(|team| (team.id.0, team.name.to_string(), form.team.contains(&team.id.0)))
                .collect(),
            form,
            problem: None,
        })
    }

    /// The fields for where visitors are sent.
    fn targets(&self) -> [TextField<'_>; 3] {
        let form = &self.form;
        [
            ("home_url", "From the front page", &form.home_url, "If this is empty, they see the name and the logo."),
            (
                "unknown_url",
                "From unknown codes",
                &form.unknown_url,
                "If this is empty, they read that there is no such link.",
            ),
            (
                "expired_url",
                "From expired and used-up links",
                &form.expired_url,
                "If this is empty, they read why the link has ended.",
            ),
        ]
        .map(|(name, label, value, hint)| TextField { name, label, value, hint })
    }

    /// The stored logo as a URL. Only the domain's own host serves it as a file.
    fn logo_url(&self) -> Option<String> {
        let logo = self.shown.as_ref()?.logo.as_ref()?;
        Some(format!("data:{};base64,{}", logo.media_type(), STANDARD.encode(logo.image())))
    }

    fn logo_hint(&self) -> String {
        let again = if self.form.logo.is_empty() { "" } else { "Not saved. Choose the file again. " };
        format!("{again}SVG, PNG, JPEG, WebP or GIF, at most {} KiB.", MAX_LOGO_BYTES >> 10)
    }

    /// What to change in a field. The empty name stands for the form as a whole.
    fn error_in(&self, field: &str) -> Option<String> {
        let is_about = |problem: &&Problem| match problem.invalid_field().unwrap_or_default() {
            "port" => field == "host",
            invalid => field == invalid,
        };
        self.problem.as_ref().filter(is_about).map(|problem| sentence(problem.detail()))
    }
}
