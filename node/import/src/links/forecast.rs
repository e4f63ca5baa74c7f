//! Predicts what a server without links would answer to each row. It can't know which targets the operator refuses.

use std::collections::{BTreeSet, HashMap};
use std::hash::{BuildHasher, RandomState};
use std::str::FromStr;

use serde_json::Value;
use stint_model::domain::alias_length::AliasLength;
use stint_model::domain::redirect::RedirectStatus;
use stint_model::domain::social::{ImageUrl, SocialDescription, SocialTitle};
use stint_model::domain::target_url::TargetUrl;
use stint_model::domain::timestamp::UnixMs;

use super::names::check_on;
use super::options::Options;
use super::row::{Change, Outcome, Row};
use crate::field::is_among;
use crate::record::Record;
use crate::refusal::{Refusal, quote};

const TAKEN: &str = "/docs/problems/alias-taken";
/// The fields of a create request. The server refuses others.
const FIELDS: &str = "url alias other_names domain expires_at max_visits title notes tags disabled valid_from password \
                      forward_query forward_path rules alias_length redirect_status social reuse restore mode";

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

    /// The outcome of the next row, or `None` if it is skipped. `unit` is `line`, `row` or `link`, for messages.
    pub fn of(&mut self, row: &Row, unit: &str) -> Option<Outcome> {
        match &row.link {
            Ok(link) => link.as_ref().map(|link| self.outcome(row, link, unit)),
            Err(refusal) => Some(Outcome::Refused(refusal.clone())),
        }
    }

    /// Corrects the predicted outcome `alone`, which ignores other rows, if an earlier row already uses one of this
    /// row's link names. Refused rows don't reserve their names.
    pub fn after_earlier_rows(&mut self, row: &Row, unit: &str, alone: Outcome) -> Outcome {
        match alone.has_link().then(|| self.of(row, unit)).flatten() {
            Some(forecast) => row.foreseen(forecast, alone),
            None => alone,
        }
    }

    /// Keeps a row of an update from overwriting an earlier row: if both have the same name, the first wins.
    pub(super) fn guard_earlier_rows(&mut self, row: &mut Row, unit: &str) {
        let (mut taken, line) = (None, row.line);
        for request in row.link.iter_mut().flatten().chain(&mut row.siblings) {
            let url = request.text("url").and_then(|url| url.parse().ok());
            let (Some(url), Some(alias)) = (url, request.text("alias")) else { continue };
            let is_known = self.names.contains_key(&self.hasher.hash_one((request.text("domain"), alias)));
            let outcome = self.take_names(request, Some(&url), line, unit);
            // A row that redirects to another row's link only adds a name to that link. Only the link's own row updates
            // the other fields, even if it comes later in the input.
            if row.pointer.is_some() || is_known && !row.shares_link {
                request.set_mode("update", vec!["other_names"]);
            }
            if is_known {
                taken = taken.or(outcome.err());
            }
        }
        if let Some(cause) = taken {
            row.link = Err(Refusal { column: row.column_of("alias"), ..Refusal::new(409, "alias-taken", cause) });
        }
    }

    fn outcome(&mut self, row: &Row, link: &Record, unit: &str) -> Outcome {
        let made =
            |status| Outcome::Made { status, code: String::new(), short_url: String::new(), change: Change::default() };
        if let Some(name) = link.names().find(|name| !is_among(name, FIELDS)) {
            return Outcome::Refused(Refusal::invalid(format!("unknown field {}; correct or remove it", quote(name))));
        }
        let url = match self.check(link) {
            Ok(url) => url,
            Err((field, refusal)) => return Outcome::Refused(Refusal { column: row.column_of(field), ..refusal }),
        };
        if !self.options.finds_duplicates {
            return made(201);
        }
        let taken = self.take_names(link, url.as_ref(), row.line, unit);
        let mut outcome = taken.map_or_else(|cause| row.refused(409, TAKEN, Some("alias"), &cause), made);
        if outcome.has_link() {
            for sibling in &row.siblings {
                if let Err(cause) = self.take_names(sibling, url.as_ref(), row.line, unit) {
                    outcome = row.lacking(sibling, 409, TAKEN, &cause);
                }
            }
        }
        outcome
    }

    /// Validates a request as the server would. Returns the target, or `None` for a deleted link.
    fn check(&self, link: &Record) -> Result<Option<TargetUrl>, FieldRefusal> {
        let url = match link.text("url").unwrap_or_default().parse::<TargetUrl>() {
            _ if link.is_deleted() => None,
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
        let Some(expiry) = time(link, "expires_at") else { return Ok(url) };
        if time(link, "valid_from") >= Some(expiry) {
            return Err(("valid_from", Refusal::invalid("the link must start before it expires")));
        }
        if link.get("restore").is_none() && self.options.now >= Some(expiry) {
            return Err(("expires_at", Refusal::invalid(format!("{expiry} is in the past; use a time in the future"))));
        }
        Ok(url)
    }

    /// Claims the request's names. Returns 201 for a new link, 200 for an identical earlier link, or the conflict.
    fn take_names(&mut self, request: &Record, url: Option<&TargetUrl>, line: u64, unit: &str) -> Result<u16, String> {
        let (mut names, domain) = (request.link_names(), request.text("domain"));
        let Some(alias) = names.next() else { return Ok(201) };
        let wanted = self.describe(request, url, line);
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
        let mut status = Ok(if found.line == line { 201 } else { 200 });
        for name in names {
            let owner = *self.names.entry(self.hasher.hash_one((domain, name))).or_insert(found);
            if owner.line != found.line && status.is_ok() {
                status = Err(taken(name, owner, ""));
            }
        }
        status
    }

    fn describe(&self, request: &Record, url: Option<&TargetUrl>, line: u64) -> Link {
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
            target: url.map(|url| self.hasher.hash_one(url)),
            settings: self.hasher.hash_one((values, times, request.restored("password_hash"))),
            labels: [title, notes, tags.map(|tags| self.hasher.hash_one(tags))],
        }
    }
}
