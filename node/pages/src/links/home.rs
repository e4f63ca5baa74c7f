//! `/` and `/ui/new`: the form that creates a link. Users who may read links get the list of links at `/` instead.

mod several;

use std::sync::Arc;

use askama::Template;
use axum::Router;
use axum::extract::{FromRequestParts, OptionalFromRequestParts, Request, State};
use axum::http::{HeaderMap, HeaderValue, StatusCode};
use axum::middleware::from_fn;
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use serde::Deserialize;
use sha2::{Digest as _, Sha256};
use stint_api::format::sentence;
use stint_api::http::error::{Problem, ProblemKind};
use stint_api::http::extract::{Query, SingleLinkCreator};
use stint_api::http::html::fields::{LARGEST_FORM, parse_fields, read_fields};
use stint_api::http::html::form::{refuse_other_session, refuse_other_sites, signed_out};
use stint_api::http::html::held_form::hold;
use stint_api::http::html::layout::{Layout, Section, page};
use stint_api::http::html::message::send_to;
use stint_api::http::html::session::{Session, sign_in_first};
use stint_api::http::links::find_link::find;
use stint_api::http::links::new_links::create;
use stint_api::http::site::zone::Zone;
use stint_api::http::state::Api;
use stint_model::access::Scope;
use stint_model::access::permit::{ReadLinks, Whose};
use stint_model::links::link::Link;
use stint_model::ports::entropy::random_128;
use stint_service::links::create::CreatedLink;
use stint_service::links::resolve::Located;

use super::form::{Editor, LinkForm, unwrapped};
use super::list as links;
use super::parts::domain_choice;
use super::parts::scripted::name_next_page;
use super::qr::ShortLink;

pub(crate) fn routes() -> Router<Arc<Api>> {
    Router::new()
        .route("/", get(show))
        .route("/ui/new", get(show_form).layer(from_fn(name_next_page)))
        .route("/ui/shorten", get(back_to_form).post(shorten).layer(from_fn(name_next_page)))
}

#[derive(Template)]
#[template(path = "home.html")]
struct Home {
    layout: Layout,
    can_create: bool,
    advertises_ids: bool,
    editor: Editor,
    /// A nonce for the form, so that submitting it twice creates only one link.
    once: String,
    made: Option<ShortLink>,
    /// The links that the visitor has pasted, if there seem to be several.
    several: Vec<String>,
    /// Whether to create a new link even if the team has a link to the same target.
    is_separate: bool,
    /// The short link that the user has pasted as a target, and that the form now duplicates.
    pasted: Option<String>,
}

/// The form's control fields, which aren't properties of the link.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Submission {
    /// Not empty if the visitor has confirmed that a target that looks like several URLs is a single URL.
    single: String,
    /// A random text, so that a form that is sent twice makes one link.
    once: String,
    csrf: String,
    /// Not empty if the visitor wants a new link, although the team has one to the same target.
    separate: String,
    /// Not empty if the form duplicates a link that has a password.
    needs_password: String,
}

async fn show(State(api): State<Arc<Api>>, session: Option<Session>, zone: Zone) -> Result<Response, Problem> {
    Ok(match (&api.settings.home_url, session) {
        (Some(url), None) => send_to(url),
        (_, Some(session)) if session.permit::<ReadLinks>().is_ok() => links::first_page(&api, &session, &zone).await?,
        (_, Some(session)) => page(StatusCode::OK, &Home::empty(&api, Some(&session), &zone).await),
        (None, None) => {
            let can_create = api.settings.anonymous_create;
            page(StatusCode::OK, &Home { can_create, ..Home::empty(&api, None, &zone).await })
        }
    })
}

/// Browsers open the path to which the form was sent after signing in again, or from their history.
async fn back_to_form(State(api): State<Arc<Api>>, session: Option<Session>) -> Redirect {
    Redirect::to(&format!("{}/{}", api.settings.base_path(), if session.is_some() { "ui/new" } else { "" }))
}

#[derive(Deserialize)]
struct FormQuery {
    /// The name of the link whose values fill the form.
    duplicate: Option<String>,
}

