//! `/ui/domains`: operators list and add short domains. `/ui/domains/{host}` changes or removes one, and its other
//! hosts.

mod form;
mod preview;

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
use stint_api::format::{sentence, without_scheme};
use stint_api::http::error::{Problem, ProblemKind};
use stint_api::http::extract::parse_field;
use stint_api::http::html::form::refuse_other_sites;
use stint_api::http::html::layout::{Layout, Section, page};
use stint_api::http::html::session::Session;
use stint_api::http::links::wire::parameters::{in_path, parse_logo};
use stint_api::http::state::Api;
use stint_model::access::permit::{Administer, Permit};
use stint_model::links::short_domain::{DomainName, MAX_LOGO_BYTES, ShortDomain};
use stint_service::links::manage_short_domains::PutDomain;
use stint_service::links::short_domains::DomainError;

use self::form::{Conflict, DomainForm};
use self::preview::Preview;

pub(crate) fn routes() -> Router<Arc<Api>> {
    Router::new().route("/ui/domains", get(list).post(add)).route("/ui/domains/{host}", get(show).post(change))
}

#[derive(Template)]
#[template(path = "domains.html")]
struct DomainsPage {
    layout: Layout,
    /// The public URL without its scheme.
    first: String,
    rows: Vec<DomainRow>,
    /// The domain that is being edited. With `None`, the page lists all domains, and the form adds a new domain.
    shown: Option<Arc<ShortDomain>>,
    form: DomainForm,
    /// The number and name of each team, and whether it is ticked.
    teams: Vec<(i64, String, bool)>,
    /// Why the form was refused.
    problem: Option<Problem>,
    conflict: Option<Conflict>,
    /// What adding the form's host would do.
    preview: Option<Preview>,
}

/// What to show after a valid form was submitted.
enum Next {
    /// Redirect to `/ui/domains` followed by this suffix.
    Page(String),
    /// The form again, with the preview of its host.
    Preview(Box<Preview>),
}

struct DomainRow {
    domain: Arc<ShortDomain>,
    /// Who can create links on the domain, such as "All teams".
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

/// Handles a submitted form: redirects on success, or shows the form again with an error or a preview.
async fn submit(
    api: &Arc<Api>,
    session: &Session,
    shown: Option<Arc<ShortDomain>>,
    request: Request,
) -> Result<Response, Problem> {
    refuse_other_sites(api, request.headers())?;
    let operator = session.permit()?;
    let mut form = DomainForm::read(api, request, session).await?;
    if let Some(conflict) = shown.as_deref().filter(|_| form.remove.is_empty()).and_then(|domain| form.rebase(domain)) {
        let again = DomainsPage::load(api, session, shown, form).await?;
        return Ok(page(StatusCode::CONFLICT, &DomainsPage { conflict: Some(conflict), ..again }));
    }
    let (problem, preview) = match Box::pin(apply(api, &operator, shown.as_deref(), &form)).await {
        Ok(Next::Page(next)) => {
            return Ok(Redirect::to(&format!("{}/ui/domains{next}#done", api.settings.base_path())).into_response());
        }
        Ok(Next::Preview(preview)) => (None, Some(*preview)),
        Err(problem) if problem.kind().status().is_server_error() => return Err(problem),
        Err(problem) => match form.new_host().ok().filter(|host| host.as_str() == form.previewed) {
            // Show the preview again, so that the choice about inheriting names stays beside the error.
            Some(host) => {
                let names = if problem.invalid_field() == Some("names") { "" } else { &form.names };
                (Some(problem), Preview::load(api, &operator, host, shown.as_deref(), names).await.ok())
            }
            None => (Some(problem), None),
        },
    };
    if preview.as_ref().is_some_and(|preview| preview.host.as_str() != form.previewed) {
        form.inherits.clear();
    }
    // The form that adds or removes a host doesn't submit the domain's settings, so fill in the stored values.
    if let Some(domain) = shown.as_deref()
        && (form.other_host.is_some() || !form.remove_host.is_empty())
    {
        form = form.with_settings_of(domain);
    }
    let status = problem.as_ref().map_or(StatusCode::OK, |problem| problem.kind().status());
    Ok(page(status, &DomainsPage { problem, preview, ..DomainsPage::load(api, session, shown, form).await? }))
}

/// Saves or removes the domain, or adds or removes one of its other hosts, depending on the pressed button.
async fn apply(
    api: &Api,
    operator: &Permit<Administer>,
    shown: Option<&ShortDomain>,
    form: &DomainForm,
) -> Result<Next, Problem> {
    let manage = &api.manage_short_domains;
    let Some(domain) = shown else { return save(api, operator, None, form).await };
    if !form.remove.is_empty() {
        manage.remove(operator, &domain.host).await?;
        return Ok(Next::Page(String::new()));
    }
    if !form.remove_host.is_empty() {
        manage.remove_other_host(operator, &domain.host, &parse_field("host", &form.remove_host)?).await?;
    } else if form.other_host.is_some() {
        let host = form.new_host()?;
        if domain.other_host(host.as_str()).is_none()
            && let Some(preview) = ask_first(api, operator, &host, shown, form).await?
        {
            return Ok(preview);
        }
        manage.add_other_host(operator, &domain.host, &host, form.choice_for(&host)).await?;
    } else {
        return save(api, operator, shown, form).await;
    }
    Ok(Next::Page(format!("/{}", domain.host)))
}

/// Adds a domain, or changes the settings of the one that is shown.
async fn save(
    api: &Api,
    operator: &Permit<Administer>,
    shown: Option<&ShortDomain>,
    form: &DomainForm,
) -> Result<Next, Problem> {
    let manage = &api.manage_short_domains;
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
            Ok(_) => {}
            Err(DomainError::Missing) => {
                if let Some(preview) = ask_first(api, operator, &host, None, form).await? {
                    return Ok(preview);
                }
            }
            Err(error) => return Err(error.into()),
        },
    }
    let expected = shown.map(|domain| domain.settings.clone());
    manage.put(operator, &host, PutDomain { settings, inherits_names: form.choice_for(&host), expected }).await?;
    if logo.is_some() || !form.remove_logo.is_empty() {
        manage.set_logo(operator, host.as_str(), logo.as_ref()).await?;
    }
    Ok(Next::Page(format!("/{}", host.as_str())))
}

