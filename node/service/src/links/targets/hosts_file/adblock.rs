//! Parses the lines of Adblock lists. Only rules that block a whole site count. Most other rules name a harmless host,
//! to hide a part of its pages, or to block one of its paths, or its scripts on other sites.

use stint_model::links::hosts::HostPattern;

/// The options with which a rule still applies to everybody who opens the site.
const WHOLE_SITE: [&str; 5] = ["all", "doc", "document", "important", CANCELS];
/// The option that disables another rule: `||a.example^$badfilter` cancels `||a.example^`.
const CANCELS: &str = "badfilter";

/// A line of an Adblock list.
pub(super) enum Rule {
    Comment,
    /// These hosts are listed.
    Site(HostPattern),
    /// These hosts are excluded from the list, whatever the other lines say.
    Exception(HostPattern),
    /// A rule that affects only a part of a site. It is ignored.
    Other,
}

/// Whether the whole file is an Adblock list, and not just a few of its lines.
pub(super) fn is_list(text: &str) -> bool {
    let lines = || text.lines().map(str::trim).filter(|line| !line.is_empty());
    lines().take(20).any(|line| line.starts_with("[Adblock") || line.starts_with("! Title:"))
        || 2 * lines().filter(|line| line.starts_with("||")).count() > lines().count()
}

/// Reads a trimmed line. `None` if it is to be read as a pattern, or as a line of a hosts file.
pub(super) fn rule(line: &str, is_in_list: bool) -> Option<Rule> {
    let word = line.split_whitespace().next()?;
    if word.starts_with('!') || word.starts_with("[Adblock") {
        Some(Rule::Comment)
    } else if let Some(rule) = word.strip_prefix("@@") {
        Some(site(rule).map_or(Rule::Other, |(pattern, _)| Rule::Exception(pattern)))
    } else if word.starts_with('|') {
        Some(match site(word) {
            Some((pattern, false)) => Rule::Site(pattern),
            Some((pattern, true)) => Rule::Exception(pattern),
            None => Rule::Other,
        })
    } else if word.starts_with('#') {
        None
    } else {
        // In an Adblock list, `.ad.` or `*.gif` matches a part of a URL. As a host pattern, it would match whole
        // domains.
        let is_host = || is_name(word) && word.contains('.') && !word.contains(['*', '#', '/', '$', '^']);
        (is_cosmetic(word) || (is_in_list && !is_host())).then_some(Rule::Other)
    }
}

/// The hosts of `||domain^` or `|host^`, and whether the rule cancels another one.
fn site(rule: &str) -> Option<(HostPattern, bool)> {
    let (address, options) = rule.split_once('$').unwrap_or((rule, "all"));
    let address = address.strip_prefix('|')?.trim_end_matches('|').strip_suffix('^')?;
    let (dot, name) = address.strip_prefix('|').map_or(("", address), |name| (".", name));
    if !is_name(name.trim_start_matches("*.")) || !options.split(',').all(|option| WHOLE_SITE.contains(&option)) {
        return None;
    }
    Some((format!("{dot}{name}").parse().ok()?, options.split(',').any(|option| option == CANCELS)))
}

fn is_name(text: &str) -> bool {
    text.starts_with(char::is_alphanumeric) && text.ends_with(char::is_alphanumeric)
}

/// Whether the rule changes the pages of the hosts at its beginning, as in `example.com##.ad` or `example.com#@$#…`.
fn is_cosmetic(rule: &str) -> bool {
    rule.split_once('#').is_some_and(|(_, rest)| rest.trim_start_matches(['@', '?', '$', '%']).starts_with('#'))
}