async fn show_form(
    State(api): State<Arc<Api>>,
    session: Session,
    zone: Zone,
    Query(query): Query<FormQuery>,
) -> Result<Response, Problem> {
    let Some(name) = query.duplicate else {
        return Ok(Home::empty(&api, Some(&session), &zone).await.show(&api, Some(&session), StatusCode::OK).await);
    };
    let link = find(&api, &name, &session.permit()?).await?;
    let form = LinkForm::duplicate(&link, api.host_of(&link).unwrap_or_default(), &zone);
    let mut home = Home { is_separate: true, ..Home::new(&api, Some(&session), form, &zone) };
    home.editor.has_password = link.options().password_hash.is_some();
    Ok(home.show(&api, Some(&session), StatusCode::OK).await)
}

/// Creates a link and shows its short URL, or shows the form again with the error.
async fn shorten(State(api): State<Arc<Api>>, zone: Zone, request: Request) -> Result<Response, Problem> {
    let (mut parts, body) = request.into_parts();
    refuse_other_sites(&api, &parts.headers)?;
    let session = <Session as OptionalFromRequestParts<Arc<Api>>>::from_request_parts(&mut parts, &api).await?;
    if session.is_none() && !api.settings.anonymous_create {
        return Ok(signed_out(&api, &parts, body).await);
    }
    let creator = match SingleLinkCreator::from_request_parts(&mut parts, &api).await {
        // A stranger over the rate limit is refused before the form is read.
        Err(problem) if session.is_none() => return Err(problem),
        creator => creator,
    };
    let fields = read_fields(&api, &parts.headers, body, LARGEST_FORM).await?;
    let submission: Submission = parse_fields(&fields)?;
    let refusal = match &session {
        Some(session) => refuse_other_session(&api, &parts, &fields, session),
        None if submission.csrf.is_empty() => None,
        // A CSRF token without a session means that the session has ended since the form was opened.
        None => Some(hold(&api, &parts, &fields, None).unwrap_or_else(|| sign_in_first(&api, &parts))),
    };
    if let Some(refusal) = refusal {
        return Ok(refusal);
    }
    let mut home = Home::new(&api, session.as_ref(), parse_fields::<LinkForm>(&fields)?.in_chosen_zone(), &zone);
    home.editor.is_unsaved = !home.editor.form.url.is_empty();
    home.is_separate = !submission.separate.is_empty();
    home.editor.has_password = !submission.needs_password.is_empty();
    let creator = match creator {
        Ok(creator) => creator,
        Err(problem) if problem.kind() == ProblemKind::RateLimited => return Ok(home.beyond_the_limit(problem)),
        // This comes after the check of the form's team, because the visitor may be only a viewer in the other one.
        Err(problem) => return Err(problem),
    };
    if let Some(session) = session.as_ref()
        && home.editor.form.more == "default-domain"
    {
        domain_choice::choose_default(&api, &session.permit()?, &home.editor.form.domain).await?;
    }
    let several = several::split(&home.editor.form.url);
    if !home.editor.form.more.is_empty() {
        return Ok(home.show(&api, session.as_ref(), StatusCode::OK).await);
    }
    if several.len() > 1 && submission.single.is_empty() {
        return Ok(page(StatusCode::UNPROCESSABLE_ENTITY, &Home { several, ..home }));
    }
    if let Some(session) = &session
        && let Some(original) = find_pasted(&api, session, &home.editor.form.url).await?
    {
        return Ok(home.duplicating(&api, session, &original).show(&api, Some(session), StatusCode::OK).await);
    }
    let creating = async {
        let request = home.editor.creation()?.by_person(home.is_separate);
        create(&api, creator.author, &submission.headers(&fields), request).await
    };
    let outcome = match creating.await {
        Ok(outcome) => outcome,
        Err(problem) => {
            let status = problem.kind().status();
            home.editor.show(problem)?;
            return Ok(home.show(&api, session.as_ref(), status).await);
        }
    };
    show_link(&api, session.as_ref(), &zone, &outcome).await
}

/// The link whose short URL the user has entered as a target, if they may see its settings.
async fn find_pasted(api: &Api, session: &Session, target: &str) -> Result<Option<Link>, Problem> {
    let short = unwrapped(target).parse().ok().and_then(|url| api.targets.own_host.name_in(&url));
    let (Some((names, name)), Ok(reader)) = (short, session.permit::<ReadLinks>()) else { return Ok(None) };
    match api.resolve.locate(names, &name).await? {
        Some(Located { link, rest_at: None, .. }) if reader.caller.may_touch(link.owner) && link.content.is_some() => {
            Ok(Some(find(api, &api.code_of(link.key, None), &reader).await?))
        }
        _ => Ok(None),
    }
}

