//! Converts between what a link stores, which is an expiry and rules, and what its form shows: "Works until",
//! "Afterwards, send visitors to", and rows.
//!
//! | the link has | "Works until" | "Afterwards" | rows |
//! |---|---|---|---|
//! | no expiry, and a first rule whose only condition is a start | that start | that rule's target | the other rules |
//! | anything else | the expiry, if any | empty | all rules |
//!
//! [`join`] undoes [`split`] exactly. A save must always join all fields, and compare the result with the stored link,
//! because one field decides where another is stored. If somebody only empties the address, the unedited date becomes an
//! expiry. Saving only the edited field would remove the rule without adding the expiry, and so reopen an ended offer.

use stint_api::http::error::Problem;
use stint_api::http::html::zone::Zone;
use stint_model::domain::link::LinkContent;
use stint_model::domain::timestamp::UnixMs;

use super::rules::Row;
use super::times::Moment;
use super::wrong;

/// A link's expiry, and all its rules.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Stored {
    pub(super) expires_at: Option<UnixMs>,
    pub(super) rules: Vec<Row>,
}

/// The values of the fields "Works until", "End time" and "Afterwards, send visitors to".
#[derive(Debug)]
pub(super) struct Ending {
    pub(super) day: String,
    pub(super) time: String,
    /// The stored time that `day` and `time` showed when the form was opened.
    pub(super) exact: Option<UnixMs>,
    pub(super) address: String,
}

/// The fields and the rows for a link.
pub(super) fn split(mut stored: Stored, zone: &Zone) -> (Ending, Vec<Row>) {
    let end = stored.end();
    let address = if stored.has_address() { stored.rules.remove(0).url } else { String::new() };
    (Ending::new(end, address, zone), stored.rules)
}

/// What a link stores for these fields and rows.
pub(super) fn join(ending: &Ending, mut rows: Vec<Row>, zone: &Zone) -> Result<Stored, Problem> {
    let end = ending.moment(zone)?;
    if ending.address.is_empty() {
        return Ok(Stored { expires_at: end, rules: rows });
    }
    let end = end.ok_or_else(|| wrong("expires_at", "choose a day, or empty “Afterwards, send visitors to”"))?;
    // The first rule that matches wins, so in any later place, rows for phones would keep their visitors.
    rows.insert(0, Row { url: ending.address.clone(), from: end.to_string(), ..Row::default() });
    Ok(Stored { expires_at: None, rules: rows })
}

impl Stored {
    pub(super) fn of(content: &LinkContent) -> Self {
        Self { expires_at: content.expires_at, rules: content.options.rules.iter().map(Row::of).collect() }
    }

    /// Whether the form shows the first rule as the address for afterwards.
    pub(super) fn has_address(&self) -> bool {
        self.expires_at.is_none() && self.rules.first().is_some_and(Row::has_only_start)
    }

    /// The time in "Works until".
    pub(super) fn end(&self) -> Option<UnixMs> {
        if self.has_address() { self.rules[0].from.parse().ok() } else { self.expires_at }
    }
}

impl Ending {
    pub(super) fn new(end: Option<UnixMs>, address: String, zone: &Zone) -> Self {
        let (day, time) = kind_of_end(&address).fields(end, zone);
        Self { day, time, exact: end, address }
    }

    /// When the link expires, or visitors begin to get the address.
    pub(super) fn moment(&self, zone: &Zone) -> Result<Option<UnixMs>, Problem> {
        kind_of_end(&self.address).read(&self.day, &self.time, self.exact, zone)
    }
}

const fn kind_of_end(address: &str) -> Moment {
    if address.is_empty() { Moment::End } else { Moment::Afterwards }
}
