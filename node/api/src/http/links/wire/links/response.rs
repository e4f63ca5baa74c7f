//! A link as JSON.

use serde::Serialize;
use stint_model::links::link::{Link, LinkContent};
use stint_model::links::redirect::{RedirectOptions, RedirectStatus};
use utoipa::ToSchema;

use super::{DisabledBody, SocialBody};
use crate::http::links::wire::rules::RuleBody;
use crate::http::state::Api;

/// A link.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct LinkResponse {
    /// The link's alias, or its code if it has none.
    #[schema(example = "4nBv2Kq")]
    pub(crate) code: String,
    /// The short URL.
    #[schema(example = "http://127.0.0.1:8080/4nBv2Kq")]
    pub(crate) short_url: String,
    /// The host of its short domain. Left out on the first one.
    #[serde(skip_serializing_if = "Option::is_none")]
    domain: Option<String>,
    /// The target, exactly as it was given.
    url: String,
    /// When it was created, RFC 3339.
    #[schema(format = DateTime)]
    created_at: String,
    /// When it expires, RFC 3339.
    #[schema(format = DateTime)]
    expires_at: Option<String>,
    /// How often it can be followed.
    max_visits: Option<i64>,
    /// How often it was followed, for links with a limit.
    pub(crate) visits: Option<i64>,
    /// How often it was followed. Only in lists with `details=true`, and in those that are sorted by clicks.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) clicks: Option<i64>,
    /// Its title.
    title: Option<String>,
    /// What its team has written down about it. Left out if there is nothing.
    #[serde(skip_serializing_if = "Option::is_none")]
    notes: Option<String>,
    /// Its tags, sorted.
    tags: Vec<String>,
    /// Why it is disabled. Left out if it isn't.
    #[serde(skip_serializing_if = "Option::is_none")]
    disabled: Option<DisabledBody>,
    /// When it begins to work, RFC 3339. This and the next fields are left out unless they are set.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime)]
    valid_from: Option<String>,
    /// Where visitors go once it has expired or is used up.
    #[serde(skip_serializing_if = "Option::is_none")]
    expired_url: Option<String>,
    /// True if visitors need a password.
    #[serde(skip_serializing_if = "Option::is_none")]
    has_password: Option<bool>,
    /// The hash of the password. Only in lists with `password_hashes=true`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) password_hash: Option<String>,
    /// True if the query of a visitor's request is added to the target.
    #[serde(skip_serializing_if = "Option::is_none")]
    forward_query: Option<bool>,
    /// True if a path after the link's name is added to the target.
    #[serde(skip_serializing_if = "Option::is_none")]
    forward_path: Option<bool>,
    /// Other targets for some visitors.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    rules: Vec<RuleBody>,
    /// The status of its redirect, if the link has its own.
    #[serde(skip_serializing_if = "Option::is_none")]
    redirect_status: Option<u16>,
    /// Its preview in chats and social networks.
    #[serde(skip_serializing_if = "Option::is_none")]
    social: Option<SocialBody>,
    /// The other names that lead to it: those from `other_names`, and those from before it was renamed.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    former_codes: Vec<String>,
    /// The number of its owner. Links that were created without an API key have 0.
    owner_id: i64,
    /// The name of its owner. Only in lists with `details=true`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) team: Option<String>,
    /// Starts at 1 and rises by one with each change.
    version: i64,
    /// The code that was generated for it, if its `code` is an alias: both work. On a further domain, it is always
    /// there, and finds the link in this API without `?domain=`.
    #[serde(skip_serializing_if = "Option::is_none")]
    drawn_code: Option<String>,
    /// True for a deleted link, whose URL, title, notes and tags are erased. Otherwise left out.
    #[serde(skip_serializing_if = "Option::is_none")]
    deleted: Option<bool>,
    /// Only after a change of `expires_at`: says that a rule keeps everybody from the target anyway.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) warning: Option<String>,
}

impl LinkResponse {
    /// The link as clients see it. Of a deleted link, only its code is left.
    pub(crate) fn new(api: &Api, link: &Link) -> Self {
        let LinkContent { url, expires_at, limit, title, notes, tags, disabled, options } = link.content_or_blank();
        let RedirectOptions {
            valid_from,
            password_hash,
            forward_query,
            forward_path,
            rules,
            redirect_status,
            social,
            expired_url,
        } = &**options;
        let code = api.code(link);
        Self {
            short_url: api.short_url(link.domain(), &code),
            domain: api.host_of(link),
            code,
            url: url.as_str().to_owned(),
            created_at: link.created_at.to_string(),
            expires_at: expires_at.map(|moment| moment.to_string()),
            max_visits: limit.map(|limit| limit.max),
            visits: limit.map(|limit| limit.visits),
            clicks: None,
            title: title.as_ref().map(ToString::to_string),
            notes: notes.as_ref().map(ToString::to_string),
            tags: tags.iter().map(str::to_owned).collect(),
            disabled: disabled.as_ref().map(DisabledBody::new),
            valid_from: valid_from.map(|moment| moment.to_string()),
            expired_url: expired_url.as_ref().map(ToString::to_string),
            has_password: password_hash.as_ref().map(|_| true),
            password_hash: None,
            forward_query: forward_query.then_some(true),
            forward_path: forward_path.then_some(true),
            rules: rules.iter().map(RuleBody::new).collect(),
            redirect_status: redirect_status.map(RedirectStatus::get),
            social: SocialBody::new(social),
            former_codes: link.naming.former_codes.iter().map(ToString::to_string).collect(),
            owner_id: link.owner.0,
            team: None,
            version: link.version,
            drawn_code: (link.alias.is_some() || link.domain().is_some()).then(|| api.code_of(link.key, None)),
            deleted: link.content.is_none().then_some(true),
            warning: None,
        }
    }
}