/// Shows the new link: above the list, if the user may read it.
async fn show_link(
    api: &Api,
    session: Option<&Session>,
    zone: &Zone,
    outcome: &CreatedLink,
) -> Result<Response, Problem> {
    if let Some(session) = session
        && outcome.created
    {
        api.links.note_creator(&outcome.link, &session.identity).await;
    }
    if session.is_some_and(|it| it.permit::<ReadLinks>().is_ok() && it.identity.caller.may_touch(outcome.link.owner)) {
        let existed = if outcome.created { "" } else { "&existed=yes" };
        let list =
            format!("{}/ui/links?made={}{existed}#result", api.settings.base_path(), api.path_name(&outcome.link));
        return Ok(Redirect::to(&list).into_response());
    }
    let made = Some(ShortLink::new(api, &outcome.link, zone).await?);
    Ok(page(StatusCode::OK, &Home { made, ..Home::empty(api, session, zone).await }))
}

impl Submission {
    /// An `Idempotency-Key` header with the hash of the form. The hash can't be brute-forced for the link's password,
    /// because it includes the nonce `once`, which isn't stored.
    fn headers(&self, fields: &[u8]) -> HeaderMap {
        let key = HeaderValue::try_from(format!("form-{}", hex::encode(Sha256::digest(fields))));
        let mut headers = HeaderMap::new();
        if let (Ok(key), false) = (key, self.once.is_empty()) {
            headers.insert("idempotency-key", key);
        }
        headers
    }
}

impl Home {
    /// Renders the page, with the team's tags as suggestions.
    async fn show(mut self, api: &Api, session: Option<&Session>, status: StatusCode) -> Response {
        if let Some(session) = session {
            self.editor.suggest_tags(api, session, Whose::Own).await;
        }
        page(status, &self)
    }

    /// The form that "Duplicate" opens, with what the user has typed. A link with only the original's target would lack
    /// its password, and have its campaign.
    fn duplicating(self, api: &Api, session: &Session, original: &Link) -> Self {
        let Editor { form: typed, zone, .. } = self.editor;
        let duplicate = LinkForm::duplicate(original, typed.domain.clone(), &zone);
        let mut home = Self::new(api, Some(session), typed.typed_over(duplicate), &zone);
        home.is_separate = true;
        home.pasted = Some(api.short_url(original.domain(), &api.code(original)));
        home.editor.has_password = original.options().password_hash.is_some();
        home.editor.is_unsaved = true;
        home
    }

    /// The form as it was sent, with the status and headers of a reached rate limit.
    fn beyond_the_limit(mut self, problem: Problem) -> Response {
        self.editor.error = Some(("url".to_owned(), sentence(problem.detail())));
        let (mut refusal, _) = problem.into_response().into_parts();
        let (form, body) = page(refusal.status, &self).into_parts();
        refusal.headers.extend(form.headers);
        Response::from_parts(refusal, body)
    }

    /// The page with an empty form, on the team's default domain.
    async fn empty(api: &Api, session: Option<&Session>, zone: &Zone) -> Self {
        let domain = match session {
            Some(session) => domain_choice::default_host(api, session.identity.caller).await,
            None => String::new(),
        };
        Self::new(api, session, LinkForm { domain, ..LinkForm::default() }, zone)
    }

    fn new(api: &Api, session: Option<&Session>, form: LinkForm, zone: &Zone) -> Self {
        let may_create = |session: &Session| session.identity.caller.scopes.allow(Scope::LinksWrite);
        let domains = session.map_or_default(|it| domain_choice::for_new_links(api, it.identity.caller));
        Self {
            layout: Layout::new(api, session, if session.is_some() { Section::Links } else { Section::Home }),
            can_create: session.is_none_or(may_create),
            advertises_ids: api.settings.advertises_ids && session.is_none(),
            editor: Editor { domains, ..Editor::new(api, form, zone) },
            once: hex::encode(random_128(&*api.entropy)),
            made: None,
            several: Vec::new(),
            is_separate: false,
            pasted: None,
        }
    }
}
