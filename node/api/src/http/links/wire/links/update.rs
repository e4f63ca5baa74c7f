//! A request to change a link as JSON, and its conversion to validated values.

use serde::Deserialize;
use stint_model::links::alias::WantedAlias;
use stint_model::links::ports::link_store::{Expected, LinkChange};
use stint_model::links::redirect::social::SocialChange;
use stint_model::links::target_url::TargetUrl;
use stint_service::links::manage::ChangeRequest;
use utoipa::ToSchema;

use super::{DisabledBody, SocialBody, expired_url, other_names, parse_number, tags, visits};
use crate::http::error::{Problem, ProblemKind};
use crate::http::extract::{double_option, parse_optional};
use crate::http::links::wire::rules;
use crate::http::links::wire::rules::RuleBody;

/// A change to a link. Fields left out stay as they are.
#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(examples(json!({ "title": "Summer sale" })))]
pub struct UpdateLinkRequest {
    /// The new target.
    #[serde(default, deserialize_with = "double_option")]
    #[schema(value_type = Option<String>, nullable = false)]
    pub url: Option<Option<String>>,
    /// The new expiry, RFC 3339 with a time zone. Null removes it.
    #[serde(default, deserialize_with = "double_option")]
    #[schema(format = DateTime)]
    pub expires_at: Option<Option<String>>,
    /// Where visitors go once the link has expired or is used up. Null removes it.
    #[serde(default, deserialize_with = "double_option")]
    pub expired_url: Option<Option<String>>,
    /// The new visit limit. Earlier visits still count. Null removes the limit, and the number of visits.
    #[serde(default, deserialize_with = "double_option")]
    #[schema(maximum = 9_007_199_254_740_991_u64, minimum = 1)]
    pub max_visits: Option<Option<u64>>,
    /// The new title. Null removes it.
    #[serde(default, deserialize_with = "double_option")]
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]+$", max_length = 300)]
    pub title: Option<Option<String>>,
    /// The new notes, at most 2,000 bytes. Null removes them.
    #[serde(default, deserialize_with = "double_option")]
    #[schema(pattern = r"^[^\x00-\x08\x0b\x0c\x0e-\x1f\x7f-\x9f]+$", max_length = 2000)]
    pub notes: Option<Option<String>>,
    /// The new tags, which replace all old ones. Null removes them.
    #[serde(default, deserialize_with = "double_option")]
    #[schema(pattern = r"^[^,\x00-\x1f\x7f-\x9f]+$", max_length = 64)]
    pub tags: Option<Option<Vec<String>>>,
    /// Disables the link, so that visitors get a page with the reason instead of the redirect. Null enables it.
    #[serde(default, deserialize_with = "double_option")]
    #[schema(value_type = Option<DisabledBody>)]
    pub disabled: Option<Option<DisabledBody>>,
    /// The new name. The former ones keep leading to the link.
    #[schema(min_length = 1, max_length = 64)]
    pub alias: Option<String>,
    /// More names that lead to the link. They are added to those that it has, because a name never stops working.
    pub other_names: Option<Vec<String>>,
    /// When the link begins to work, RFC 3339 with a time zone. Null removes it.
    #[serde(default, deserialize_with = "double_option")]
    #[schema(format = DateTime)]
    pub valid_from: Option<Option<String>>,
    /// The new password. Null removes it.
    #[serde(default, deserialize_with = "double_option")]
    #[schema(min_length = 1, max_length = 300, format = Password)]
    pub password: Option<Option<String>>,
    /// Whether the query of a visitor's request is added to the target.
    #[serde(default, deserialize_with = "double_option")]
    pub forward_query: Option<Option<bool>>,
    /// Whether a path after the link's name is added to the target.
    #[serde(default, deserialize_with = "double_option")]
    pub forward_path: Option<Option<bool>>,
    /// The new rules, which replace all old ones. Null removes them.
    #[serde(default, deserialize_with = "double_option")]
    #[schema(value_type = Option<Vec<RuleBody>>, max_items = 20)]
    pub rules: Option<Option<Vec<RuleBody>>>,
    /// 301, 302, 307 or 308. Null returns to the setting `http.redirect_status`.
    #[serde(default, deserialize_with = "double_option")]
    #[schema(minimum = 301, maximum = 308, example = 302)]
    pub redirect_status: Option<Option<i64>>,
    /// Changes the preview in chats and social networks. Null removes the whole preview.
    #[serde(default, deserialize_with = "double_option")]
    #[schema(value_type = Option<SocialBody>)]
    pub social: Option<Option<SocialBody>>,
}

impl UpdateLinkRequest {
    pub fn validate(self) -> Result<ChangeRequest, Problem> {
        let change = LinkChange {
            url: self.url.map(target).transpose()?,
            expires_at: self.expires_at.map(|given| parse_optional("expires_at", given)).transpose()?,
            expired_url: self.expired_url.map(expired_url).transpose()?,
            max_visits: self.max_visits.map(|given| given.map(visits).transpose()).transpose()?,
            title: self.title.map(|given| parse_optional("title", given)).transpose()?,
            notes: self.notes.map(|given| parse_optional("notes", given)).transpose()?,
            tags: self.tags.map(tags).transpose()?,
            disabled: self.disabled.map(|given| given.map(DisabledBody::validate).transpose()).transpose()?,
            valid_from: self.valid_from.map(|given| parse_optional("valid_from", given)).transpose()?,
            password_hash: self.password.as_ref().map(|_| None),
            forward_query: self.forward_query.map(Option::unwrap_or_default),
            forward_path: self.forward_path.map(Option::unwrap_or_default),
            rules: self.rules.map(rules::validate).transpose()?,
            redirect_status: self.redirect_status.map(|given| parse_number("redirect_status", given)).transpose()?,
            social: match self.social {
                Some(Some(social)) => social.validate()?,
                Some(None) => SocialChange::REMOVE_ALL,
                None => SocialChange::default(),
            },
            by_admin: false,
        };
        let alias = self.alias.map(|alias| alias.parse().map(|WantedAlias(alias)| alias)).transpose()?;
        let password = parse_optional("password", self.password.flatten())?;
        Ok(ChangeRequest {
            change,
            alias,
            other_names: other_names(self.other_names)?,
            password,
            expected: Expected::Any,
        })
    }
}

fn target(given: Option<String>) -> Result<TargetUrl, Problem> {
    let missing =
        || Problem::field(ProblemKind::InvalidField, "url", "a link needs a URL; send a new one, or leave `url` out");
    Ok(given.ok_or_else(missing)?.parse()?)
}
