//! Predicts the outcome of each row: from the row itself, the rows before it, and the server's answers to a dry run.

use std::str::FromStr;

use serde_json::Value;
use stint_model::links::alias::length::AliasLength;
use stint_model::links::link::field::LinkField;
use stint_model::links::redirect::RedirectStatus;
use stint_model::links::redirect::social::{ImageUrl, SocialDescription, SocialTitle};
use stint_model::links::target_url::TargetUrl;
use stint_model::values::rejection::Rejection;

use super::answer::{Answer, Change};
use super::claims::Claims;
use super::effect::Effect;
use super::names::check_on;
use super::options::Options;
use super::outcome::Outcome;
use super::row::Row;
use crate::record::Record;
use crate::refusal::{Refusal, quote};

/// What a create request can have besides the fields of a link. The server refuses anything else.
const OF_REQUESTS: [&str; 6] = ["alias", "domain", "alias_length", "reuse", "restore", "mode"];

/// Predicts the outcome of each row of one input, given the rows before it.
pub struct Forecast {
    options: Options,
    /// The links that earlier rows update and, if duplicates are checked, the names that they take.
    claims: Claims,
}

fn taken(detail: String) -> Rejection {
    let kind = "/docs/problems/alias-taken".to_owned();
    Rejection { status: 409, kind, field: Some("alias".into()), detail, ..Rejection::default() }
}

/// The refusal of a row that disagrees with an earlier one. An update wouldn't help, so it has no such hint.
fn conflict(row: &Row, cause: String) -> Refusal {
    let refusal = row.refusal(&taken(cause), false);
    Refusal { cause: refusal.cause.text.into(), ..refusal }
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
        Self { options: options.clone(), claims: Claims::default() }
    }

    /// Refuses a row that no server would take, whatever the other rows are.
    pub fn check(&self, row: &mut Row) {
        let Ok(Some(link)) = &row.link else { return };
        let is_field = |name: &str| LinkField::named(name).is_some_and(|field| field.parent().is_none());
        let unknown = link.names().find(|name| !is_field(name) && !OF_REQUESTS.contains(name));
        if let Some(name) = unknown {
            row.refuse(Refusal::invalid(format!("unknown field {}; correct or remove it", quote(name))));
        } else if let Err((field, refusal)) = self.validate(link) {
            row.refuse(Refusal { column: row.column_of(field), ..refusal });
        }
    }

    /// The outcome of the next [checked](Self::check) row, or `None` if it is skipped. `answers` are those of the
    /// server to a dry run of all [`Row::requests`]; without them, each link counts as new. The server sees each row
    /// alone, so this adds the conflicts with earlier rows. `unit` is `line`, `row` or `link`, for messages.
    pub fn of(&mut self, row: &Row, unit: &str, answers: &mut impl Iterator<Item = Answer>) -> Option<Outcome> {
        let link = match &row.link {
            Ok(link) => link.as_ref()?,
            Err(refusal) => return Some(refusal.clone().into()),
        };
        let next = |_| answers.next().unwrap_or_else(|| Answer { status: 201, ..Answer::default() });
        let mut answers: Vec<Answer> = row.requests().map(next).collect();
        if row.is_update
            && self.options.finds_duplicates
            && self.options.domains.ignore_case
            && let Err(cause) = self.claims.take_spellings(row, &answers, unit)
        {
            return Some(Refusal::new(409, "alias-taken", cause).into());
        }
        let is_repeat = match self.claims.take_links(row, &answers, unit) {
            Ok(is_needed) => !is_needed,
            Err(cause) => return Some(conflict(row, cause).into()),
        };
        answers.iter_mut().filter(|_| is_repeat).for_each(|answer| answer.change = Change::default());
        let (is_new, names) = answers.first().map(|answer| (answer.code.is_empty(), answer.names(link)))?;
        let mut answers = answers.into_iter();
        let mut outcome = Outcome { is_repeat, ..row.outcome(answers.next()?) };
        if outcome.has_link() && self.options.finds_duplicates {
            match self.claims.take_names(link, names, row.line, unit) {
                Ok(true) => {}
                Ok(false) => {
                    outcome.result.iter_mut().for_each(|made| made.is_new = false);
                    outcome.effects.iter_mut().for_each(Effect::follow_earlier_row);
                }
                // An update creates no link that would lack one of its names.
                Err(cause) if is_new && row.is_update && row.pointer.is_none() && !row.shares_link => {
                    outcome = Refusal::new(409, "alias-taken", cause).into();
                }
                Err(cause) => {
                    outcome.result = Err(conflict(row, cause));
                    outcome.effects.iter_mut().for_each(Effect::lose_names);
                }
            }
        }
        for (sibling, mut answer) in row.siblings.iter().zip(answers) {
            if outcome.has_link() {
                if answer.problem.is_none() && self.options.finds_duplicates {
                    answer.problem =
                        self.claims.take_names(sibling, answer.names(sibling), row.line, unit).err().map(taken);
                }
                row.add_sibling(&mut outcome, sibling, &answer);
            }
        }
        Some(outcome)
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
        let Some(expiry) = link.time("expires_at") else { return Ok(()) };
        if link.time("valid_from") >= Some(expiry) {
            return Err(("valid_from", Refusal::invalid("the link must start before it expires")));
        }
        if link.get("restore").or(link.get("expired_url")).is_none() && self.options.now >= Some(expiry) {
            return Err(("expires_at", Refusal::invalid(format!("{expiry} is in the past; use a time in the future"))));
        }
        Ok(())
    }
}
