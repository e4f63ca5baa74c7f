//! `/login` and `/logout`: signing in with a password or an API key, and out again.

use std::sync::Arc;

use askama::Template;
use axum::Router;
use axum::extract::{Request, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::{get, post};
use serde::Deserialize;
use stint_api::format::sentence;
use stint_api::http::access::sessions::Ticket;
use stint_api::http::account;
use stint_api::http::error::{Problem, ProblemKind};
use stint_api::http::extract::Query;
use stint_api::http::html::fields::{SMALL_FORM, parse_fields, read_fields};
use stint_api::http::html::form::refuse_other_sites;
use stint_api::http::html::layout::{Layout, Section, page};
use stint_api::http::html::note::cookie;
use stint_api::http::html::session::Session;
use stint_api::http::html::token::Token;
use stint_api::http::site::zone::Zone;
use stint_api::http::state::{Api, IdApi};
use stint_model::access::ApiKeyHash;
use stint_model::access::identity::{Credential, SESSION_LIFETIME};
use stint_model::values::timestamp::UnixMs;
use stint_service::access::keys::KeyEnd;
use stint_service::access::passwords::TooManyTries;
use stint_service::access::people::{PeopleError, SignedIn};
use url::{Position, Url};

use super::guesser::Guesser;

pub(crate) fn routes<S>(api: &Arc<IdApi>, database: Option<&Arc<Api>>) -> Router<S> {
    let site = Arc::new(Site { api: Arc::clone(api), database: database.cloned() });
    Router::new().route("/login", get(show).post(sign_in)).route("/logout", post(sign_out)).with_state(site)
}

struct Site {
    api: Arc<IdApi>,
    /// People and stored API keys. A node that serves only IDs has neither.
    database: Option<Arc<Api>>,
}

impl AsRef<IdApi> for Site {
    fn as_ref(&self) -> &IdApi {
        &self.api
    }
}

#[derive(Template)]
#[template(path = "login.html")]
struct Login {
    layout: Layout,
    next: String,
    /// The name of the provider of single sign-on.
    sso_label: Option<String>,
    form: Form,
    /// Whether the visitor submitted a form after the end of their session.
    is_unsaved: bool,
    is_wrong: bool,
    /// A message that an API key has expired or was revoked, or that the tries for a password are used up.
    ended: Option<String>,
    /// The name of the session's cookie, and whether it is `Secure` even on the plain port. A script tries such a cookie.
    cookie: &'static str,
    is_cookie_secure: bool,
    https_port: Option<u16>,
    admin_key_file: Option<String>,
}

/// What the page asks for.
enum Form {
    /// An email address and a password. The value prefills the address.
    Password(String),
    /// An API key. Signing in with a password is possible too.
    Key,
    /// Only an API key, because nobody has a password or passwords are turned off.
    OnlyKey,
    /// No form, because people use single sign-on.
    None,
}

/// The query of the page.
#[derive(Deserialize)]
struct Wanted {
    /// Where to go after signing in.
    #[serde(default)]
    next: String,
    unsaved: Option<String>,
    /// `key` shows the form for an API key.
    #[serde(default)]
    with: String,
}

/// The submitted fields of either sign-in form.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Entered {
    key: String,
    /// One email address from the password form. Empty if the form for an API key was submitted.
    address: Vec<String>,
    password: String,
    next: String,
}

impl Login {
    /// Chooses the form. `address` is `Some` to ask for the password form, which is shown only if passwords are in use.
    async fn new(Site { api, database }: &Site, next: String, address: Option<String>) -> Self {
        let is_sso_only = database.as_ref().is_some_and(|database| database.people.is_sso_only());
        let has_passwords = match database {
            Some(database) => !is_sso_only && database.people.may_have_passwords().await,
            None => false,
        };
        let form = match (has_passwords, address) {
            (true, Some(address)) => Form::Password(address),
            (true, None) => Form::Key,
            (false, Some(_)) if is_sso_only => Form::None,
            (false, _) => Form::OnlyKey,
        };
        let layout = Layout::new(api, None, Section::None);
        let sso_label = if api.has_links() { api.settings.sso_label.clone() } else { None };
        Self {
            layout,
            next,
            sso_label,
            form,
            is_unsaved: false,
            is_wrong: false,
            ended: None,
            cookie: api.sessions.cookie,
            is_cookie_secure: api.settings.public_url.starts_with("https:"),
            https_port: api.settings.https_port,
            admin_key_file: api.settings.admin_key_file.clone(),
        }
    }
}

