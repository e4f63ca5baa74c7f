//! Predicts the outcome of each row: from the row itself, the rows before it, and the server's answers to a dry run.

use std::collections::{BTreeSet, HashMap};
use std::hash::{BuildHasher, RandomState};
use std::str::FromStr;

use serde_json::Value;
use stint_model::domain::alias_length::AliasLength;
use stint_model::domain::redirect::RedirectStatus;
use stint_model::domain::social::{ImageUrl, SocialDescription, SocialTitle};
use stint_model::domain::target_url::TargetUrl;
use stint_model::domain::timestamp::UnixMs;

use super::effect::Effect;
use super::names::check_on;
use super::options::Options;
use super::outcome::{Answer, Outcome, Rejection};
use super::row::Row;
use crate::record::Record;
use crate::refusal::{Refusal, quote};

/// The fields of a create request. The server refuses others.
const FIELDS: [&str; 21] = [
    "url",
    "alias",
    "other_names",
    "domain",
    "expires_at",
    "max_visits",
    "title",
    "notes",
    "tags",
    "disabled",
    "valid_from",
    "password",
    "forward_query",
    "forward_path",
    "rules",
    "alias_length",
    "redirect_status",
    "social",
    "reuse",
    "restore",
    "mode",
];

/// Predicts the outcome of each row of one input, given the rows before it.
pub struct Forecast {
    options: Options,
    /// The links so far, keyed by the hash of domain and name. Empty unless duplicates are checked.
    names: HashMap<u64, Link>,
    hasher: RandomState,
}

/// Hashes of the fields that the server compares to decide whether a request matches an existing link.
#[derive(Clone, Copy)]
struct Link {
    /// The number of the row that creates the link.
    line: u64,
    /// `None` for a deleted link.
    target: Option<u64>,
    settings: u64,
    /// The title, notes and tags. A label that a request omits matches any value.
    labels: [Option<u64>; 3],
}

fn target(link: &Record) -> Option<TargetUrl> {
    link.text("url")?.parse().ok()
}

fn taken(detail: String) -> Rejection {
    let kind = "/docs/problems/alias-taken".to_owned();
    Rejection { status: 409, kind, field: Some("alias".into()), detail, ..Rejection::default() }
}

fn time(link: &Record, field: &str) -> Option<UnixMs> {
    link.text(field)?.parse().ok()
}

