//! Options with which a link treats visitors differently: a start time, a password, rules, and passing on parts of the
//! request.

pub mod codes;
mod parameters;
pub mod social;
pub mod sparse;
mod status;

use percent_encoding::{CONTROLS, percent_decode_str, utf8_percent_encode};
use serde::{Deserialize, Serialize};

use self::parameters::without_own;
use self::social::SocialPreview;
use self::sparse::Fields;
pub use self::status::{BadRedirectStatus, RedirectStatus};
use super::target_url::TargetUrl;
use crate::values::timestamp::UnixMs;

/// How many parts of a visitor's language are compared. The script and the region are among the first four.
const MAX_LANGUAGE_PARTS: usize = 5;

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
    /// `None` stands for the setting `http.redirect_status`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub redirect_status: Option<RedirectStatus>,
    /// What preview crawlers get instead of the redirect.
    #[serde(skip_serializing_if = "SocialPreview::is_empty")]
    pub social: SocialPreview,
    /// Where visitors go once the link has expired or is used up.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expired_url: Option<TargetUrl>,
}

/// Another target for visitors who meet all conditions. An empty list is no condition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rule {
    pub url: TargetUrl,
    /// Operating systems or kinds of devices, such as `ios` or `tablet`.
    pub devices: Vec<String>,
    /// Language tags. `de` also matches `de-AT`, and `zh-TW` matches `zh-Hant-TW`.
    pub languages: Vec<String>,
    /// Country codes, such as `DE`.
    pub countries: Vec<String>,
    /// When the rule begins to apply.
    pub from: Option<UnixMs>,
    /// When the rule stops applying.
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
    const EMPTY: &'static Self = &Self {
        valid_from: None,
        password_hash: None,
        forward_query: false,
        forward_path: false,
        rules: Vec::new(),
        redirect_status: None,
        social: SocialPreview::NONE,
        expired_url: None,
    };
}

/// A rule that takes the visitors who would otherwise get the link's own target.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CatchAll<'a> {
    pub index: usize,
    pub rule: &'a Rule,
    /// Since when the same rules have decided, if that is known.
    pub since: Option<UnixMs>,
    /// Whether earlier rules still take some visitors.
    pub has_exceptions: bool,
}

impl RedirectOptions {
    /// The rule that decides where this visitor goes, with its index.
    pub fn rule_for(&self, visitor: &Visitor<'_>) -> Option<(usize, &Rule)> {
        self.rules.iter().enumerate().find(|(_, rule)| rule.matches(visitor))
    }

    /// The rule because of which nobody gets the link's own target at this time, if there is one.
    pub fn catch_all(&self, at: UnixMs) -> Option<CatchAll<'_>> {
        // A visitor of whom nothing is known matches only rules that match everybody.
        let (index, rule) = self.rule_for(&Visitor { system: "", device: "", language: "", country: "", at })?;
        let earlier = &self.rules[..index];
        let last_end = earlier.iter().filter_map(|earlier| earlier.until).filter(|until| *until <= at).max();
        let has_exceptions = earlier.iter().any(|earlier| earlier.is_in_force(at));
        Some(CatchAll { index, rule, since: rule.from.max(last_end), has_exceptions })
    }
}

impl Rule {
    /// Whether the visitor meets all conditions. Case doesn't matter.
    pub fn matches(&self, visitor: &Visitor<'_>) -> bool {
        let allows = |wanted: &[String], actual: &[&str]| {
            wanted.is_empty() || wanted.iter().any(|wanted| actual.iter().any(|it| it.eq_ignore_ascii_case(wanted)))
        };
        let language: Vec<&str> = visitor.language.split('-').take(MAX_LANGUAGE_PARTS).collect();
        allows(&self.devices, &[visitor.system, visitor.device])
            && (self.languages.is_empty() || self.languages.iter().any(|wanted| is_language(wanted, &language)))
            && allows(&self.countries, &[visitor.country])
            && self.is_in_force(visitor.at)
    }

    fn is_in_force(&self, at: UnixMs) -> bool {
        self.from.is_none_or(|from| from <= at) && self.until.is_none_or(|until| at < until)
    }
}

/// Whether a language tag begins like `wanted`, and has all its other parts in the same order (RFC 4647, 3.3.2).
fn is_language(wanted: &str, tag: &[&str]) -> bool {
    let (mut wanted, mut parts) = (wanted.split('-'), tag.iter());
    wanted.next().zip(parts.next()).is_some_and(|(wanted, part)| wanted.eq_ignore_ascii_case(part))
        && wanted.all(|wanted| {
            // A single letter begins an extension, whose parts have other meanings.
            let found = parts.find(|part| part.len() == 1 || wanted.eq_ignore_ascii_case(part));
            found.is_some_and(|part| wanted.eq_ignore_ascii_case(part))
        })
}

/// Appends a request's path and parameters (`name=value`) to a target. `path` is empty or begins with a slash.
///
/// Visitors can't replace the target's own parameters. `None` if `path` has a `..` segment.
pub fn forward<'a>(target: &TargetUrl, path: &str, parameters: impl Iterator<Item = &'a str>) -> Option<TargetUrl> {
    if percent_decode_str(path).decode_utf8_lossy().split(['/', '\\', ';']).any(|segment| segment == "..") {
        return None;
    }
    // URLs of apps have their own syntax, so nothing is appended to them.
    if !target.is_web() {
        return Some(target.clone());
    }
    let (url, fragment) = target.as_str().split_at(target.as_str().find('#').unwrap_or(target.as_str().len()));
    let (base, query) = url.split_at(url.find('?').unwrap_or(url.len()));
    let base = if path.is_empty() { base } else { base.trim_end_matches('/') };
    // The target is printable ASCII already, so only what the visitor sent is encoded.
    let mut url = String::with_capacity(target.as_str().len() + path.len());
    url.push_str(base);
    url.extend(utf8_percent_encode(path, CONTROLS));
    url.push_str(query);
    for (number, parameter) in without_own(query.trim_start_matches('?'), parameters).into_iter().enumerate() {
        url.push(if number == 0 && query.is_empty() { '?' } else { '&' });
        url.extend(utf8_percent_encode(parameter, CONTROLS));
    }
    url.push_str(fragment);
    Some(TargetUrl::from_stored(&url))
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

    #[test]
    fn a_language_matches_tags_that_have_all_its_parts() {
        for (wanted, matching, other) in [
            ("zh-TW", "zh-hant-tw", "zh-Hant-HK"),
            ("zh-Hant", "zh-Hant-TW", "zh-Hans-TW"),
            ("de", "DE-at", "den"),
            ("de-CH", "de-CH-1996", "de-x-ch"),
            ("en-US", "en-US", "en"),
            ("es", "es", "ca-ES"),
        ] {
            let matches = |tag: &str| is_language(wanted, &tag.split('-').collect::<Vec<_>>());
            assert!(matches(matching) && !matches(other), "{wanted}");
        }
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
