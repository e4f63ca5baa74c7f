//! Reads dates and times as spreadsheets, databases and people write them. It never guesses whether the day or the
//! month comes first: the user chooses, or the other dates of the input show it.

use jiff::SignedDuration;
use jiff::civil::{Date, DateTime, Time};
use jiff::tz::{Offset, TimeZone};
use stint_model::values::timestamp::UnixMs;
use stint_model::values::{local_time, time_zone};

use super::cells::{Unclear, is_any};

const EPOCH: DateTime = DateTime::constant(1970, 1, 1, 0, 0, 0, 0);
/// The number that spreadsheets have for [`EPOCH`]. They count days.
const EPOCH_SERIAL: f64 = 25_569.0;
const MONTHS: [&str; 12] = [
    "january",
    "february",
    "march",
    "april",
    "may",
    "june",
    "july",
    "august",
    "september",
    "october",
    "november",
    "december",
];
/// Prefixes of the words that are ignored in a date, such as weekdays.
const FILLERS: [&str; 9] = ["mon", "tue", "wed", "thu", "fri", "sat", "sun", "at", "of"];

/// The order of a date whose year comes last.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DateOrder {
    /// `31/12/2031`
    DayFirst,
    /// `12/31/2031`
    MonthFirst,
}

/// A time that was read.
pub(crate) struct Moment {
    /// In RFC 3339.
    pub(crate) text: String,
    /// Whether UTC was assumed.
    pub(crate) lacks_zone: bool,
}

/// Reads dates, and remembers which orders they had.
#[derive(Debug, Clone)]
pub(crate) struct Dates {
    chosen_order: Option<DateOrder>,
    /// The zone for times without a zone.
    pub(crate) zone: Option<TimeZone>,
    day_first: bool,
    month_first: bool,
    ambiguous: bool,
}

/// Whether a date cell means "never". MySQL and Go write their zero date for that.
pub(crate) fn is_never(cell: &str) -> bool {
    is_any(cell, &["never", "none", "no", "false", "0", "infinity"])
        || ["0000-00-00", "0001-01-01"].iter().any(|zero| cell.starts_with(zero))
}

impl Dates {
    pub(crate) const fn new(chosen_order: Option<DateOrder>, zone: Option<TimeZone>) -> Self {
        Self { chosen_order, zone, day_first: false, month_first: false, ambiguous: false }
    }

    /// The order to use for ambiguous dates, if all unambiguous dates have the same order.
    pub(crate) const fn settled(&self) -> Option<DateOrder> {
        match (self.ambiguous, self.day_first, self.month_first) {
            (true, true, false) => Some(DateOrder::DayFirst),
            (true, false, true) => Some(DateOrder::MonthFirst),
            _ => None,
        }
    }

    /// Reads a cell. A date without a time means the beginning of that day.
    pub(crate) fn read(&mut self, cell: &str) -> Result<Moment, Unclear> {
        self.read_with(cell, local_time::start_of_day)
    }

    /// Reads an expiry. A date without a time means the end of that day, as in the form for a link.
    pub(crate) fn read_end(&mut self, cell: &str) -> Result<Moment, Unclear> {
        self.read_with(cell, local_time::end_of_day)
    }

    fn read_with(
        &mut self,
        cell: &str,
        without_time: fn(Date, &TimeZone) -> Option<UnixMs>,
    ) -> Result<Moment, Unclear> {
        if cell.parse::<UnixMs>().is_ok() {
            return Ok(Moment { text: cell.to_owned(), lacks_zone: false });
        }
        let (day, time, zone) = if let Ok(number) = cell.replace(',', ".").parse() {
            match from_number(cell, number).ok_or(Unclear::Unreadable)? {
                (local, None) if local.time() == Time::midnight() => (local.date(), None, None),
                (local, zone) => (local.date(), Some(local.time()), zone),
            }
        } else {
            match split(cell) {
                (date, "") => (self.date(date)?, None, None),
                (date, time) => {
                    let (time, zone) = time_of(time).ok_or(Unclear::Unreadable)?;
                    (self.date(date)?, Some(time), zone)
                }
            }
        };
        let lacks_zone = zone.is_none() && self.zone.is_none();
        let zone = zone.or_else(|| self.zone.clone()).unwrap_or(TimeZone::UTC);
        let moment =
            time.map_or_else(|| without_time(day, &zone), |time| local_time::moment(day.to_datetime(time), &zone));
        Ok(Moment { text: moment.ok_or(Unclear::Unreadable)?.to_string(), lacks_zone })
    }

