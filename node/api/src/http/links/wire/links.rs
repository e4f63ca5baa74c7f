//! Requests about links as JSON, and their conversion to validated values.

pub(crate) mod mode;
mod response;
mod restore;
mod social;
mod update;

use serde::{Deserialize, Serialize, Serializer};
use sha2::{Digest, Sha256};
use stint_model::links::alias::{Alias, WantedAlias};
use stint_model::links::link::disabled::Disabled;
use stint_model::links::link::{LinkContent, VisitLimit, max_former_codes};
use stint_model::links::ports::link_store::Idempotency;
use stint_model::links::redirect::RedirectOptions;
use stint_model::links::redirect::social::SocialPreview;
use stint_model::links::short_domain::DomainId;
use stint_model::links::target_url::TargetUrl;
use stint_model::values::label::Tags;
use stint_service::access::author::Author;
use stint_service::access::passwords::Passwords;
use stint_service::links::create::CreateRequest;
use stint_service::links::manage::LinkError;
use utoipa::ToSchema;

use self::mode::ModeRequest;
pub(crate) use self::response::LinkResponse;
use self::restore::RestoreRequest;
pub use self::social::SocialBody;
pub use self::update::UpdateLinkRequest;
use super::rules::{self, RuleBody};
use crate::http::error::{Problem, ProblemKind};
use crate::http::extract::parse_optional;
use crate::http::state::Api;

/// 2^53 - 1: the largest whole number that every JSON reader keeps exact.
const MAX_VISITS: u64 = (1 << 53) - 1;
/// The statuses that visitors of a disabled link can get.
const GONE: u16 = 410;
const UNAVAILABLE_FOR_LEGAL_REASONS: u16 = 451;

/// A request for a link.
#[derive(Default, Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(examples(json!({ "url": "https://example.com/a/long/address", "alias": "summer1" })))]
pub struct CreateLinkRequest {
    /// The target: at most 65,536 bytes. A valid URL is stored exactly as you send it. Spaces around it are removed,
    /// spaces in it become `%20`, and `example.com/page` gets `https://`.
    #[schema(example = "https://example.com/a/long/address?with=parameters")]
    url: String,
    /// The last part of the short URL: 1 to 64 letters, digits, `_` and `-`, with `.` and up to three `/` between them.
    /// By default, a code is generated.
    #[schema(min_length = 1, max_length = 64, example = "summer1")]
    pub(crate) alias: Option<String>,
    /// Instead of `alias`: generates an alias of this length that is easy to read aloud, in lower case and without
    /// vowels or `0 1 l`. Short aliases can be guessed. This needs an API key.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(minimum = 4, maximum = 16, example = json!(null))]
    pub alias_length: Option<i64>,
    /// More names that lead to the link, with the rules of `alias`: at most 10. If one is taken, no link is created.
    /// Responses list them in `former_codes`. This needs the scope `links:write`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(example = json!(null))]
    other_names: Option<Vec<String>>,
    /// The host of a further short domain, from `GET /api/v1/short-domains`. By default, the link is on the first one.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(example = json!(null))]
    pub domain: Option<String>,
    /// When the link expires, RFC 3339 with a time zone.
    #[schema(format = DateTime, example = "2030-01-31T12:00:00Z")]
    pub(crate) expires_at: Option<String>,
    /// Where visitors go once the link has expired or is used up. They need no password for that. With this field,
    /// `expires_at` can be in the past.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(example = json!(null))]
    expired_url: Option<String>,
    /// How often the link can be followed.
    #[schema(maximum = 9_007_199_254_740_991_u64, minimum = 1)]
    max_visits: Option<u64>,
    /// A title, at most 300 characters.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]+$", max_length = 300)]
    title: Option<String>,
    /// Notes for your team, which visitors never see: at most 2,000 bytes. They can have line breaks.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(pattern = r"^[^\x00-\x08\x0b\x0c\x0e-\x1f\x7f-\x9f]+$", max_length = 2000)]
    notes: Option<String>,
    /// Tags, at most 20 of at most 64 characters each.
    #[schema(pattern = r"^[^,\x00-\x1f\x7f-\x9f]+$", max_length = 64)]
    pub(crate) tags: Option<Vec<String>>,
    /// Creates the link disabled. Visitors get a page with the reason instead of the redirect.
    #[serde(skip_serializing_if = "Option::is_none")]
    disabled: Option<DisabledBody>,
    /// When the link begins to work, RFC 3339 with a time zone.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, example = json!(null))]
    valid_from: Option<String>,
    /// The password that visitors need, at most 300 characters.
    #[serde(skip_serializing_if = "Option::is_none", serialize_with = "hide")]
    #[schema(min_length = 1, max_length = 300, format = Password, example = json!(null))]
    password: Option<String>,
    /// Whether the query of a visitor's request is added to the target.
    #[serde(skip_serializing_if = "Option::is_none")]
    forward_query: Option<bool>,
    /// Whether a path after the link's name is added to the target.
    #[serde(skip_serializing_if = "Option::is_none")]
    forward_path: Option<bool>,
    /// Other targets for some visitors. The first rule that matches wins.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(max_items = 20)]
    rules: Option<Vec<RuleBody>>,
    /// 301, 302, 307 or 308. The default is the setting `http.redirect_status`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(minimum = 301, maximum = 308, example = 302)]
    redirect_status: Option<i64>,
    /// The preview in chats and social networks. This needs an API key.
    #[serde(skip_serializing_if = "Option::is_none")]
    social: Option<Box<SocialBody>>,
    /// Whether an existing link to the same URL can be returned. The default is true if the request has only a `url`.
    /// With `tags`, true returns a link with exactly these tags.
    reuse: Option<bool>,
    /// The history of a link that is restored from an export. Such a link may already have expired.
    #[serde(skip_serializing_if = "Option::is_none")]
    restore: Option<RestoreRequest>,
    /// Only in a bulk request: makes the row an update, or a dry run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) mode: Option<ModeRequest>,
    #[serde(skip)]
    is_by_person: bool,
    /// Whether the row can only update a link, which keeps its target. Then `url` isn't read.
    #[serde(skip)]
    pub(crate) keeps_target: bool,
}

