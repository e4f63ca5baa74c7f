//! The times of the form's rules, such as "after this date, send visitors here", and what would hide such a rule.

use jiff::tz::TimeZone;
use stint_api::http::error::Problem;
use stint_api::http::html::zone::Zone;
use stint_model::domain::link::Link;
use stint_model::domain::timestamp::UnixMs;

use super::rules::Row;
use super::times::Moment;
use super::{LinkForm, wrong};

/// Why visitors who fit a row don't get its target.
enum Hidden {
    /// The link has expired by the time that the row begins.
    Expiry,
    /// The earlier row with this number takes all of them.
    ByRow(usize),
    /// The earlier row with this number goes on after this row has begun, and keeps some of them.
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
                format!(
                    "row {number} comes first and goes on, so visitors who fit both rows keep its target; let it end before this row begins"
                )
            }
        }
    }
}

impl Row {
    /// The values of the fields "From" and "Start time".
    pub(crate) fn local_from(&self, zone: &Zone) -> (String, String) {
        fields(Moment::Start, &self.from, zone)
    }

    pub(crate) fn local_until(&self, zone: &Zone) -> (String, String) {
        fields(Moment::End, &self.until, zone)
    }

    pub(crate) const fn has_times(&self) -> bool {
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

    /// Whether this row applies already when `later` begins, and goes on for some of its visitors. A row that begins
    /// above another one is meant to replace it.
    fn outlasts_start_of(&self, later: &Self) -> bool {
        self.start() < later.start() && later.start() < self.end() && self.shares_visitors_with(later)
    }

    /// Whether every visitor who fits `later` surely fits this row too.
    fn covers(&self, later: &Self) -> bool {
        self.start() <= later.start() && later.end() <= self.end() && self.has_all_visitors_of(later)
    }
}

/// What hides each of a link's rules, with the number of its row.
pub(crate) fn notes_on_rows(link: &Link) -> Vec<(usize, String)> {
    let utc = Zone(TimeZone::UTC);
    LinkForm::of(String::new(), link, &utc).notes_on_rows(&utc)
}

impl LinkForm {
    /// A rule's time. `exact` stays unless its fields were edited, because they have no seconds, and can't tell the two
    /// hours apart that have the same name when summer time ends.
    pub(super) fn edited_time(&self, moment: Moment, exact: String, day: Option<&String>, time: &str) -> String {
        let Some(day) = day.map(|day| day.trim()) else { return exact };
        let (day, time) = day.split_once('T').unwrap_or((day, time));
        let as_typed = || format!("{day}T{time}").trim_end_matches('T').to_owned();
        let Ok(zone) = Zone(TimeZone::UTC).unless(&self.zone) else { return as_typed() };
        if let Ok(stored) = exact.parse() {
            let (shown_day, shown_time) = moment.fields(Some(stored), &zone);
            if day == shown_day && (time == shown_time || time == zone.at(stored).strftime("%H:%M").to_string()) {
                return exact;
            }
        }
        moment.read(day, time, &zone).map_or_else(|_| as_typed(), Option::unwrap_or_default)
    }

    /// Whether any field has a time, whose meaning would change with the zone.
    pub(crate) fn has_times(&self) -> bool {
        !self.valid_from.is_empty() || !self.expires_at.is_empty() || self.rows().iter().any(Row::has_times)
    }

    /// Refuses wrong times, and a row with new conditions that could never apply. Other rows only get a note.
    pub(super) fn check_schedule(&self, before: &Self, zone: &Zone) -> Result<(), Problem> {
        let earlier = before.filled_rows();
        let rows = self.used_rows();
        for (rule, (index, row)) in rows.iter().enumerate().filter(|(_, row)| !row.url.is_empty()).enumerate() {
            let refuse = |advice: &str| Err(wrong(&format!("rules[{rule}].from"), advice));
            if [&row.from, &row.until].iter().any(|time| time.starts_with('T')) {
                return refuse("choose a day too, or remove the time");
            }
            if [&row.from, &row.until].iter().any(|time| !time.is_empty() && time.parse::<UnixMs>().is_err()) {
                return refuse("choose a day between the years 1970 and 9998, and a time zone from the list");
            }
            if row.start() >= row.end() {
                return refuse("choose an end after the start");
            }
            let twins = |rows: &[Row]| {
                rows.iter().filter(|other| !other.url.is_empty() && other.has_conditions_of(row)).count()
            };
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

    /// All such notes, each with its row's number.
    pub(super) fn notes_on_rows(&self, zone: &Zone) -> Vec<(usize, String)> {
        let rows = self.used_rows();
        (0..rows.len()).filter_map(|index| Some((index + 1, self.note_on_row(&rows, index, zone)?))).collect()
    }

    fn hidden(&self, rows: &[Row], index: usize, zone: &Zone) -> Option<Hidden> {
        let row = rows.get(index).filter(|row| !row.url.is_empty())?;
        let expiry = Moment::End.read(&self.expires_at, &self.expires_time, zone).ok().flatten();
        if expiry.and_then(|expiry| expiry.parse::<UnixMs>().ok()).is_some_and(|expiry| expiry <= row.start()) {
            return Some(Hidden::Expiry);
        }
        let first = |hides: fn(&Row, &Row) -> bool| {
            Some(
                rows[..index]
                    .iter()
                    .position(|it| !it.url.is_empty() && (it.has_times() || row.has_times()) && hides(it, row))?
                    + 1,
            )
        };
        first(Row::covers).map(Hidden::ByRow).or_else(|| first(Row::outlasts_start_of).map(Hidden::PartlyByRow))
    }
}

/// A time in RFC 3339 as the values of a day's and a time's field. What couldn't be read stays as it was typed.
fn fields(moment: Moment, time: &str, zone: &Zone) -> (String, String) {
    let (day, clock) = time.split_once('T').unwrap_or((time, ""));
    time.parse().map_or_else(|_| (day.to_owned(), clock.to_owned()), |exact| moment.fields(Some(exact), zone))
}