    fn date(&mut self, text: &str) -> Result<Date, Unclear> {
        let (mut numbers, mut month) = (Vec::new(), None);
        for word in text.split(|c: char| !c.is_alphanumeric()).filter(|word| !word.is_empty()) {
            let word = word.to_lowercase();
            let digits = ["st", "nd", "rd", "th"].iter().find_map(|end| word.strip_suffix(end)).unwrap_or(&word);
            if let Ok(number) = digits.parse::<i16>() {
                numbers.push(number);
            } else if let Some((named, _)) =
                (1..).zip(MONTHS).find(|(_, name)| word.len() > 2 && name.starts_with(&word))
            {
                month = Some(named);
            } else if !FILLERS.iter().any(|filler| word.starts_with(filler)) {
                return Err(Unclear::Unreadable);
            }
        }
        let (year, month, day) = match (month, &numbers[..]) {
            (Some(month), &[year @ 1000..=9999, day] | &[day, year]) | (None, &[year @ 1000..=9999, month, day]) => {
                (year, month, day)
            }
            // No country writes the month first with points.
            (None, &[day, month @ ..=12, year]) if text.contains('.') => (year, month, day),
            (None, &[first, second, year]) => match self.order(first, second)? {
                DateOrder::DayFirst => (year, second, first),
                DateOrder::MonthFirst => (year, first, second),
            },
            _ => return Err(Unclear::Unreadable),
        };
        let year = if year < 100 { year + 2000 } else { year };
        let date = || Date::new(year, month.try_into().ok()?, day.try_into().ok()?).ok();
        date().ok_or(Unclear::Unreadable)
    }

    fn order(&mut self, first: i16, second: i16) -> Result<DateOrder, Unclear> {
        if let Some(order) = self.chosen_order {
            return Ok(order);
        }
        match (first > 12, second > 12) {
            (true, false) => self.day_first = true,
            (false, true) => self.month_first = true,
            (false, false) if first != second => {
                self.ambiguous = true;
                return Err(Unclear::Ambiguous);
            }
            _ => {}
        }
        Ok(if first > 12 { DateOrder::DayFirst } else { DateOrder::MonthFirst })
    }
}

/// `20311231`, the day number of a spreadsheet, or Unix time in seconds or milliseconds.
fn from_number(cell: &str, number: f64) -> Option<(DateTime, Option<TimeZone>)> {
    let (seconds, zone) = match number {
        _ if cell.len() == 8 && cell.bytes().all(|digit| digit.is_ascii_digit()) => {
            return Some((cell.parse::<Date>().ok()?.into(), None));
        }
        30_000.0..100_000.0 => (((number - EPOCH_SERIAL) * 86_400.0).round(), None),
        1e8..1e11 => (number, Some(TimeZone::UTC)),
        1e11..1e14 => (number / 1000.0, Some(TimeZone::UTC)),
        _ => return None,
    };
    let since = SignedDuration::from_millis(format!("{:.0}", seconds * 1000.0).parse().ok()?);
    Some((EPOCH.checked_add(since).ok()?, zone))
}

/// Splits a cell into the date, and the time with its zone.
fn split(cell: &str) -> (&str, &str) {
    let Some((before, _)) = cell.split_once(':') else { return (cell, "") };
    let date = before.trim_end_matches(|c: char| c.is_ascii_digit());
    (date.trim_end_matches('T'), &cell[date.len()..])
}

/// Reads `23:59`, `11:59:00.5 PM` or `23:59:00 GMT+0100 (CET)`.
fn time_of(text: &str) -> Option<(Time, Option<TimeZone>)> {
    let (clock, rest) =
        text.split_at(text.find(|c: char| !c.is_ascii_digit() && !":.,".contains(c)).unwrap_or(text.len()));
    let time: Time = format!("{}{clock}", if clock.find(':') == Some(1) { "0" } else { "" }).parse().ok()?;
    let rest = rest.split('(').next()?.trim().to_ascii_uppercase();
    let (hour, rest) = match rest.split_at_checked(2) {
        Some(("AM", rest)) if !rest.starts_with(char::is_alphabetic) => (time.hour() % 12, rest),
        Some(("PM", rest)) => (time.hour() % 12 + 12, rest),
        _ => (time.hour(), &*rest),
    };
    let zone = match rest.trim() {
        "" => None,
        zone => Some(zone_of(zone)?),
    };
    Some((time.with().hour(hour).build().ok()?, zone))
}

fn zone_of(text: &str) -> Option<TimeZone> {
    // Go writes the name of the zone after its offset.
    let number = if text.starts_with(['+', '-']) { text.split(' ').next()? } else { text };
    let offset = number.replace("UTC", "").replace("GMT", "").replace([' ', ':'], "");
    if offset.is_empty() || offset == "Z" {
        return Some(TimeZone::UTC);
    }
    let Some(digits) = offset.strip_prefix(['+', '-']) else { return time_zone::find(text).ok() };
    let number = i32::from(digits.parse::<u16>().ok()?);
    let minutes = if digits.len() > 2 { number / 100 * 60 + number % 100 } else { number * 60 };
    let sign = if offset.starts_with('-') { -60 } else { 60 };
    Some(Offset::from_seconds(sign * minutes).ok()?.to_time_zone())
}