/// Why a link is disabled.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct DisabledBody {
    /// The status that visitors get: 410, or 451 if a law or a court forbids the link. The default is 410. Only an API
    /// key with the scope `admin` can use 451, and change it later.
    #[schema(minimum = 410, maximum = 451, example = 410)]
    pub status: Option<u16>,
    /// What visitors read, at most 300 characters. By default, they read a general text.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]+$", max_length = 300, example = "The sale is over.")]
    pub reason: Option<String>,
}

impl CreateLinkRequest {
    /// A request that contains only a URL.
    pub(crate) fn of(url: String) -> Self {
        Self { url, ..Self::default() }
    }

    /// A create request with the fields that `change` sets, and defaults for the rest.
    pub fn from_change(change: UpdateLinkRequest) -> Self {
        let UpdateLinkRequest {
            url,
            expires_at,
            max_visits,
            title,
            notes,
            tags,
            disabled,
            alias,
            other_names,
            valid_from,
            password,
            forward_query,
            forward_path,
            rules,
            redirect_status,
            social,
            expired_url,
        } = change;
        Self {
            url: url.flatten().unwrap_or_default(),
            alias,
            other_names,
            expires_at: expires_at.flatten(),
            expired_url: expired_url.flatten(),
            max_visits: max_visits.flatten(),
            title: title.flatten(),
            notes: notes.flatten(),
            tags: tags.flatten(),
            disabled: disabled.flatten(),
            valid_from: valid_from.flatten(),
            password: password.flatten(),
            forward_query: forward_query.flatten(),
            forward_path: forward_path.flatten(),
            rules: rules.flatten(),
            redirect_status: redirect_status.flatten(),
            social: social.flatten().map(Box::new),
            ..Self::default()
        }
    }

    /// Marks a request as coming from a web form. If its alias belongs to a deleted link, that link is brought back
    /// only if the user lists all its names. `is_separate` forbids reusing an existing link.
    #[must_use]
    pub fn by_person(self, is_separate: bool) -> Self {
        Self { is_by_person: true, reuse: is_separate.then_some(false), ..self }
    }

    /// The canonical JSON that is hashed for `Idempotency-Key`. Equivalent requests have equal bytes.
    pub(crate) fn canonical(&self) -> Vec<u8> {
        serde_json::to_vec(self).expect("strings, numbers and lists are always valid JSON")
    }

    pub(crate) async fn validate(
        self,
        api: &Api,
        author: Author,
        idempotency_key: Option<String>,
    ) -> Result<CreateRequest, Problem> {
        if self.mode.is_some() {
            return Err(Problem::field(ProblemKind::InvalidField, "mode", "send such a row to /api/v1/links/bulk"));
        }
        let idempotency =
            idempotency_key.map(|key| Idempotency { key, request_hash: Sha256::digest(self.canonical()).into() });
        let domain = match &self.domain {
            Some(host) => Box::pin(api.short_domains.named(host)).await?,
            None => None,
        };
        self.validate_on(domain, author, idempotency)
    }

