//! The start and the end of a link, each as a day and a time in the visitor's zone.

use jiff::civil::{Date, Time};
use stint_api::http::error::Problem;
use stint_api::http::html::zone::Zone;
use stint_model::domain::timestamp::UnixMs;

use super::wrong;

/// The start or the end of a link's validity. A date without a time means 00:00 for `Start`, and 23:59:59.999 for
/// `End`.
#[derive(Clone, Copy, Debug)]
pub(super) enum Moment {
    Start,
    End,
}

impl Moment {
    const fn field_and_usual_time(self) -> (&'static str, Time) {
        match self {
            Self::Start => ("valid_from", Time::midnight()),
            Self::End => ("expires_at", Time::constant(23, 59, 59, 999_000_000)),
        }
    }

    /// The values of the fields for the day and the time.
    pub(super) fn fields(self, moment: Option<UnixMs>, zone: &Zone) -> (String, String) {
        let Some(local) = moment.map(|moment| zone.at(moment)) else { return Default::default() };
        let is_usual = local.time() == self.field_and_usual_time().1;
        (local.date().to_string(), if is_usual { String::new() } else { local.strftime("%H:%M").to_string() })
    }

    /// Converts the inputs for the day and the time to RFC 3339. `None` if both are empty.
    pub(super) fn read(self, day: &str, time: &str, zone: &Zone) -> Result<Option<String>, Problem> {
        let ((field, usual), day, time) = (self.field_and_usual_time(), day.trim(), time.trim());
        if day.is_empty() {
            return if time.is_empty() { Ok(None) } else { Err(wrong(field, "choose a day too, or remove the time")) };
        }
        let day: Date = day.parse().map_err(|_| wrong(field, "choose a day, such as 2030-01-31"))?;
        let time = if time.is_empty() { Ok(usual) } else { time.parse::<Time>() };
        let local = day.to_datetime(time.map_err(|_| wrong(field, "choose a time, such as 18:30"))?);
        let moment = zone.0.to_timestamp(local).ok().and_then(|it| UnixMs::new(it.as_millisecond()).ok());
        Ok(Some(moment.ok_or_else(|| wrong(field, "choose a day between the years 1970 and 9998"))?.to_string()))
    }
}
