//! `/ui/keys`: a team's admins create, rotate and revoke its API keys.

use std::sync::Arc;

use askama::Template;
use axum::Router;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::Response;
use axum::routing::get;
use serde::Deserialize;
use stint_api::format::sentence;
use stint_api::http::error::Problem;
use stint_api::http::extract::parse_field;
use stint_api::http::html::form::CheckedForm;
use stint_api::http::html::layout::{Layout, Section, page};
use stint_api::http::html::note::{Note, SealedNote};
use stint_api::http::html::session::Session;
use stint_api::http::site::zone::Zone;
use stint_api::http::state::Api;
use stint_model::access::person::Person;
use stint_model::access::ports::key_store::KeyRecord;
use stint_model::access::{ApiKey, Scope, Scopes};
use stint_model::values::label::Title;
use stint_model::values::local_time;
use stint_model::values::timestamp::UnixMs;
use stint_service::access::keys::NewEnd;
use stint_service::access::keys::of_teams::{TeamKeyError, may_give, version};

const PATH: &str = "/ui/keys";
const WRONG_DAY: &str = "Choose today or a later day, or leave it empty.";
/// The scopes, and what each allows.
const SCOPES: [(Scope, &str); 5] = [
    (Scope::LinksRead, "See links and their statistics"),
    (Scope::LinksWrite, "Make, change and delete links"),
    (Scope::LinksShorten, "Only shorten links"),
    (Scope::Ids, "Get unique IDs"),
    (Scope::Admin, "Do everything, in all teams"),
];

pub(crate) fn routes() -> Router<Arc<Api>> {
    Router::new().route("/ui/keys", get(show).post(create)).route("/ui/keys/{id}", get(show_key).post(act))
}

#[derive(Template)]
#[template(path = "keys.html")]
struct KeysPage {
    layout: Layout,
    note: Option<Note>,
    keys: Vec<KeyRow>,
    /// The name of each scope that the visitor can give, what it allows, and whether it is ticked.
    scopes: Vec<(&'static str, &'static str, bool)>,
    form: NewKeyForm,
    name_error: Option<&'static str>,
    scopes_error: Option<&'static str>,
    until_error: Option<&'static str>,
}

#[derive(Template)]
#[template(path = "key.html")]
struct KeyPage {
    layout: Layout,
    key: KeyRow,
    /// The last day that the successor inherits, if any.
    own_last_day: Option<String>,
    until: String,
    is_endless: bool,
    until_error: Option<&'static str>,
    /// The error message if somebody has changed the API key since the form was opened.
    stale: Option<String>,
}