    /// All names that the link would have. Lists above the limit are truncated, because validation refuses them anyway.
    pub(crate) fn names(&self) -> Vec<&str> {
        let further = self.restore.iter().flat_map(|restore| {
            restore.drawn_code.iter().chain(restore.former_codes.iter().flatten().take(max_former_codes(true)))
        });
        let others = self.other_names.iter().flatten().take(max_former_codes(true));
        self.alias.iter().chain(others).chain(further).map(String::as_str).collect()
    }

    fn validate_on(
        mut self,
        domain: Option<DomainId>,
        author: Author,
        idempotency: Option<Idempotency>,
    ) -> Result<CreateRequest, Problem> {
        let is_deleted = self.restore.as_ref().is_some_and(|restore| restore.deleted == Some(true));
        self.check_restore(is_deleted)?;
        let disabled = self.disabled.take().map(DisabledBody::validate).transpose()?;
        if !author.is_admin() && disabled.as_ref().is_some_and(Disabled::is_legal) {
            return Err(LinkError::Blocked.into());
        }
        let options = self.take_options()?;
        let url = (!is_deleted).then(|| self.target()).transpose()?;
        let alias = self.alias.map(|alias| alias.parse().map(|WantedAlias(alias)| alias)).transpose()?;
        let alias_length = parse_number("alias_length", self.alias_length)?;
        if alias.is_some() && alias_length.is_some() {
            let detail = "leave `alias_length` out, because the request has an `alias`";
            return Err(Problem::field(ProblemKind::InvalidField, "alias_length", detail));
        }
        let other_names = other_names(self.other_names)?;
        if !other_names.is_empty() && !author.may_restore() {
            let detail = "only an API key with the scope `links:write` can give a link several names";
            return Err(Problem::field(ProblemKind::Forbidden, "other_names", detail));
        }
        let expires_at = parse_optional("expires_at", self.expires_at)?;
        let so_far = self.restore.as_ref().map_or(0, RestoreRequest::visits);
        let restored = self.restore.map(|restore| restore.validate(author)).transpose()?;
        let limit = self.max_visits.map(visits).transpose()?.map(|max| VisitLimit { max, visits: so_far });
        let title = parse_optional("title", self.title)?;
        let notes = parse_optional("notes", self.notes)?;
        let tags = tags(self.tags)?;
        let content = url.map(|url| LinkContent {
            url,
            expires_at,
            limit,
            title,
            notes,
            tags,
            disabled,
            options: options.into(),
        });
        let password = parse_optional("password", self.password)?;
        let (owner, reuse) = (author.owner(), self.reuse);
        Ok(CreateRequest {
            owner,
            domain,
            content,
            alias,
            alias_length,
            other_names,
            password,
            restored,
            reuse,
            any_title: false,
            confirms_each_name: self.is_by_person,
            idempotency,
            is_bulk: false,
        })
    }

    fn target(&self) -> Result<TargetUrl, Problem> {
        Ok(if self.keeps_target { LinkContent::blank().url.clone() } else { self.url.parse()? })
    }

    fn take_options(&mut self) -> Result<RedirectOptions, Problem> {
        let validate_rules = if self.restore.is_some() { rules::validate_restored } else { rules::validate };
        Ok(RedirectOptions {
            valid_from: parse_optional("valid_from", self.valid_from.take())?,
            password_hash: self.restore.as_ref().and_then(|restore| restore.password_hash.clone()),
            forward_query: self.forward_query.unwrap_or_default(),
            forward_path: self.forward_path.unwrap_or_default(),
            rules: validate_rules(self.rules.take())?,
            redirect_status: parse_number("redirect_status", self.redirect_status)?,
            expired_url: expired_url(self.expired_url.take())?,
            social: match self.social.take() {
                Some(social) => social.validate()?.applied_to(SocialPreview::NONE),
                None => SocialPreview::NONE,
            },
        })
    }

