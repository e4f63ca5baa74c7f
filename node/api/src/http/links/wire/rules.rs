//! The rules of a link as JSON.

use serde::{Deserialize, Serialize};
use stint_model::links::redirect::Rule;
use stint_model::links::redirect::codes::{check_country, check_language};
use stint_model::links::target_url::TargetUrl;
use utoipa::ToSchema;

use crate::http::error::{Problem, ProblemKind};
use crate::http::extract::{parse_field, parse_optional};

pub const MAX_RULES: usize = 20;
/// The maximum number of values in one condition.
const MAX_VALUES: usize = 64;
/// The longest target of a rule, in bytes. With this limit, a link with all its rules fits into a line of an import.
const MAX_URL_LENGTH: usize = 2048;
const DEVICES: [&str; 10] =
    ["ios", "android", "windows", "macos", "linux", "chromeos", "phone", "tablet", "computer", "tv"];

/// Another target for visitors who meet all conditions of this rule. It needs at least one.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RuleBody {
    /// The target, at most 2,048 bytes.
    #[schema(example = "https://example.com/de/app")]
    pub url: String,
    /// Any of `ios`, `android`, `windows`, `macos`, `linux`, `chromeos`, `phone`, `tablet`, `computer` and `tv`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(max_items = 64, example = json!(["ios"]))]
    pub devices: Vec<String>,
    /// The visitor's preferred language is one of these. `de` also matches `de-AT`, and `zh-TW` matches `zh-Hant-TW`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(max_length = 10, pattern = "^[A-Za-z0-9]{2,3}(-[A-Za-z0-9]+)*$", max_items = 64, example = json!(["de"]))]
    pub languages: Vec<String>,
    /// The visitor is in one of these countries, such as `DE` (ISO 3166-1).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(pattern = "^[A-Za-z]{2}$", max_items = 64, example = json!([]))]
    pub countries: Vec<String>,
    /// When the rule begins to apply, RFC 3339 with a time zone.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime)]
    pub from: Option<String>,
    /// When it no longer applies.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime)]
    pub until: Option<String>,
}

/// Checks new rules.
pub(crate) fn validate(rules: Option<Vec<RuleBody>>) -> Result<Vec<Rule>, Problem> {
    let rules = validate_restored(rules)?;
    for (index, rule) in rules.iter().enumerate() {
        let languages = rule.languages.iter().try_for_each(|tag| check_language(tag));
        let countries = rule.countries.iter().try_for_each(|code| check_country(code));
        for (name, outcome) in [("languages", languages), ("countries", countries)] {
            let field = || format!("rules[{index}].{name}");
            outcome.map_err(|unknown| Problem::field(ProblemKind::InvalidField, field(), unknown.to_string()))?;
        }
    }
    Ok(rules)
}

/// Checks rules from an export. They may name countries and languages that don't exist, because stored links do.
pub(crate) fn validate_restored(rules: Option<Vec<RuleBody>>) -> Result<Vec<Rule>, Problem> {
    let rules = rules.unwrap_or_default();
    if rules.len() > MAX_RULES {
        return Err(Problem::field(ProblemKind::InvalidField, "rules", format!("use at most {MAX_RULES} rules")));
    }
    rules.into_iter().enumerate().map(|(index, rule)| rule.validate(index)).collect()
}

impl RuleBody {
    pub fn new(rule: &Rule) -> Self {
        let Rule { url, devices, languages, countries, from, until } = rule.clone();
        let [from, until] = [from, until].map(|moment| moment.map(|moment| moment.to_string()));
        Self { url: url.to_string(), devices, languages, countries, from, until }
    }

    fn validate(self, index: usize) -> Result<Rule, Problem> {
        let Self { url, devices, languages, countries, from, until } = self;
        let field = |name: &str| format!("rules[{index}]{name}");
        let require = |is_valid: bool, name, advice: &str| {
            if is_valid { Ok(()) } else { Err(Problem::field(ProblemKind::InvalidField, field(name), advice)) }
        };
        let all = |values: &[String], is_valid: fn(&str) -> bool| {
            values.len() <= MAX_VALUES && values.iter().all(|value| is_valid(value))
        };
        let url: TargetUrl = parse_field(&field(".url"), &url)?;
        let (from, until) = (parse_optional(&field(".from"), from)?, parse_optional(&field(".until"), until)?);
        require(url.as_str().len() <= MAX_URL_LENGTH, ".url", "use at most 2,048 bytes")?;
        require(all(&devices, is_device), ".devices", &format!("use up to 64 of {}", DEVICES.join(", ")))?;
        require(all(&languages, is_language), ".languages", "use up to 64 language tags, such as de or pt-BR")?;
        require(all(&countries, is_country), ".countries", "use up to 64 codes of two letters, such as DE")?;
        require(from.zip(until).is_none_or(|(from, until)| from < until), ".until", "use a time after `from`")?;
        let has_condition = devices.len() + languages.len() + countries.len() > 0 || from.or(until).is_some();
        require(has_condition, "", "give the rule `devices`, `languages`, `countries`, `from` or `until`")?;
        Ok(Rule { url, devices, languages, countries, from, until })
    }
}

fn is_device(text: &str) -> bool {
    DEVICES.iter().any(|known| known.eq_ignore_ascii_case(text))
}

fn is_language(text: &str) -> bool {
    let is_part = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_alphanumeric());
    text.len() <= 10 && matches!(text.find('-').unwrap_or(text.len()), 2 | 3) && text.split('-').all(is_part)
}

fn is_country(text: &str) -> bool {
    text.len() == 2 && text.bytes().all(|byte| byte.is_ascii_alphabetic())
}