/// The preview to show before a host is added. `None` if the operator has already chosen whether the host inherits link
/// names, or if no links are affected and no check was requested.
async fn ask_first(
    api: &Api,
    operator: &Permit<Administer>,
    host: &DomainName,
    of: Option<&ShortDomain>,
    form: &DomainForm,
) -> Result<Option<Next>, Problem> {
    if form.choice_for(host).is_some() {
        return Ok(None);
    }
    let preview = Preview::load(api, operator, host.clone(), of, &form.names).await?;
    Ok((!preview.is_empty() || !form.check.is_empty()).then(|| Next::Preview(Box::new(preview))))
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
            conflict: None,
            preview: None,
        })
    }

    /// The inputs for the fallback redirects: `home_url`, `unknown_url` and `expired_url`.
    fn targets(&self) -> [TextField<'_>; 3] {
        let form = &self.form;
        [
            ("home_url", "From the front page", &form.home_url, "If this is empty, they see the name and the logo."),
            (
                "unknown_url",
                "From unknown codes",
                &form.unknown_url,
                "If this is empty, they read that there is no such link. To fall back to an old shortener, write \
                 https://old.example.com/{path}",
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

    /// The stored logo as a `data:` URL, because only the domain's own host serves it as a file.
    fn logo_url(&self) -> Option<String> {
        let logo = self.shown.as_ref()?.logo.as_ref()?;
        Some(format!("data:{};base64,{}", logo.media_type(), STANDARD.encode(logo.image())))
    }

    fn logo_hint(&self) -> String {
        let again = match (self.form.logo.is_empty(), self.form.logo_to_keep().is_empty()) {
            (true, _) => "",
            (false, true) => "Not saved. Choose another file. ",
            (false, false) => "The file that you chose is saved with the form. ",
        };
        format!("{again}SVG, PNG, JPEG, WebP or GIF, at most {} KiB.", MAX_LOGO_BYTES >> 10)
    }

    /// The value of the input for another host: what was typed, or else the domain's host with `www.` added or removed.
    fn other_host(&self) -> String {
        let offer = |domain: &Arc<ShortDomain>| {
            let host = match domain.host.strip_prefix("www.") {
                Some(bare) => bare.to_owned(),
                None => format!("www.{}", domain.host),
            };
            let is_free = domain.other_host(&host).is_none() && self.rows.iter().all(|row| row.domain.host != host);
            is_free.then(|| idna::domain_to_unicode(&host).0)
        };
        self.form.other_host.clone().or_else(|| self.shown.as_ref().and_then(offer)).unwrap_or_default()
    }

    /// The error message for an input, if any. An empty `field` asks for errors about the whole form.
    fn error_in(&self, field: &str) -> Option<String> {
        let is_about = |problem: &&Problem| match problem.invalid_field().unwrap_or_default() {
            "host" if self.form.other_host.is_some() => field == "other_host",
            "port" => field == "host",
            "domain" | "inherits_names" => field.is_empty(),
            invalid => field == invalid,
        };
        self.problem.as_ref().filter(is_about).map(|problem| sentence(problem.detail()))
    }
}