async fn show(State(site): State<Arc<Site>>, headers: HeaderMap, Query(wanted): Query<Wanted>) -> Response {
    let ended = match site.api.sessions.find(&headers, now(&site.api)) {
        Some(Ticket { credential: Credential::Key { hash, .. }, .. }) => {
            why_ended(&site, hash, &Zone::of_browser(&headers)).await
        }
        _ => None,
    };
    let login = Login::new(&site, wanted.next, (wanted.with != "key").then(String::new)).await;
    page(StatusCode::OK, &Login { is_unsaved: wanted.unsaved.is_some(), ended, ..login })
}

async fn why_ended(site: &Site, key: ApiKeyHash, zone: &Zone) -> Option<String> {
    let (what, at) = match site.database.as_ref()?.keys.end_of(key).await.ok()?? {
        KeyEnd::Revoked(at) => ("was revoked", at),
        KeyEnd::Expired(at) => ("expired", at),
    };
    Some(format!("Your API key {what} on {}. Ask an admin of your team for a new one.", zone.day(at)))
}

async fn sign_in(State(site): State<Arc<Site>>, guesser: Guesser, request: Request) -> Result<Response, Problem> {
    let (api, (parts, body)) = (&site.api, request.into_parts());
    refuse_other_sites(api, &parts.headers)?;
    let fields = read_fields(api, &parts.headers, body, SMALL_FORM).await?;
    let Entered { key, mut address, password, next } = parse_fields(&fields)?;
    let (address, mut ended) = (address.pop().filter(|_| api.has_links()), None);
    if let (Some(address), Some(database)) = (&address, &site.database) {
        guesser.admit(api)?;
        match database.people.sign_in(account::party(), guesser.client, address, &password).await {
            Err(error @ PeopleError::TooManyTries(TooManyTries { retry_after })) => {
                api.failed_sign_ins.too_many_tries.increment(1);
                let login = Login::new(&site, next, Some(address.clone())).await;
                let shown =
                    page(StatusCode::TOO_MANY_REQUESTS, &Login { ended: Some(sentence(&error.to_string())), ..login });
                return Ok(([(header::RETRY_AFTER, retry_after)], shown).into_response());
            }
            Err(PeopleError::WrongPassword) => {
                api.failed_sign_ins.wrong_password.increment(1);
                guesser.note_password(api).await?;
            }
            signed_in => return Ok(begin_session(api, signed_in?, &next)),
        }
    } else {
        let key = ApiKeyHash::of(key.trim());
        if let Some(identity) = api.callers.identify(key).await? {
            let end = now(api).plus(SESSION_LIFETIME);
            let sealed = api.sessions.begin(&Credential::key(key), identity.name.as_str(), end, None);
            return Ok(set_session(api, &sealed, end, &next));
        }
        api.failed_sign_ins.wrong_key.increment(1);
        ended = why_ended(&site, key, &Zone::of_browser(&parts.headers)).await;
        guesser.note(api).await?;
    }
    let login = Login::new(&site, next, None).await;
    let form = address.map_or(login.form, Form::Password);
    Ok(page(StatusCode::UNAUTHORIZED, &Login { form, is_wrong: true, ended, ..login }))
}

