//! The visitor's time zone. A script stores the browser's zone in a cookie. Without scripts, people choose from a list.

use std::sync::LazyLock;

use axum::extract::FromRequestParts;
use axum::http::HeaderMap;
use axum::http::request::Parts;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use jiff::{Timestamp, ZonedDateTime};
use stint_model::values::time_zone::UnknownTimeZone;
use stint_model::values::timestamp::UnixMs;
use stint_model::values::{local_time, time_zone};

use crate::http::access::sessions::cookies;

const COOKIE: &str = "stint_zone";
const REGIONS: [&str; 8] = ["Africa", "America", "Asia", "Atlantic", "Australia", "Europe", "Indian", "Pacific"];

/// An IANA time zone. As an extractor, it reads the browser's zone from a cookie, and falls back to UTC.
#[derive(Clone, Debug)]
pub struct Zone(pub TimeZone);

impl Zone {
    /// The time zone called `name`, or `self` if `name` is empty.
    pub fn unless(&self, name: &str) -> Result<Self, UnknownTimeZone> {
        if name.is_empty() { Ok(self.clone()) } else { time_zone::find(name).map(Self) }
    }

    pub fn name(&self) -> &str {
        self.0.iana_name().unwrap_or("UTC")
    }

    /// Converts a timestamp to the local time in this zone.
    pub fn at(&self, moment: UnixMs) -> DateTime {
        local_time::local(moment, &self.0)
    }

    /// Such as `02:41:09 CET, 3 November 2026`.
    pub fn time(&self, moment: UnixMs) -> String {
        let abbreviation = local_time::abbreviation(moment, &self.0);
        format!("{} {abbreviation}, {}", self.at(moment).strftime("%H:%M:%S"), self.day(moment))
    }

    /// Such as `3 November 2026`.
    pub fn day(&self, moment: UnixMs) -> String {
        self.at(moment).strftime("%-d %B %Y").to_string()
    }

    /// The local time in RFC 3339, such as `2026-11-03T02:41:09.000+01:00`.
    pub fn with_offset(&self, moment: UnixMs) -> String {
        match self.zoned(moment) {
            // RFC 3339 has no offsets with seconds, which a few zones had in the 1970s.
            Some(at) if !at.offset().is_zero() && at.offset().seconds() % 60 == 0 => {
                at.strftime("%Y-%m-%dT%H:%M:%S%.3f%:z").to_string()
            }
            _ => moment.to_string(),
        }
    }

    /// `None` after the last day that zones know.
    fn zoned(&self, moment: UnixMs) -> Option<ZonedDateTime> {
        Some(Timestamp::from_millisecond(moment.get()).ok()?.to_zoned_datetime(self.0.clone()))
    }

    /// The browser's zone, or else UTC.
    pub fn of_browser(headers: &HeaderMap) -> Self {
        let named = cookies(headers, COOKIE).next().and_then(|name| time_zone::find(name).ok());
        Self(named.unwrap_or(TimeZone::UTC))
    }

    /// The names of all other time zones, as options of a `<select>`.
    pub fn others(&self) -> impl Iterator<Item = &'static String> {
        static ALL: LazyLock<Vec<String>> = LazyLock::new(|| {
            let is_place = |name: &String| name.split_once('/').is_some_and(|(region, _)| REGIONS.contains(&region));
            ["UTC".to_owned()].into_iter().chain(time_zone::names().into_iter().filter(is_place)).collect()
        });
        ALL.iter().filter(|name| *name != self.name())
    }
}

impl<S: Send + Sync> FromRequestParts<S> for Zone {
    type Rejection = !;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, !> {
        Ok(Self::of_browser(&parts.headers))
    }
}
