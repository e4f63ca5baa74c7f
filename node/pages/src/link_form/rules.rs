//! The rows of the form that send some visitors to another target.

use stint_api::http::error::Problem;
use stint_api::http::wire::rules::{MAX_RULES, RuleBody};
use stint_model::domain::redirect::Rule;

use super::times::Moment;
use super::{LinkForm, campaign, given, unwrapped, wrong};
use crate::tags::split_tags;
use crate::names::{country_code, language_code};

const DEVICES: [(&str, &str); 11] = [
    ("", "Any device"),
    ("ios", "iPhone and iPad"),
    ("android", "Android"),
    ("phone", "Any phone"),
    ("tablet", "Any tablet"),
    ("computer", "Any computer"),
    ("windows", "Windows"),
    ("macos", "Mac"),
    ("linux", "Linux"),
    ("chromeos", "Chromebook"),
    ("tv", "TV"),
];
/// The devices for which the form has a row from the start.
const OFFERED: [&str; 2] = ["ios", "android"];

/// One rule. Its lists are separated by commas.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Row {
    pub(crate) url: String,
    pub(crate) devices: String,
    pub(crate) languages: String,
    pub(crate) countries: String,
    /// When the rule begins and ends, in RFC 3339. A time that can't be read stays as it was typed.
    pub(crate) from: String,
    pub(crate) until: String,
}

impl Row {
    pub(crate) fn of(Rule { url, devices, languages, countries, from, until }: &Rule) -> Self {
        let [devices, languages, countries] = [devices, languages, countries].map(|list| list.join(", "));
        let [from, until] = [from, until].map(|moment| moment.map_or_else(String::new, |moment| moment.to_string()));
        Self { url: url.to_string(), devices, languages, countries, from, until }
    }

    /// The values and labels of the device `<select>`. The rule's current value is always included.
    pub(crate) fn choices(&self) -> Vec<(&str, &str)> {
        let own = DEVICES.iter().all(|(value, _)| *value != self.devices).then_some((&*self.devices, &*self.devices));
        DEVICES.into_iter().chain(own).collect()
    }

    /// Whether the user has entered a condition in this row, but no target.
    pub(super) fn is_begun(&self) -> bool {
        let is_as_offered = self.devices.is_empty() || OFFERED.contains(&&*self.devices);
        let has_more = !self.languages.is_empty() || !self.countries.is_empty() || self.has_times();
        self.url.is_empty() && (has_more || !is_as_offered)
    }

    fn has_conditions(&self) -> bool {
        [&self.devices, &self.languages, &self.countries, &self.from, &self.until].iter().any(|it| !it.is_empty())
    }
}

impl LinkForm {
    pub(super) fn rows(&self) -> Vec<Row> {
        let row = |at: usize| {
            let cell = |column: &[String]| column.get(at).map_or("", |cell| cell.trim()).to_owned();
            Row {
                url: unwrapped(&cell(&self.rule_url)).to_owned(),
                devices: cell(&self.rule_devices),
                languages: cell(&self.rule_languages),
                countries: cell(&self.rule_countries),
                from: self.edited_time(
                    Moment::Start,
                    cell(&self.rule_from),
                    self.rule_local_from.get(at),
                    &cell(&self.rule_from_time),
                ),
                until: self.edited_time(
                    Moment::End,
                    cell(&self.rule_until),
                    self.rule_local_until.get(at),
                    &cell(&self.rule_until_time),
                ),
            }
        };
        // The page has one more row than the limit. Keep all, so that validation refuses too many rules.
        (0..self.rule_url.len().min(MAX_RULES + 1)).map(row).collect()
    }

    pub(super) fn filled_rows(&self) -> Vec<Row> {
        self.rows().into_iter().filter(|row| !row.url.is_empty()).collect()
    }

    /// The rules to save when the link's target changes from `old` to `new`. Their targets get the UTM parameters of
    /// `new`, unless `rules_as_typed` is set.
    pub(super) fn rows_to_save(&self, old: &str, new: &str) -> Vec<Row> {
        let (mut rows, (_, old), (_, new)) = (self.filled_rows(), campaign::split(old), campaign::split(new));
        if self.rules_as_typed.is_empty() {
            for row in &mut rows {
                row.url = campaign::follow(&row.url, &old, &new);
            }
        }
        rows
    }

    pub(super) fn set_rows(&mut self, rows: Vec<Row>) {
        self.rule_local_from.clear();
        self.rule_from_time.clear();
        self.rule_local_until.clear();
        self.rule_until_time.clear();
        (self.rule_url, self.rule_devices, self.rule_languages, self.rule_countries, self.rule_from, self.rule_until) =
            rows.into_iter()
                .map(|row| (row.url, row.devices, row.languages, row.countries, row.from, row.until))
                .collect();
    }

    /// The rows in which something is entered, in their order. The page numbers them from 1.
    pub(super) fn used_rows(&self) -> Vec<Row> {
        self.rows().into_iter().filter(|row| !row.url.is_empty() || row.is_begun()).collect()
    }

    /// Whether the page has room for its empty row above the others.
    pub(crate) fn offers_first_row(&self) -> bool {
        self.used_rows().len() < MAX_RULES
    }

    /// The numbered rows to show: the used ones, and some empty ones to fill in.
    pub(super) fn offered_rows(&self) -> Vec<Row> {
        let mut rows = self.used_rows();
        let phones = OFFERED.into_iter().filter(|device| rows.iter().all(|row| row.devices != *device));
        let empty: Vec<_> = phones.chain(["", ""]).map(|it| Row { devices: it.to_owned(), ..Row::default() }).collect();
        rows.extend(empty.into_iter().take(MAX_RULES.saturating_sub(rows.len())));
        rows
    }

    /// Refuses a new row that lacks its target. Emptying the target of an earlier row removes it.
    pub(super) fn check_rows(&self, before: &Self) -> Result<(), Problem> {
        let earlier: Vec<Row> = before.rows().into_iter().map(|row| Row { url: String::new(), ..row }).collect();
        let unfinished = self.rows().into_iter().filter(Row::is_begun).position(|row| !earlier.contains(&row));
        unfinished.map_or(Ok(()), |at| {
            let field = format!("rules[{}].url", self.filled_rows().len() + at);
            Err(wrong(&field, "enter where these visitors go, or empty the row"))
        })
    }
}

/// The rules for the rows that have a target.
pub(super) fn of_rows(rows: Vec<Row>) -> Result<Vec<RuleBody>, Problem> {
    let rule = |(index, row): (usize, Row)| {
        if !row.has_conditions() {
            return Err(wrong(&format!("rules[{index}].devices"), "choose a device, a language, a country or a time"));
        }
        let codes =
            |list: &str, code: fn(&str) -> &str| split_tags(list).iter().map(|it| code(it).to_owned()).collect();
        Ok(RuleBody {
            devices: split_tags(&row.devices),
            languages: codes(&row.languages, language_code),
            countries: codes(&row.countries, country_code),
            from: given(&row.from),
            until: given(&row.until),
            url: row.url,
        })
    };
    rows.into_iter().enumerate().map(rule).collect()
}