async fn sign_out(
    State(site): State<Arc<Site>>,
    session: Option<Session>,
    request: Request,
) -> Result<Response, Problem> {
    let (api, (parts, body)) = (&site.api, request.into_parts());
    refuse_other_sites(api, &parts.headers)?;
    if let Some(session) = &session {
        Token::read(&read_fields(api, &parts.headers, body, SMALL_FORM).await?)?.check_session(session)?;
    }
    if let Some(person) = session.and_then(|session| session.person)
        && let Some(database) = &site.database
        && let Err(error) = database.people.sign_out(person.id).await
    {
        // The next user of this browser must not get the session, even if it can't be ended.
        let detail = "you are signed out only in this browser, because the database can't be changed now; to end your \
                      other sessions, sign in and out again later";
        let problem = Problem::new(ProblemKind::Unavailable, detail).caused_by(error);
        return Ok(([(header::SET_COOKIE, cookie(api, api.sessions.cookie, "", "/", 0))], problem).into_response());
    }
    Ok(go(api, "/", "", 0))
}

/// Sets a person's session cookie, and redirects to `next` if that is under `/ui/`, or else to `/`.
pub(super) fn begin_session(api: &IdApi, SignedIn { credential, lifetime }: SignedIn, next: &str) -> Response {
    let end = now(api).plus(lifetime);
    set_session(api, &api.sessions.begin(&credential, "", end, None), end, next)
}

/// Replaces the session's credential without extending its expiry, and redirects to `next`. Open forms stay valid.
pub(super) fn continue_session(api: &IdApi, session: &Session, credential: &Credential, next: &str) -> Response {
    let sealed = api.sessions.begin(credential, session.identity.name.as_str(), session.end, Some(&session.csrf));
    set_session(api, &sealed, session.end, next)
}

pub(super) fn set_session(api: &IdApi, sealed: &str, end: UnixMs, next: &str) -> Response {
    // The cookie may outlast the session by a moment, but not the other way round.
    let seconds = u64::try_from(end.get() - now(api).get()).unwrap_or_default().div_ceil(1000);
    go(api, &local(next), sealed, seconds)
}

fn now(api: &IdApi) -> UnixMs {
    UnixMs::from_clock(api.clock.unix_ms())
}

/// Sets the session cookie, and redirects to a path of this site.
fn go(api: &IdApi, path: &str, session: &str, seconds: u64) -> Response {
    let to = Redirect::to(&format!("{}{path}", api.settings.base_path()));
    ([(header::SET_COOKIE, cookie(api, api.sessions.cookie, session, "/", seconds))], to).into_response()
}

/// Prevents open redirects: returns the path and query of `address` if it is under `/ui/`, or else `/`. Even a short
/// link is unsafe, because its target could imitate the sign-in page and ask for the API key again.
fn local(address: &str) -> String {
    let here = Url::parse("http://here.invalid").expect("it is a URL");
    let joined = here.join(address).ok().filter(|joined| joined.origin() == here.origin());
    // No page has a `%` in its path, but a proxy may decode `/ui/..%2F`, which leads to a short link.
    let page = joined.filter(|joined| joined.path().starts_with("/ui/") && !joined.path().contains('%'));
    page.map_or_else(|| "/".to_owned(), |page| page[Position::BeforePath..].to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signing_in_never_leads_to_another_site_or_a_short_link() {
        for address in [
            "https://evil.example/",
            "//evil.example/",
            "/\\evil.example/",
            "\\\\evil.example",
            "/\t/evil.example/",
            "/.//evil.example/",
            "/x/..//evil.example/",
            "///evil.example",
            "http:\\\\evil.example",
            "javascript:alert(1)",
            "data:text/html,x",
            "http://here.invalid:81/x",
            "/4nBv2Kq",
            "/ui/../4nBv2Kq",
            "/ui/%2e%2e/4nBv2Kq",
            "/ui/..%2F4nBv2Kq",
            "",
        ] {
            assert_eq!(local(address), "/", "{address:?}");
        }
        assert_eq!(local("/ui/links?q=a%20b&tag=ü"), "/ui/links?q=a%20b&tag=%C3%BC");
        assert_eq!(local("/ui/ids?x\r\nSet-Cookie: a=b"), "/ui/ids?xSet-Cookie:%20a=b");
    }
}
