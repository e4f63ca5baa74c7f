//! Requests for statistics, and responses as JSON.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::openapi::path::{Parameter, ParameterIn};
use utoipa::{IntoParams, ToSchema};

/// Which statistics to show.
#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct StatsParams {
    /// The number of days, including the last one: 1 to 3,660, or 1 to 31 with `interval=hour`. The default is 30.
    /// With `interval=week` or `month`, the period begins with a whole one, so it can be longer.
    #[param(minimum = 1, maximum = 3660)]
    pub(super) days: Option<u16>,
    /// The first day, instead of `days`. The first week or month then begins with this day.
    #[param(format = Date, example = "2026-11-01")]
    pub(super) from: Option<String>,
    /// The last day. The default is today.
    #[param(format = Date, example = "2026-11-25")]
    pub(super) until: Option<String>,
    /// The time zone in which days begin. The default is UTC.
    #[param(example = "Europe/Berlin")]
    pub(super) tz: Option<String>,
    /// The length of the intervals. The default is `day`. For a single link, this adds `period` to the response.
    #[param(inline)]
    pub(super) interval: Option<StatsInterval>,
    /// What to show about the clicks by people, separated by commas: `referrer`, `country`, `language`, `browser`,
    /// `system`, `device`, `utm_source`, `utm_medium`, `utm_campaign`, `utm_term`, `utm_content`, and `via`, whose
    /// value `qr` has the scans of QR codes. The default is all of these. For many links, `code` and `tag` list the links and tags with the most clicks.
    #[param(example = "referrer,country")]
    pub(super) group: Option<String>,
    /// How many values of each group to show, 1 to 1,000. The default is 10. `code` and `tag` have at most 100.
    #[param(minimum = 1, maximum = 1000)]
    pub(super) limit: Option<usize>,
    /// `json` (default), or `csv` for spreadsheets.
    #[param(inline)]
    pub(super) format: Option<StatsFormat>,
    /// Only clicks with this `utm_campaign`, in any letter case. Only `people` and the group `utm_source` are known of
    /// them. For a single link, this adds `period` to the response, and applies only to that.
    pub(super) campaign: Option<String>,
    /// Only links with this tag.
    pub(super) tag: Option<String>,
    /// With `tag`: count the clicks that links got while they had the tag (`then`, the default), or all clicks of the
    /// links that have the tag `now`.
    #[param(inline)]
    pub(super) tagged: Option<Tagged>,
    /// Only links on the short domain with this host. It can't be used with `tag`.
    #[param(example = "go.example.com")]
    pub(super) domain: Option<String>,
    /// The number of an owner, or `all`. Only for API keys with the scope `admin`. The default is the key's own owner.
    #[param(pattern = "^(all|[+-]?[0-9]+)$")]
    pub(super) owner: Option<String>,
}

/// Documents [`StatsParams`] for the routes that refuse `tag`, `domain` and `owner`.
pub(crate) struct UnfilteredParams;

impl IntoParams for UnfilteredParams {
    fn into_params(place: impl Fn() -> Option<ParameterIn>) -> Vec<Parameter> {
        let mut parameters = StatsParams::into_params(place);
        parameters.retain(|parameter| !matches!(parameter.name.as_str(), "tag" | "tagged" | "domain" | "owner"));
        parameters
    }
}

/// The length of an interval.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum StatsInterval {
    /// An hour.
    Hour,
    /// A day.
    Day,
    /// A week, which begins on Monday.
    Week,
    /// A month.
    Month,
}

/// Which clicks count for a tag.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Tagged {
    /// The clicks that links got while they had the tag.
    Then,
    /// All clicks of the links that have it now. With more than 1,000 links, this is the same as `then`.
    Now,
}

/// The format of the response.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum StatsFormat {
    /// An object.
    Json,
    /// A table.
    Csv,
}

/// Statistics of a period.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct StatsResponse {
    /// The beginning of the first interval, RFC 3339.
    #[schema(format = DateTime, example = "2026-11-01T00:00:00+01:00")]
    pub(super) from: String,
    /// The end of the last interval, RFC 3339.
    #[schema(format = DateTime, example = "2026-12-01T00:00:00+01:00")]
    pub(super) to: String,
    /// The time zone in which days begin.
    #[schema(example = "Europe/Berlin")]
    pub(super) time_zone: String,
    /// Clicks by people.
    pub(super) people: u64,
    /// Requests by bots, chat previews and other programs, and HEAD requests.
    pub(super) bots: u64,
    /// How many different people clicked. Somebody who comes back on another day (in UTC) counts again. Exact up to 319
    /// people a day; above, the error is usually below 3 %.
    pub(super) visitors: u64,
    /// `people`, `bots` and `visitors` for each interval, the earliest first.
    pub(super) intervals: Vec<IntervalStats>,
    /// What is known about the clicks by people, by group. The most frequent values come first.
    pub(super) groups: BTreeMap<String, Vec<ValueStats>>,
    /// True if there are too many links to count each one. Then `code` and `tag` can lack a link or tag, and a tag has
    /// only the clicks that links got while they had it. Otherwise left out.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) partial: Option<bool>,
    /// With `campaign`: true if there were too many campaigns to keep all, so that every number can be too low.
    /// Otherwise left out.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) cut: Option<bool>,
}

/// Statistics of an hour, a day, a week or a month.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct IntervalStats {
    /// Its beginning, RFC 3339.
    #[schema(format = DateTime, example = "2026-11-25T00:00:00+01:00")]
    pub(super) start: String,
    /// Clicks by people.
    pub(super) people: u64,
    /// Requests by programs.
    pub(super) bots: u64,
    /// How many different people clicked.
    pub(super) visitors: u64,
}

/// The clicks for one value of a group, such as one country.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct ValueStats {
    /// The value. An empty `referrer` means that the browser sent none. Null stands for all less frequent values.
    #[schema(example = "news.example.com")]
    pub(super) value: Option<String>,
    /// For a link: its short URL.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) short_url: Option<String>,
    /// Clicks by people.
    pub(super) people: u64,
    /// True if `people` can be too low, because the group had too many values to store all. Otherwise left out.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) cut: Option<bool>,
}

/// How often links were followed so far.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct LiveCount {
    /// Clicks by people.
    pub(crate) clicks: u64,
}
