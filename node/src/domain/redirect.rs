//! Options with which a link treats visitors differently: a start time, a password, rules, and passing on parts of the
//! request.

use std::collections::HashSet;

use percent_encoding::{CONTROLS, percent_decode_str, utf8_percent_encode};
use serde::{Deserialize, Serialize};

use super::sparse::Fields;
use super::target_url::TargetUrl;
use super::timestamp::UnixMs;

/// The options of a link.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RedirectOptions {
    /// Before this time, the link doesn't redirect.
    pub valid_from: Option<UnixMs>,
    /// The Argon2 hash of the password that visitors need, in the PHC format.
    pub password_hash: Option<String>,
    /// Whether the query of the request is added to the target.
    pub forward_query: bool,
    /// Whether the path after the link's name is added to the target.
    pub forward_path: bool,
    /// Other targets for some visitors. The first rule that matches wins.
    pub rules: Vec<Rule>,
}

/// Another target for visitors who meet all conditions. An empty list is no condition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rule {
    /// The target.
    pub url: TargetUrl,
    /// Operating systems or kinds of devices, such as `ios` or `tablet`.
    pub devices: Vec<String>,
    /// Language tags. `de` also matches `de-AT`.
    pub languages: Vec<String>,
    /// Country codes, such as `DE`.
    pub countries: Vec<String>,
    /// When the rule begins to apply.
    pub from: Option<UnixMs>,
    /// When it no longer applies.
    pub until: Option<UnixMs>,
}

/// What rules know about a visitor. Unknown values are empty.
#[derive(Debug)]
pub struct Visitor<'a> {
    /// The operating system, such as `iOS`.
    pub system: &'a str,
    /// The kind of device, such as `phone`.
    pub device: &'a str,
    /// The preferred language, such as `de-AT`.
    pub language: &'a str,
    /// The country's code.
    pub country: &'a str,
    /// The time of the visit.
    pub at: UnixMs,
}

impl Fields for RedirectOptions {
    const EMPTY: &'static Self =
        &Self { valid_from: None, password_hash: None, forward_query: false, forward_path: false, rules: Vec::new() };
}

impl Rule {
    /// Whether the visitor meets all conditions. Case doesn't matter.
    pub fn matches(&self, visitor: &Visitor<'_>) -> bool {
        let allows = |wanted: &[String], actual: &[&str]| {
            wanted.is_empty() || wanted.iter().any(|wanted| actual.iter().any(|it| it.eq_ignore_ascii_case(wanted)))
        };
        // `zh-Hant-TW` is also `zh-Hant` and `zh`.
        let ends = visitor.language.match_indices('-').map(|(end, _)| end).take(4).chain([visitor.language.len()]);
        let languages: Vec<&str> = ends.map(|end| &visitor.language[..end]).collect();
        allows(&self.devices, &[visitor.system, visitor.device])
            && allows(&self.languages, &languages)
            && allows(&self.countries, &[visitor.country])
            && self.from.is_none_or(|from| from <= visitor.at)
            && self.until.is_none_or(|until| visitor.at < until)
    }
}

/// Adds a path and parameters (`name=value`) of a request to a target. `path` is empty or begins with a slash.
///
/// Visitors can't replace the target's own parameters. `None` if the path could lead above the target's own.
pub fn forward<'a>(target: &TargetUrl, path: &str, parameters: impl Iterator<Item = &'a str>) -> Option<TargetUrl> {
    if percent_decode_str(path).decode_utf8_lossy().split(['/', '\\', ';']).any(|segment| segment == "..") {
        return None;
    }
    // Each app has its own syntax.
    if !target.is_web() {
        return Some(target.clone());
    }
    let (url, fragment) = target.as_str().split_at(target.as_str().find('#').unwrap_or(target.as_str().len()));
    let (base, query) = url.split_at(url.find('?').unwrap_or(url.len()));
    let base = if path.is_empty() { base } else { base.trim_end_matches('/') };
    let own: HashSet<String> = parameter_names(query.trim_start_matches('?')).collect();
    // `page` would replace `page[size]` and vice versa, but `page[number]` would not.
    let stem = |name: &str| name.split('[').next().unwrap_or_default().to_owned();
    let stems: HashSet<String> = own.iter().map(|name| stem(name)).collect();
    let is_own = |parameter| {
        parameter_names(parameter)
            .any(|name| own.contains(&name) || own.contains(&stem(&name)) || stems.contains(&name))
    };
    let mut query = query.to_owned();
    for parameter in parameters.filter(|parameter| !parameter.is_empty() && !is_own(*parameter)) {
        query.push(if query.is_empty() { '?' } else { '&' });
        query.push_str(parameter);
    }
    let url = format!("{base}{path}{query}{fragment}");
    Some(TargetUrl::from_stored(&utf8_percent_encode(&url, CONTROLS).to_string()))
}

/// The names in a query, without the differences that some servers ignore: ASP.NET ignores case, PHP reads `a.b`, `a[b`
/// and `+a+b` as `a_b`, and older libraries also split at `;`.
fn parameter_names(query: &str) -> impl Iterator<Item = String> {
    query.split(['&', ';']).filter(|parameter| !parameter.is_empty()).map(|parameter| {
        let name = percent_decode_str(parameter.split('=').next().unwrap_or_default()).decode_utf8_lossy();
        let name = name.split('\0').next().unwrap_or_default().trim_start_matches(['+', ' ']).to_lowercase();
        let has_index = name.split_once('[').is_some_and(|(_, rest)| rest.contains(']'));
        name.replace(|c| matches!(c, '+' | ' ' | '.') || (c == '[' && !has_index), "_")
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_parameter_is_dropped_if_any_server_could_take_it_for_one_of_the_target() {
        let target: TargetUrl = "https://a.example/?own=1&a+b=1&page[size]=1".parse().unwrap();
        let own = ["OWN=2", "own[]=2", "own%5Bx%5D=2", "x=1;own=2", "+own=2", "own%00x=2"];
        for parameter in own.into_iter().chain(["a%20b=2", "a.b=2", "a_b=2", "a[b=2", "page=2", "page%5Bsize%5D=2"]) {
            assert_eq!(forward(&target, "", [parameter].into_iter()).as_ref(), Some(&target), "{parameter}");
        }
        let others = "owner=2&x=a;b;&page[number]=2";
        assert_eq!(forward(&target, "", others.split('&')).unwrap().as_str(), format!("{target}&{others}"));
    }

    proptest! {
        #[test]
        fn a_forwarded_request_stays_below_its_target(
            target in r"https://a\.example(/|/base|/base/)?(\?own=1)?(#top)?",
            path in r"/(/|\\|\.|%2e|%2E|%2f|@|:|b|é){0,8}",
            query in "(own|%6fwn|x|=|&|/|@){0,6}",
        ) {
            let target: TargetUrl = target.parse().unwrap();
            let Some(forwarded) = forward(&target, &path, query.split('&')) else { return Ok(()) };
            prop_assert!(forwarded.as_str().is_ascii());
            prop_assert_eq!(forwarded.authority(), target.authority());
            prop_assert!(forwarded.path().starts_with(&target.path()), "{forwarded}");
            if target.as_str().contains("own") {
                let url = url::Url::parse(forwarded.as_str()).unwrap();
                prop_assert_eq!(url.query_pairs().filter(|(name, _)| name == "own").count(), 1);
            }
        }
    }
}
