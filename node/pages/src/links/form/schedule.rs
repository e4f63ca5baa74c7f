//! Checks the times of the form's rows, and explains where rows clash with each other or with "Works until".

use jiff::tz::TimeZone;
use stint_api::http::error::Problem;
use stint_api::http::site::zone::Zone;
use stint_model::links::link::Link;
use stint_model::values::timestamp::UnixMs;

use super::rules::{Row, input_of_row};
use super::times::{Moment, in_words};
use super::{LinkForm, wrong};

/// Why a row may not do what the user expects.
enum Clash {
    /// The link has expired by the time that the row begins.
    Expiry,
    /// The row takes all visitors from this time on, so a later "Works until" extends nothing.
    EndsEarlier(String),
    /// The earlier row with this number takes all of them.
    ByRow(usize),
    /// The same, and neither row has times.
    Hidden(usize),
    /// The earlier row with this number goes on after this row has begun, and keeps some of them.
    PartlyByRow(usize),
}

impl Clash {
    fn advice(&self) -> String {
        match self {
            Self::Expiry => "the link expires before this row begins; empty “Works until” and “End time”".to_owned(),
            Self::EndsEarlier(start) => {
                format!(
                    "this row replaces the usual target from {start} on, before “Works until” ends; to keep the usual target until then, empty this row’s target"
                )
            }
            Self::ByRow(number) => {
                format!("row {number} comes first and takes all these visitors; let it end before this row begins")
            }
            Self::Hidden(number) => {
                format!("this row never applies, because row {number} comes first and takes all its visitors")
            }
            Self::PartlyByRow(number) => {
                format!(
                    "row {number} comes first and hasn’t ended by then, so visitors who fit both rows keep its target; let it end before this row begins"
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

/// The notes on a link's rows, each with its row's number.
pub(crate) fn notes_on_rows(link: &Link) -> Vec<(usize, String)> {
    let utc = Zone(TimeZone::UTC);
    LinkForm::of(String::new(), link, &utc).notes_on_rows(&utc)
}

impl LinkForm {
    /// Whether any field has a time, whose meaning would change with the zone.
    pub(crate) fn has_times(&self) -> bool {
        !self.valid_from.is_empty() || !self.expires_at.is_empty() || self.rows().iter().any(Row::has_times)
    }

    /// Refuses wrong times, and a row with new conditions that could never apply. Other rows only get a note.
    pub(super) fn check_times_of_rows(&self, before: &Self, zone: &Zone) -> Result<(), Problem> {
        let earlier = before.filled_rows();
        let rows = self.used_rows();
        for (index, row) in rows.iter().enumerate().filter(|(_, row)| !row.url.is_empty()) {
            let refuse = |advice: &str| Err(wrong(&input_of_row(index), advice));
            if [&row.from, &row.until].iter().any(|time| time.starts_with('T')) {
                return refuse("choose a day too, or remove the time");
            }
            if [&row.from, &row.until].iter().any(|time| !time.is_empty() && time.parse::<UnixMs>().is_err()) {
                return refuse("choose a day between the years 1970 and 9999, and a time zone from the list");
            }
            if !row.from.is_empty() && !row.until.is_empty() && row.start() >= row.end() {
                return refuse("choose an end after the start");
            }
            let twins = |rows: &[Row]| {
                rows.iter().filter(|other| !other.url.is_empty() && other.has_conditions_of(row)).count()
            };
            let is_new = twins(&rows[..=index]) > twins(&earlier);
            if is_new && let Some(clash @ (Clash::Expiry | Clash::ByRow(_))) = self.clash(&rows, index, zone) {
                return refuse(&clash.advice());
            }
        }
        Ok(())
    }

    /// A note for the row at `index`, if it clashes with "Works until" or an earlier row.
    pub(super) fn note_on_row(&self, rows: &[Row], index: usize, zone: &Zone) -> Option<String> {
        self.clash(rows, index, zone).map(|clash| clash.advice())
    }

    /// All such notes, each with its row's number.
    pub(super) fn notes_on_rows(&self, zone: &Zone) -> Vec<(usize, String)> {
        let rows = self.used_rows();
        (0..rows.len()).filter_map(|index| Some((index + 1, self.note_on_row(&rows, index, zone)?))).collect()
    }

    fn clash(&self, rows: &[Row], index: usize, zone: &Zone) -> Option<Clash> {
        let row = rows.get(index).filter(|row| !row.url.is_empty())?;
        let end = self.end(zone).ok().flatten();
        if end.is_some_and(|end| end <= row.start()) {
            return Some(Clash::Expiry);
        }
        let first = |hides: fn(&Row, &Row) -> bool| {
            rows[..index].iter().position(|earlier| !earlier.url.is_empty() && hides(earlier, row)).map(|at| at + 1)
        };
        if let Some(number) = first(Row::covers) {
            let has_times = row.has_times() || rows[number - 1].has_times();
            return Some(if has_times { Clash::ByRow(number) } else { Clash::Hidden(number) });
        }
        if end.is_some() && row.has_only_start() {
            let (day, time) = row.local_from(zone);
            return Some(Clash::EndsEarlier(in_words(&day, &time)));
        }
        first(Row::outlasts_start_of).map(Clash::PartlyByRow)
    }
}

/// A time in RFC 3339 as the values of a day's and a time's field. What couldn't be read stays as it was typed.
fn fields(moment: Moment, time: &str, zone: &Zone) -> (String, String) {
    let (day, clock) = time.split_once('T').unwrap_or((time, ""));
    time.parse().map_or_else(|_| (day.to_owned(), clock.to_owned()), |exact| moment.fields(Some(exact), zone))
}
