//! The times of the form's rules, such as "after this date, send visitors here", and what would hide such a rule.

use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use stint_api::http::error::Problem;
use stint_api::http::html::zone::Zone;
use stint_model::domain::timestamp::UnixMs;

use super::rules::Row;
use super::times::Moment;
use super::{LinkForm, wrong};
use crate::links::split_tags;

/// Why visitors who fit a row don't get its target.
enum Hidden {
    /// The link has expired by the time that the row begins.
    Expiry,
    /// The earlier row with this number takes all of them.
    ByRow(usize),
    PartlyByRow(usize),
}

impl Hidden {
    fn advice(&self) -> String {
        match self {
            Self::Expiry => "the link expires before this row begins; empty “Works until” and “End time”".to_owned(),
            Self::ByRow(number) => {
                format!("row {number} comes first and takes all these visitors; let it end before this row begins")
            }
            Self::PartlyByRow(number) => {
                format!("row {number} comes first, so visitors who fit both rows get its target")
            }
        }
    }
}

impl Row {
    /// The value of the field "From".
    pub(crate) fn local_from(&self, zone: &Zone) -> String {
        local(&self.from, zone)
    }

    pub(crate) fn local_until(&self, zone: &Zone) -> String {
        local(&self.until, zone)
    }

    pub(super) const fn has_times(&self) -> bool {
        !self.from.is_empty() || !self.until.is_empty()
    }

    fn start(&self) -> UnixMs {
        self.from.parse().unwrap_or_else(|_| UnixMs::from_clock(0))
    }

    fn end(&self) -> UnixMs {
        self.until.parse().unwrap_or(UnixMs::MAX)
    }

    fn has_conditions_of(&self, other: &Self) -> bool {
        self.covers(other) && other.covers(self)
    }

    fn overlaps(&self, later: &Self) -> bool {
        self.start() < later.end() && later.start() < self.end()
    }

    /// Whether every visitor who fits `later` surely fits this row too.
    fn covers(&self, later: &Self) -> bool {
        let includes = |own: &str, other: &str| {
            own.is_empty() || !other.is_empty() && split_tags(other).iter().all(|it| split_tags(own).contains(it))
        };
        self.start() <= later.start()
            && later.end() <= self.end()
            && includes(&self.devices, &later.devices)
            && includes(&self.languages, &later.languages)
            && includes(&self.countries, &later.countries)
    }
}

impl LinkForm {
    /// A rule's time. `exact` stays unless its field was edited, because the field has no seconds, and can't tell the
    /// two hours apart that have the same name when summer time ends.
    pub(super) fn edited_time(&self, exact: String, typed: Option<&String>) -> String {
        let Some(typed) = typed.map(|typed| typed.trim()) else { return exact };
        let Ok(zone) = Zone(TimeZone::UTC).unless(&self.zone) else { return typed.to_owned() };
        if exact.parse::<UnixMs>().is_ok() && typed == local(&exact, &zone) {
            return exact;
        }
        let moment = typed.parse::<DateTime>().and_then(|time| zone.0.to_timestamp(time)).ok();
        let moment = moment.and_then(|moment| UnixMs::new(moment.as_millisecond()).ok());
        moment.map_or_else(|| typed.to_owned(), |moment| moment.to_string())
    }

    /// Whether any field has a time, whose meaning would change with the zone.
    pub(crate) fn has_times(&self) -> bool {
        !self.valid_from.is_empty() || !self.expires_at.is_empty() || self.rows().iter().any(Row::has_times)
    }

    /// Refuses wrong times, and a row with new conditions that could never apply. Other rows only get a note.
    pub(super) fn check_schedule(&self, before: &Self, zone: &Zone) -> Result<(), Problem> {
        let earlier = before.filled_rows();
        let rows = self.filled_rows();
        for (index, row) in rows.iter().enumerate() {
            let refuse = |advice: &str| Err(wrong(&format!("rules[{index}].from"), advice));
            if [&row.from, &row.until].iter().any(|time| !time.is_empty() && time.parse::<UnixMs>().is_err()) {
                return refuse(
                    "choose a day and a time between the years 1970 and 9998, and a time zone from the list",
                );
            }
            if row.start() >= row.end() {
                return refuse("choose an end after the start");
            }
            let twins = |rows: &[Row]| rows.iter().filter(|other| other.has_conditions_of(row)).count();
            let is_new = twins(&rows[..=index]) > twins(&earlier);
            if is_new && let Some(hidden @ (Hidden::Expiry | Hidden::ByRow(_))) = self.hidden(&rows, index, zone) {
                return refuse(&hidden.advice());
            }
        }
        Ok(())
    }

    /// A note for the row at `index`, if the expiry or an earlier row hides it, and times are involved.
    pub(super) fn note_on_row(&self, rows: &[Row], index: usize, zone: &Zone) -> Option<String> {
        self.hidden(rows, index, zone).map(|hidden| hidden.advice())
    }

    fn hidden(&self, rows: &[Row], index: usize, zone: &Zone) -> Option<Hidden> {
        let row = rows.get(index).filter(|row| !row.url.is_empty())?;
        let expiry = Moment::End.read(&self.expires_at, &self.expires_time, zone).ok().flatten();
        if expiry.and_then(|expiry| expiry.parse::<UnixMs>().ok()).is_some_and(|expiry| expiry <= row.start()) {
            return Some(Hidden::Expiry);
        }
        let first = |hides: fn(&Row, &Row) -> bool| {
            Some(rows[..index].iter().position(|it| (it.has_times() || row.has_times()) && hides(it, row))? + 1)
        };
        first(Row::covers).map(Hidden::ByRow).or_else(|| first(Row::overlaps).map(Hidden::PartlyByRow))
    }
}

/// A time in RFC 3339 as the value of a field `datetime-local`. Other text stays as it is.
fn local(time: &str, zone: &Zone) -> String {
    time.parse().map_or_else(|_| time.to_owned(), |moment| zone.at(moment).strftime("%Y-%m-%dT%H:%M").to_string())
}
