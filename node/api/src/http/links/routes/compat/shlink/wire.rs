//! Translates Shlink's requests into Stint's, and links into Shlink's JSON. An unsupported option is refused, unless
//! ignoring it is harmless. Unknown fields are ignored, as in Shlink.

use axum::body::Body;
use axum::http::HeaderMap;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};
use stint_model::links::alias::compose;
use stint_model::links::link::{Link, LinkContent};
use stint_model::links::target_url::TargetUrl;
use stint_model::values::label::Tags;
use stint_model::values::timestamp::UnixMs;
use url::form_urlencoded;

use crate::http::error::{Problem, ProblemKind};
use crate::http::extract::{content_type, parse_object, parse_optional, read_body};
use crate::http::links::routes::compat::fit_title;
use crate::http::links::wire::links::{CreateLinkRequest, UpdateLinkRequest};
use crate::http::state::Api;

/// Pairs of a field's name in Shlink and its name in Stint.
const FIELDS: [(&str, &str); 8] = [
    ("longUrl", "url"),
    ("customSlug", "alias"),
    ("validSince", "valid_from"),
    ("validUntil", "expires_at"),
    ("maxVisits", "max_visits"),
    ("title", "title"),
    ("tags", "tags"),
    ("forwardQuery", "forward_query"),
];
/// How many characters generated codes have at least.
const CODE_LENGTH: u64 = 7;

/// The fields of a request. Shlink also accepts numbers and flags as text, and takes an empty text for null.
pub(super) struct Given(Map<String, Value>);

/// What an existing link must have for `findIfExists`. Values that the request leaves out don't matter.
pub(super) struct Wanted {
    pub(super) url: TargetUrl,
    slug: Option<String>,
    valid_from: Option<UnixMs>,
    expires_at: Option<UnixMs>,
    max_visits: Option<u64>,
    forward_query: Option<bool>,
    tags: Tags,
}

impl Given {
    /// Reads JSON, whatever its `Content-Type` is, or a form.
    pub(super) async fn read(api: &Api, headers: &HeaderMap, body: Body) -> Result<Self, Problem> {
        let body = read_body(api, body, api.settings.max_body_size).await?;
        let is_form = content_type(headers).as_deref() == Some("application/x-www-form-urlencoded");
        if !body.is_empty() && (!is_form || body.trim_ascii_start().starts_with(b"{")) {
            return parse_object(&body).map(Self);
        }
        let (tags, others): (Vec<_>, Vec<_>) =
            form_urlencoded::parse(&body).into_owned().partition(|(name, _)| name.starts_with("tags"));
        let tags = (!tags.is_empty()).then(|| ("tags".to_owned(), tags.into_iter().map(|(_, tag)| tag).collect()));
        Ok(Self(others.into_iter().map(|(name, value)| (name, Value::from(value))).chain(tags).collect()))
    }

    pub(super) fn of_url(url: Option<&String>, forward_query: bool) -> Self {
        Self(Map::from_iter([("longUrl".to_owned(), json!(url)), ("forwardQuery".to_owned(), json!(forward_query))]))
    }

    pub(super) fn new_link(&self) -> Result<CreateLinkRequest, Problem> {
        let slug = self.slug()?;
        if slug.is_none() && self.number("shortCodeLength")?.is_some_and(|length| length > CODE_LENGTH) {
            let detail = format!("generated codes have {CODE_LENGTH} characters; for a longer name, set `customSlug`");
            return Err(invalid("shortCodeLength", detail));
        }
        let mut fields = self.translate()?;
        fields.entry("url").or_insert_with(|| "".into());
        fields.entry("forward_query").or_insert(true.into());
        fields.insert("alias".to_owned(), slug.into());
        fields.insert("domain".to_owned(), self.domain()?.into());
        fields.insert("reuse".to_owned(), false.into());
        parse(fields)
    }

    pub(super) fn change(&self) -> Result<UpdateLinkRequest, Problem> {
        parse(self.translate()?)
    }

    pub(super) fn wanted(&self) -> Result<Wanted, Problem> {
        let tags = self.get("tags").and_then(Value::as_array).into_iter().flatten();
        Ok(Wanted {
            url: self.text("longUrl")?.unwrap_or_default().parse()?,
            slug: self.slug()?,
            valid_from: parse_optional("validSince", self.time("validSince")?)?,
            expires_at: parse_optional("validUntil", self.time("validUntil")?)?,
            max_visits: self.number("maxVisits")?,
            forward_query: self.flag("forwardQuery")?,
            tags: Tags::parse(&tags.filter_map(Value::as_str).collect::<Vec<_>>())
                .map_err(|error| invalid("tags", error.to_string()))?,
        })
    }

    pub(super) fn domain(&self) -> Result<Option<&str>, Problem> {
        self.text("domain")
    }

    /// The requested alias: `pathPrefix` followed by `customSlug`, with `-` for spaces.
    pub(super) fn slug(&self) -> Result<Option<String>, Problem> {
        match (self.text("pathPrefix")?, self.text("customSlug")?) {
            (Some(_), None) => Err(invalid("pathPrefix", "generated codes have no prefix; set `customSlug` as well")),
            (prefix, slug) => {
                Ok(slug.map(|slug| compose(&[prefix.unwrap_or_default(), slug.trim()].concat()).replace(' ', "-")))
            }
        }
    }