    /// Refuses a `restore` that is contradictory.
    fn check_restore(&self, is_deleted: bool) -> Result<(), Problem> {
        let Self {
            url,
            alias,
            alias_length: _,
            other_names: _,
            domain: _,
            expires_at,
            max_visits,
            title,
            notes,
            tags,
            disabled,
            valid_from,
            password,
            forward_query,
            forward_path,
            rules,
            redirect_status,
            social,
            expired_url,
            reuse: _,
            restore,
            mode: _,
            is_by_person: _,
            keeps_target: _,
        } = self;
        let Some(restore) = restore else { return Ok(()) };
        let refused = |field: &str, detail: &str| Err(Problem::field(ProblemKind::InvalidField, field, detail));
        let is_erased = url.is_empty()
            && expires_at.is_none()
            && expired_url.is_none()
            && max_visits.is_none()
            && title.is_none()
            && notes.is_none()
            && tags.as_ref().is_none_or(Vec::is_empty)
            && disabled.is_none()
            && valid_from.is_none()
            && password.is_none()
            && *forward_query != Some(true)
            && *forward_path != Some(true)
            && rules.is_none()
            && redirect_status.is_none()
            && social.is_none()
            && restore.password_hash.is_none();
        if is_deleted && !(is_erased && alias.is_some()) {
            return refused("restore.deleted", "a deleted link has an `alias`, an empty `url`, and nothing else");
        }
        if restore.visits.is_some() && max_visits.is_none() {
            return refused("restore.visits", "visits are counted only if there is a limit; set `max_visits` as well");
        }
        if restore.password_hash.as_ref().is_some_and(|hash| !Passwords::is_own_hash(hash)) {
            return refused("restore.password_hash", "use a hash from an export of Stint, or set `password` instead");
        }
        if restore.former_codes.is_some() && alias.is_none() {
            return refused("restore.former_codes", "`former_codes` are only possible with an `alias`; set that too");
        }
        if restore.drawn_code.is_some() && alias.is_none() {
            return refused("restore.drawn_code", "a `drawn_code` is only possible with an `alias`; set that as well");
        }
        Ok(())
    }
}

impl DisabledBody {
    fn new(disabled: &Disabled) -> Self {
        let status = if disabled.is_legal() { UNAVAILABLE_FOR_LEGAL_REASONS } else { GONE };
        Self { status: Some(status), reason: disabled.reason().map(str::to_owned) }
    }

    pub fn validate(self) -> Result<Disabled, Problem> {
        let refused = |field, detail: String| Problem::field(ProblemKind::InvalidField, field, detail);
        let is_legal = match self.status {
            None | Some(GONE) => false,
            Some(UNAVAILABLE_FOR_LEGAL_REASONS) => true,
            Some(_) => return Err(refused("disabled.status", "use 410, or 451 for legal reasons".to_owned())),
        };
        Disabled::new(is_legal, self.reason).map_err(|error| refused("disabled.reason", error.to_string()))
    }
}

fn expired_url(given: Option<String>) -> Result<Option<TargetUrl>, Problem> {
    let parse = |url: String| url.parse().map_err(Problem::from);
    given.map(parse).transpose().map_err(|problem| Problem::field(problem.kind(), "expired_url", problem.detail()))
}

fn other_names(given: Option<Vec<String>>) -> Result<Vec<Alias>, Problem> {
    let given = given.unwrap_or_default();
    // Only an upper bound is checked here. The exact limit on names depends on the link and the sender.
    if given.len() > max_former_codes(true) {
        let detail = format!("a link can have at most {} other or former names", max_former_codes(false));
        return Err(Problem::field(ProblemKind::InvalidAlias, "other_names", detail));
    }
    let parse = |name: &String| {
        name.parse().map(|WantedAlias(name)| name).map_err(|error| {
            let (problem, shown) = (Problem::from(error), name.chars().take(64).collect::<String>());
            Problem::field(problem.kind(), "other_names", format!("`{shown}` can't be used: {}", problem.detail()))
        })
    };
    given.iter().map(parse).collect()
}

/// Serializes a password as `true`. The request's SHA-256 is stored for a day, and would be easy to brute-force.
fn hide<T, S: Serializer>(_: &T, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_bool(true)
}

fn parse_number<T: TryFrom<i64, Error: ToString>>(field: &str, given: Option<i64>) -> Result<Option<T>, Problem> {
    given
        .map(T::try_from)
        .transpose()
        .map_err(|error| Problem::field(ProblemKind::InvalidField, field, error.to_string()))
}

fn visits(number: u64) -> Result<i64, Problem> {
    let fit = (1..=MAX_VISITS).contains(&number).then_some(number);
    fit.and_then(|number| i64::try_from(number).ok()).ok_or_else(|| {
        Problem::field(ProblemKind::InvalidField, "max_visits", format!("use a number from 1 to {MAX_VISITS}"))
    })
}

fn tags(texts: Option<Vec<String>>) -> Result<Tags, Problem> {
    Tags::parse(&texts.unwrap_or_default())
        .map_err(|error| Problem::field(ProblemKind::InvalidField, "tags", error.to_string()))
}

#[cfg(test)]
mod tests;
