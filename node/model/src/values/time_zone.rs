//! Looks up time zones by name. All lookups go through this module.
//!
//! The system's zones come first, because its updates bring new rules. The zones that are built into Stint fill the
//! gaps: Debian 13 lacks older names such as `Asia/Calcutta`, which browsers still send.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use jiff::tz::{TimeZone, TimeZoneDatabase};

#[expect(clippy::disallowed_methods, reason = "this is the one lookup")]
static DATABASES: LazyLock<[TimeZoneDatabase; 2]> =
    LazyLock::new(|| [jiff::tz::db().clone(), TimeZoneDatabase::bundled()]);

#[derive(Debug, thiserror::Error)]
#[error("this is not the name of a time zone, such as Europe/Berlin or UTC")]
pub struct UnknownTimeZone;

/// The zone with this IANA name, in any case.
pub fn find(name: &str) -> Result<TimeZone, UnknownTimeZone> {
    let zone = DATABASES.iter().find_map(|database| database.get(name).ok());
    // For `Etc/Unknown`, jiff returns a zone without a name that acts like UTC.
    zone.filter(|zone| zone.iana_name().is_some()).ok_or(UnknownTimeZone)
}

/// The names of all zones.
pub fn names() -> BTreeSet<String> {
    DATABASES.iter().flat_map(TimeZoneDatabase::available).map(|name| name.to_string()).collect()
}