/// The field for which the server refuses a link, and the reason.
type FieldRefusal = (&'static str, Refusal);

fn check_number<T: TryFrom<i64, Error: ToString>>(link: &Record, field: &'static str) -> Result<(), FieldRefusal> {
    let parsed = link.get(field).and_then(Value::as_i64).map(T::try_from).transpose();
    parsed.map(drop).map_err(|error| (field, Refusal::invalid(error.to_string())))
}

fn check_social<T: FromStr<Err: ToString>>(link: &Record, field: &'static str) -> Result<(), FieldRefusal> {
    let text = link.get("social").and_then(|social| social[field.trim_start_matches("social.")].as_str());
    text.map(T::from_str).transpose().map(drop).map_err(|error| (field, Refusal::invalid(error.to_string())))
}

impl Forecast {
    pub fn new(options: &Options) -> Self {
        Self { options: options.clone(), names: HashMap::new(), hasher: RandomState::new() }
    }

    /// Refuses a row that no server would take, whatever the other rows are.
    pub fn check(&self, row: &mut Row) {
        let Ok(Some(link)) = &row.link else { return };
        let unknown = link.names().find(|name| !FIELDS.contains(name));
        if let Some(name) = unknown {
            row.refuse(Refusal::invalid(format!("unknown field {}; correct or remove it", quote(name))));
        } else if let Err((field, refusal)) = self.validate(link) {
            row.refuse(Refusal { column: row.column_of(field), ..refusal });
        }
    }

    /// The outcome of the next [checked](Self::check) row, or `None` if it is skipped. `answers` are those of the
    /// server to a dry run of all [`Row::requests`]; without them, each link counts as new. The server sees each row
    /// alone, so this adds the names that earlier rows take. `unit` is `line`, `row` or `link`, for messages.
    pub fn of(&mut self, row: &Row, unit: &str, answers: &mut impl Iterator<Item = Answer>) -> Option<Outcome> {
        let link = match &row.link {
            Ok(link) => link.as_ref()?,
            Err(refusal) => return Some(refusal.clone().into()),
        };
        let mut next = || answers.next().unwrap_or_else(|| Answer { status: 201, ..Answer::default() });
        let mut outcome = row.outcome(next());
        if outcome.has_link() && self.options.finds_duplicates {
            match self.take_names(link, row.line, unit) {
                Ok(true) => {}
                Ok(false) => {
                    outcome.result.iter_mut().for_each(|made| made.is_new = false);
                    outcome.effects.iter_mut().for_each(Effect::follow_earlier_row);
                }
                Err(cause) => outcome.result = Err(row.refusal(&taken(cause), false)),
            }
        }
        for sibling in &row.siblings {
            let mut answer = next();
            if outcome.has_link() {
                if answer.problem.is_none() && self.options.finds_duplicates {
                    answer.problem = self.take_names(sibling, row.line, unit).err().map(taken);
                }
                row.add_sibling(&mut outcome, sibling, &answer);
            }
        }
        Some(outcome)
    }

    /// Keeps a row of an update from overwriting an earlier row: if both have the same name, the first wins.
    pub(super) fn guard_earlier_rows(&mut self, row: &mut Row, unit: &str) {
        let (mut first_name_taken, mut further_name_taken) = (None, None);
        for request in row.link.iter_mut().flatten().chain(&mut row.siblings) {
            let has_target = request.keeps_target() || target(request).is_some();
            let Some(alias) = request.text("alias").filter(|_| has_target) else { continue };
            let is_known = self.names.contains_key(&self.hasher.hash_one((request.text("domain"), alias)));
            let conflict = self.take_names(request, row.line, unit).err();
            // A row that redirects to another row's link only adds a name to that link. Only the link's own row updates
            // the other fields, even if it comes later in the input.
            if row.pointer.is_some() || is_known && !row.shares_link {
                request.set_mode("update", vec!["other_names"]);
            }
            if is_known {
                first_name_taken = first_name_taken.or(conflict);
            } else if row.pointer.is_none() {
                further_name_taken = further_name_taken.or(conflict);
            }
        }
        if let Some(cause) = first_name_taken {
            row.link = Err(Refusal { column: row.column_of("alias"), ..Refusal::new(409, "alias-taken", cause) });
        } else if let Some(cause) = further_name_taken {
            // The server refuses such a new link once the earlier row's link exists. So must a dry run.
            row.forbid_new_link(cause);
        }
    }

    /// Validates a request as the server would.
    fn validate(&self, link: &Record) -> Result<(), FieldRefusal> {
        let url = match link.text("url").unwrap_or_default().parse::<TargetUrl>() {
            _ if link.is_deleted() || link.keeps_target() => None,
            url => Some(url.map_err(|error| ("url", Refusal::new(422, "invalid-url", error.to_string())))?),
        };
        // The server takes `60.0` as a whole number too.
        let is_limit = |limit: &Value| limit.as_f64().is_some_and(|limit| limit >= 1.0 && limit.fract() == 0.0);
        if link.get("max_visits").is_some_and(|limit| !limit.is_null() && !is_limit(limit)) {
            return Err(("max_visits", Refusal::invalid("use a whole number from 1, or none for no limit")));
        }
        check_number::<AliasLength>(link, "alias_length")?;
        check_number::<RedirectStatus>(link, "redirect_status")?;
        check_social::<SocialTitle>(link, "social.title")?;
        check_social::<SocialDescription>(link, "social.description")?;
        check_social::<ImageUrl>(link, "social.image")?;
        if let Some(alias) = link.text("alias") {
            check_on(link.text("domain"), alias).map_err(|refusal| ("alias", refusal))?;
        }
        if url.as_ref().is_some_and(|url| self.options.domains.name_in(url).is_some()) {
            let cause = "the target is on this service itself, and no row gives it a link; use the final target";
            return Err(("url", Refusal::new(422, "link-loop", cause)));
        }
        let Some(expiry) = time(link, "expires_at") else { return Ok(()) };
        if time(link, "valid_from") >= Some(expiry) {
            return Err(("valid_from", Refusal::invalid("the link must start before it expires")));
        }
        if link.get("restore").is_none() && self.options.now >= Some(expiry) {
            return Err(("expires_at", Refusal::invalid(format!("{expiry} is in the past; use a time in the future"))));
        }
        Ok(())
    }

    /// Claims the request's names. Returns false if an earlier row has the same link. The error is a conflict.
    fn take_names(&mut self, request: &Record, line: u64, unit: &str) -> Result<bool, String> {
        let (mut names, domain) = (request.link_names(), request.text("domain"));
        let Some(alias) = names.next() else { return Ok(true) };
        let wanted = self.describe(request, line);
        let found = *self.names.entry(self.hasher.hash_one((domain, alias))).or_insert(wanted);
        let taken =
            |name: &str, by: Link, how: &str| format!("{unit} {} has the name {} too{how}", by.line, quote(name));
        if found.line != line {
            let has_labels = wanted.labels.iter().zip(found.labels).all(|(own, its)| own.is_none() || *own == its);
            match found.target {
                None => return Err(taken(alias, found, ", for a deleted link")),
                target if target != wanted.target => return Err(taken(alias, found, ", with another target")),
                _ if found.settings != wanted.settings || !has_labels => {
                    return Err(taken(alias, found, ", with other settings"));
                }
                _ => {}
            }
        }
        // If one name is taken, the link still gets the others.
        let mut status = Ok(found.line == line);
        for name in names {
            let owner = *self.names.entry(self.hasher.hash_one((domain, name))).or_insert(found);
            if owner.line != found.line && status.is_ok() {
                status = Err(taken(name, owner, ""));
            }
        }
        status
    }

    fn describe(&self, request: &Record, line: u64) -> Link {
        let given = |field: &str| request.get(field).filter(|value| !matches!(value, Value::Null | Value::Bool(false)));
        let values = [
            "max_visits",
            "password",
            "disabled",
            "forward_query",
            "forward_path",
            "rules",
            "redirect_status",
            "social",
        ]
        .map(given);
        let times = ["valid_from", "expires_at"].map(|field| time(request, field));
        let tags = request.get("tags").and_then(Value::as_array).into_iter().flatten().filter_map(Value::as_str);
        let tags = Some(tags.collect::<BTreeSet<_>>()).filter(|tags| !tags.is_empty());
        let [title, notes] = ["title", "notes"].map(|field| request.text(field).map(|text| self.hasher.hash_one(text)));
        Link {
            line,
            target: (!request.is_deleted()).then(|| self.hasher.hash_one(target(request))),
            settings: self.hasher.hash_one((values, times, request.restored("password_hash"))),
            labels: [title, notes, tags.map(|tags| self.hasher.hash_one(tags))],
        }
    }
}