pub(super) struct KeyRow {
    id: i64,
    version: i64,
    name: Title,
    pub(crate) scopes: Vec<&'static str>,
    /// A text that says when the API key was created and last used, and when it expires.
    pub(super) dates: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct NewKeyForm {
    name: String,
    scope: Vec<String>,
    until: String,
}

#[derive(Deserialize)]
struct ActionForm {
    #[serde(rename = "do")]
    action: Action,
    /// The version of the key that the page showed.
    seen: Option<i64>,
    #[serde(default)]
    until: String,
    /// Set if the successor shall have no end.
    never: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum Action {
    Rotate,
    Revoke,
}

type Number = Result<Path<i64>, PathRejection>;

async fn show(State(api): State<Arc<Api>>, session: Session, sealed: SealedNote) -> Result<Response, Problem> {
    let scope = [Scope::LinksRead, Scope::LinksWrite].map(|scope| scope.as_str().to_owned()).into();
    let shown = KeysPage::load(&api, &session, NewKeyForm { scope, ..NewKeyForm::default() }).await?;
    let shown = page(StatusCode::OK, &KeysPage { note: sealed.open(&api, &session), ..shown });
    Ok(sealed.clear(&api, PATH, shown))
}

async fn create(
    State(api): State<Arc<Api>>,
    CheckedForm { session, form }: CheckedForm<NewKeyForm>,
) -> Result<Response, Problem> {
    let by = session.permit()?;
    let scopes = form.scope.iter().map(|scope| parse_field::<Scope>("scope", scope));
    let scopes = scopes.collect::<Result<Scopes, _>>()?;
    match (form.name.trim().parse::<Title>(), scopes.is_empty(), expiry(&api, &form.until, &session.zone)) {
        (Ok(name), false, Ok(expires_at)) => {
            let (key, record) = api.keys.create_in_team(&by, name, scopes, expires_at).await?;
            Ok(reveal(&api, &session, format!("This is the API key “{}”.", record.name), &key))
        }
        (name, has_no_scope, until) => {
            let refused = KeysPage {
                name_error: name.err().map(|_| "Enter a name of 1 to 300 characters, without tabs and line breaks."),
                scopes_error: has_no_scope.then_some("Tick at least one box."),
                until_error: until.err(),
                ..KeysPage::load(&api, &session, form).await?
            };
            Ok(page(StatusCode::UNPROCESSABLE_ENTITY, &refused))
        }
    }
}

async fn show_key(State(api): State<Arc<Api>>, session: Session, number: Number) -> Result<Response, Problem> {
    Ok(page(StatusCode::OK, &KeyPage::load(&api, &session, key_id(number)?).await?))
}

async fn act(
    State(api): State<Arc<Api>>,
    number: Number,
    CheckedForm { session, form }: CheckedForm<ActionForm>,
) -> Result<Response, Problem> {
    let (by, id) = (session.permit()?, key_id(number)?);
    if matches!(form.action, Action::Revoke) {
        let record = api.keys.revoke_in_team(&by, id).await?;
        return Ok(Note::saying(format!("The API key “{}” is revoked.", record.name)).send_to(&api, &session, PATH));
    }
    let end = match (expiry(&api, &form.until, &session.zone), &form.never) {
        (Ok(Some(_)), Some(_)) => Err("Either choose a day, or tick the box below."),
        (Ok(None), Some(_)) => Ok(NewEnd::Never),
        (until, _) => until.map(|until| until.map_or(NewEnd::Same, NewEnd::At)),
    };
    let (status, until_error, stale) = match end {
        Err(error) => (StatusCode::UNPROCESSABLE_ENTITY, Some(error), None),
        Ok(end) => match api.keys.rotate_in_team(&by, id, form.seen, end).await {
            Err(error @ TeamKeyError::Stale) => (StatusCode::CONFLICT, None, Some(sentence(&error.to_string()))),
            rotated => {
                let (key, KeyRecord { name, expires_at, .. }) = rotated?;
                let end = expires_at
                    .map_or_else(|| "has no end".to_owned(), |end| format!("works until {}", session.zone.day(end)));
                let text =
                    format!("This is the new API key “{name}”. It {end}. The old one stops working within a day.");
                return Ok(reveal(&api, &session, text, &key));
            }
        },
    };
    let shown = KeyPage::load(&api, &session, id).await?;
    Ok(page(status, &KeyPage { until: form.until, is_endless: form.never.is_some(), until_error, stale, ..shown }))
}

fn reveal(api: &Api, session: &Session, text: String, key: &ApiKey) -> Response {
    Note { text, secret: Some(key.expose().to_owned()) }.send_to(api, session, PATH)
}

fn key_id(number: Number) -> Result<i64, TeamKeyError> {
    number.map(|Path(id)| id).map_err(|_| TeamKeyError::NotFound)
}

/// Parses the field "Works until" as the end of that day. `None` if the field is empty.
fn expiry(api: &Api, until: &str, zone: &Zone) -> Result<Option<UnixMs>, &'static str> {
    if until.is_empty() {
        return Ok(None);
    }
    let end = until.parse().ok().and_then(|day| local_time::end_of_day(day, &zone.0));
    let end = end.filter(|end| *end > UnixMs::from_clock(api.clock.unix_ms()));
    end.map(Some).ok_or(WRONG_DAY)
}

impl KeysPage {
    async fn load(api: &Api, session: &Session, form: NewKeyForm) -> Result<Self, Problem> {
        let by = session.permit()?;
        let people = visible_people(api, session).await?;
        let keys = api
            .keys
            .of_team(&by)
            .await?
            .into_iter()
            .map(|key| KeyRow::with_maker(key, &people, &session.zone))
            .collect();
        let scopes = SCOPES.into_iter().filter(|(scope, _)| may_give(&by, Scopes::only(*scope)));
        let is_ticked = |scope: Scope| form.scope.iter().any(|ticked| ticked == scope.as_str());
        let scopes = scopes.map(|(scope, text)| (scope.as_str(), text, is_ticked(scope))).collect();
        let layout = Layout::new(api, Some(session), Section::People);
        Ok(Self { layout, note: None, keys, scopes, form, name_error: None, scopes_error: None, until_error: None })
    }
}

impl KeyPage {
    async fn load(api: &Api, session: &Session, id: i64) -> Result<Self, Problem> {
        let key = api.keys.find_in_team(&session.permit()?, id).await?;
        Ok(Self {
            layout: Layout::new(api, Some(session), Section::People),
            own_last_day: key.own_expires_at.map(|end| session.zone.day(end)),
            key: KeyRow::with_maker(key, &visible_people(api, session).await?, &session.zone),
            until: String::new(),
            is_endless: false,
            until_error: None,
            stale: None,
        })
    }
}

async fn visible_people(api: &Api, session: &Session) -> Result<Vec<Person>, Problem> {
    Ok(match session.permit() {
        Ok(operator) => api.people.everybody(&operator).await?,
        Err(_) => api.people.members(&session.permit()?).await?,
    })
}

impl KeyRow {
    fn with_maker(record: KeyRecord, people: &[Person], zone: &Zone) -> Self {
        let maker = match record.made_by {
            Some(id) => {
                people.iter().find(|person| person.id == id).map_or("somebody outside this team", Person::label)
            }
            None => "the admin key, or somebody who was removed",
        };
        let row = Self::new(record, zone);
        Self { dates: format!("{} Made by {maker}.", row.dates), ..row }
    }

    pub(super) fn new(record: KeyRecord, zone: &Zone) -> Self {
        let day = |moment| zone.day(moment);
        let used =
            record.last_used_at.map_or_else(|| "never used".to_owned(), |at| format!("last used on {}", day(at)));
        let until = record.expires_at.map_or_default(|end| format!(" Works until {}.", day(end)));
        Self {
            id: record.id,
            version: version(&record),
            name: record.name,
            scopes: record.scopes.iter().map(Scope::as_str).collect(),
            dates: format!("Made on {}, {used}.{until}", day(record.created_at)),
        }
    }
}
