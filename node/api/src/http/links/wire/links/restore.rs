//! The part of a request that restores a link from an export.

use serde::{Deserialize, Serialize};
use stint_model::links::alias::WantedAlias;
use stint_model::links::link::MAX_RESTORED_CLICKS;
use stint_service::access::author::Author;
use stint_service::links::create::Restored;
use utoipa::ToSchema;

use super::MAX_VISITS;
use crate::http::error::{Problem, ProblemKind};
use crate::http::extract::{parse_field, parse_optional};

/// The history of a link from an export.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct RestoreRequest {
    /// When it was created, RFC 3339. Ignored unless the key has the scope `links:write`.
    #[schema(format = DateTime)]
    created_at: Option<String>,
    /// How often it was followed. Requires `max_visits`.
    pub(super) visits: Option<u64>,
    /// True for a deleted link. Its `alias` stays reserved, and its `url` must be empty.
    pub(super) deleted: Option<bool>,
    /// The generated code that it had in addition to its alias.
    pub(super) drawn_code: Option<String>,
    /// Its other names: at most 10, or 100 with the scope `admin`. This needs the scope `links:write`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) former_codes: Option<Vec<String>>,
    /// The hash of its password, from a list with `password_hashes=true`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) password_hash: Option<String>,
    /// The link's initial click total. These clicks belong to no day. This needs the scope `links:write`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(maximum = 1_000_000_000_000_u64)]
    clicks: Option<u64>,
    /// The name of the team that gets the link. If there is no such team, it is created. This needs the scope `admin`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]+$", max_length = 300)]
    team: Option<String>,
}

impl RestoreRequest {
    pub(super) fn visits(&self) -> i64 {
        i64::try_from(self.visits.unwrap_or(0).min(MAX_VISITS)).unwrap_or(i64::MAX)
    }

    pub(super) fn validate(self, author: Author) -> Result<Restored, Problem> {
        let given = [("restore.former_codes", self.former_codes.is_some()), ("restore.clicks", self.clicks.is_some())];
        if let Some((field, _)) = given.into_iter().find(|(_, is_given)| *is_given && !author.may_restore()) {
            let detail = "only an API key with the scope `links:write` can restore the names and clicks of a link";
            return Err(Problem::field(ProblemKind::Forbidden, field, detail));
        }
        if self.team.is_some() && !author.is_admin() {
            let detail = "only an API key with the scope `admin` can choose the team of a link";
            return Err(Problem::field(ProblemKind::Forbidden, "restore.team", detail));
        }
        let clicks = self.clicks.unwrap_or(0);
        if clicks > MAX_RESTORED_CLICKS {
            let detail = format!("use a number from 0 to {MAX_RESTORED_CLICKS}");
            return Err(Problem::field(ProblemKind::InvalidField, "restore.clicks", detail));
        }
        let parse_names = |names: Vec<String>| -> Result<Vec<_>, Problem> {
            names.iter().map(|name| parse_field("restore.former_codes", name).map(|WantedAlias(name)| name)).collect()
        };
        Ok(Restored {
            created_at: parse_optional("restore.created_at", self.created_at)?.filter(|_| author.may_restore()),
            drawn_code: parse_optional("restore.drawn_code", self.drawn_code)?,
            former_codes: self.former_codes.map(parse_names).transpose()?,
            clicks,
            team: parse_optional("restore.team", self.team)?,
            by_admin: author.is_admin(),
        })
    }
}