    pub(super) fn flag(&self, name: &str) -> Result<Option<bool>, Problem> {
        let parse = |value: &Value| match value.to_string().trim_matches('"').to_ascii_lowercase().as_str() {
            "true" | "1" => Ok(true),
            "false" | "0" => Ok(false),
            _ => Err(invalid(name, "use true or false")),
        };
        self.get(name).map(parse).transpose()
    }

    /// The fields that both creating and editing have, with Stint's names.
    fn translate(&self) -> Result<Map<String, Value>, Problem> {
        let devices = self.get("deviceLongUrls").and_then(Value::as_object);
        if devices.is_some_and(|devices| !devices.values().all(Value::is_null)) {
            return Err(invalid("deviceLongUrls", "set `rules` with Stint's own API instead"));
        }
        let mut fields = Map::new();
        for (theirs, ours) in FIELDS.into_iter().filter(|(theirs, _)| self.0.contains_key(*theirs)) {
            // Null clears the dates, the visit limit and the title. For the other fields, null means "no change".
            let (value, null_removes) = match theirs {
                "customSlug" => continue,
                "validSince" | "validUntil" => (self.time(theirs)?.into(), true),
                "maxVisits" => (self.number(theirs)?.into(), true),
                "title" => (self.text(theirs)?.and_then(fit_title).into(), true),
                "forwardQuery" => (self.flag(theirs)?.into(), false),
                _ => (self.get(theirs).cloned().unwrap_or_default(), false),
            };
            if null_removes || !value.is_null() {
                fields.insert(ours.to_owned(), value);
            }
        }
        Ok(fields)
    }

    fn get(&self, name: &str) -> Option<&Value> {
        self.0.get(name).filter(|value| !value.is_null() && value.as_str() != Some(""))
    }

    fn text(&self, name: &str) -> Result<Option<&str>, Problem> {
        self.get(name).map(|value| value.as_str().ok_or_else(|| invalid(name, "use a string"))).transpose()
    }

    fn number(&self, name: &str) -> Result<Option<u64>, Problem> {
        let parse = |value: &Value| value.as_u64().or_else(|| value.as_str()?.parse().ok());
        self.get(name).map(|value| parse(value).ok_or_else(|| invalid(name, "use a whole number"))).transpose()
    }

    /// Completes the field `name` to an RFC 3339 time. The default zone is UTC, and a bare date means midnight.
    fn time(&self, name: &str) -> Result<Option<String>, Problem> {
        let complete = |text: &str| {
            let mut completed = ["", "Z", "T00:00:00Z"].into_iter().map(|end| format!("{text}{end}"));
            completed.find(|time| time.parse::<UnixMs>().is_ok()).unwrap_or_else(|| text.to_owned())
        };
        Ok(self.text(name)?.map(complete))
    }
}

impl Wanted {
    pub(super) fn matches(&self, api: &Api, link: &Link) -> bool {
        let LinkContent { url, expires_at, limit, title: _, notes: _, tags, disabled, options } =
            link.content_or_blank();
        *url == self.url
            && self.slug.as_ref().is_none_or(|slug| *slug == api.code(link))
            && self.valid_from.is_none_or(|time| options.valid_from == Some(time))
            && self.expires_at.is_none_or(|time| *expires_at == Some(time))
            && self.max_visits.is_none_or(|max| limit.is_some_and(|limit| limit.max.unsigned_abs() == max))
            && self.forward_query.is_none_or(|wanted| wanted == options.forward_query)
            && (self.tags.is_empty() || self.tags == *tags)
            // Skip disabled, protected and blocked links, because Shlink's JSON has no fields for these states.
            && disabled.is_none()
            && options.password_hash.is_none()
            && !api.targets.blocks(link)
    }
}

fn parse<T: DeserializeOwned>(fields: Map<String, Value>) -> Result<T, Problem> {
    parse_object(Value::Object(fields).to_string().as_bytes())
}

fn invalid(field: &str, detail: impl Into<String>) -> Problem {
    Problem::field(ProblemKind::InvalidField, field, detail)
}

/// Shlink's name for the field that a problem names.
pub(super) fn shlink_name(field: &str) -> &str {
    let field = field.split_once('[').map_or(field, |(list, _)| list);
    FIELDS.into_iter().find(|(_, ours)| *ours == field).map_or(field, |(theirs, _)| theirs)
}

/// A link as Shlink shows it. Stint has no total of the requests by bots.
pub(super) fn short_url(api: &Api, link: &Link, clicks: u64) -> Value {
    let LinkContent { url, expires_at, limit, title, notes: _, tags, disabled: _, options } = link.content_or_blank();
    let (code, time) = (api.code(link), |time: UnixMs| format!("{}+00:00", &time.to_string()[..19]));
    json!({
        "shortUrl": api.short_url(link.domain(), &code),
        "shortCode": code,
        "longUrl": url.as_str(),
        "dateCreated": time(link.created_at),
        "tags": tags.iter().collect::<Vec<_>>(),
        "meta": {
            "validSince": options.valid_from.map(time),
            "validUntil": expires_at.map(time),
            "maxVisits": limit.map(|limit| limit.max),
        },
        "domain": api.host_of(link),
        "title": title.as_ref().map(ToString::to_string),
        "crawlable": false,
        "forwardQuery": options.forward_query,
        "visitsSummary": { "total": clicks, "nonBots": clicks, "bots": 0 },
        "hasRedirectRules": !options.rules.is_empty(),
    })
}
