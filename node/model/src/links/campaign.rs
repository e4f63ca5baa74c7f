//! The campaign of a link: the UTM parameters of its target, which its other targets follow. The form, imports and
//! updates from a table all use this rule. The rest of a target stays as it is.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

use super::link::LinkContent;
use super::ports::link_store::LinkChange;
use super::redirect::Rule;
use super::target_url::{TargetUrl, around_query, takes_campaign};

const NAMES: [&str; 5] = ["utm_campaign", "utm_source", "utm_medium", "utm_term", "utm_content"];
/// The characters to percent-encode. Braces stay, for advertising platforms' placeholders such as `{{campaign.name}}`.
const RESERVED: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~').remove(b'{').remove(b'}');

/// Splits a URL into the URL without UTM parameters, and their values in the order of [`NAMES`]. A parameter that a
/// text input can't hold, such as invalid UTF-8, stays in the URL.
pub fn split(url: &str) -> (String, [String; 5]) {
    let (mut values, (path, query, fragment)) = (<[String; 5]>::default(), around_query(url));
    let mut take = |parameter: &str| {
        let (name, value) = parameter.split_once('=')?;
        let field = &mut values[NAMES.iter().position(|known| *known == name)?];
        let value = percent_decode_str(&value.replace('+', " ")).decode_utf8().ok()?.into_owned();
        let fits = field.is_empty() && !value.is_empty() && value.trim() == value && !value.contains(char::is_control);
        fits.then(|| *field = value)
    };
    let others: Vec<&str> = query.split('&').filter(|parameter| take(parameter).is_none()).collect();
    let is_plain = values.iter().all(String::is_empty);
    (if is_plain { url.to_owned() } else { with_query(path, &others, fragment) }, values)
}

/// Adds the non-empty UTM `values` to the URL, replacing parameters with the same names.
pub fn join(url: &str, values: [&str; 5]) -> String {
    let given: Vec<_> = NAMES.into_iter().zip(values).filter(|(_, value)| !value.is_empty()).collect();
    if given.is_empty() || url.is_empty() || !takes_campaign(url) {
        return url.to_owned();
    }
    let (path, query, fragment) = around_query(url);
    let added: Vec<_> =
        given.iter().map(|(name, value)| format!("{name}={}", utf8_percent_encode(value, RESERVED))).collect();
    let stays = |old: &&str| !old.is_empty() && given.iter().all(|(name, _)| old.split('=').next() != Some(name));
    with_query(
        path,
        &query.split('&').filter(stays).chain(added.iter().map(String::as_str)).collect::<Vec<_>>(),
        fragment,
    )
}

/// Builds the target from the submitted `url` and UTM fields `typed`. `old_url` and `old` are their initial values.
///
/// A UTM parameter that was pasted with the URL overrides an unedited field. A pasted `utm_campaign` drops all unedited
/// fields, because they belong to the old campaign.
pub fn target(url: &str, typed: [&str; 5], old_url: &str, old: [&str; 5]) -> String {
    let is_pasted = |name| value_in(url, name).is_some_and(|value| Some(value) != value_in(old_url, name));
    let yields = |at: usize| typed[at] == old[at] && (is_pasted(NAMES[0]) || is_pasted(NAMES[at]));
    join(url, std::array::from_fn(|at| if yields(at) { "" } else { typed[at] }))
}

/// Another target of a link, after the link's own has changed from `old` to `new`: with the campaign of `new`.
pub fn with_campaign(url: &str, old: &str, new: &str) -> String {
    follow(url, &split(old).1, &split(new).1)
}

/// What the rules and the address for afterwards become when the link's target changes to `new`. `others` has them
/// before that. They stay as they are if one of the link's targets lacks its campaign, because somebody has chosen that.
pub fn change_of_other_targets(link: &LinkContent, others: &LinkContent, new: &TargetUrl) -> LinkChange {
    let old = link.url.as_str();
    if link.targets().any(|url| with_campaign(url.as_str(), old, old) != url.as_str()) {
        return LinkChange::default();
    }
    // With the campaign, a target may become too long.
    let follow =
        |url: &TargetUrl| with_campaign(url.as_str(), old, new.as_str()).parse().unwrap_or_else(|_| url.clone());
    let rules: Vec<_> =
        others.options.rules.iter().map(|rule| Rule { url: follow(&rule.url), ..rule.clone() }).collect();
    let expired_url = others.options.expired_url.as_ref().map(follow);
    let mut change = LinkChange::default();
    if rules != others.options.rules {
        change.rules = Some(rules);
    }
    if expired_url != others.options.expired_url {
        change.expired_url = Some(expired_url);
    }
    change
}

/// Updates a rule's target after the link's UTM values have changed from `old` to `new`. Values that the rule overrides
/// are kept. The URL stays unchanged if it has another `utm_campaign`, or is an app's URL with its own syntax.
fn follow(url: &str, old: &[String; 5], new: &[String; 5]) -> String {
    let (rest, own) = split(url);
    let is_own = |at: usize| !own[at].is_empty() && own[at] != old[at];
    let values: [&str; 5] = std::array::from_fn(|at| if is_own(at) { own[at].as_str() } else { new[at].as_str() });
    let is_page = url.parse::<TargetUrl>().is_ok_and(|url| url.is_web());
    if !is_page || (is_own(0) && own[0] != new[0]) || own == values { url.to_owned() } else { join(&rest, values) }
}

fn value_in<'a>(url: &'a str, name: &str) -> Option<&'a str> {
    around_query(url).1.split('&').find_map(|parameter| parameter.strip_prefix(name)?.strip_prefix('='))
}

fn with_query(path: &str, parameters: &[&str], fragment: &str) -> String {
    format!("{path}{}{}{fragment}", if parameters.is_empty() { "" } else { "?" }, parameters.join("&"))
}
