//! Adds the cells of columns such as `utm_source` to a target.

use std::collections::{HashMap, HashSet};

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use stint_model::links::target_url::{around_query, takes_campaign};

use super::notes::Note;
use crate::address::decode;
use crate::field::plain;
use crate::plan::headings::words;

/// The characters to percent-encode in a UTM value. Braces stay, because ad platforms fill in `{placeholders}`.
const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'{').remove(b'}').remove(b'-').remove(b'_').remove(b'.');

/// The parameter of a column: `utm_source` for `UTM Source`, and also for `Source`.
pub(super) fn parameter(heading: &str) -> String {
    if plain(heading) == "campaignname" {
        return "utm_campaign".to_owned();
    }
    let words = words(heading).join("_");
    format!("utm_{}", utf8_percent_encode(words.trim_start_matches("utm").trim_start_matches('_'), ENCODED))
}

/// Appends the parameters `more` to the URL's query, before its fragment.
fn with_query(url: &str, more: &str) -> String {
    let (path, query, fragment) = around_query(url);
    let between = if query.is_empty() || query.ends_with('&') { "" } else { "&" };
    if more.is_empty() { url.to_owned() } else { format!("{path}?{query}{between}{more}{fragment}") }
}

/// Merges the query `own` into the URL. Its parameters replace the URL's parameters of the same name.
pub(super) fn overridden(url: &str, own: &str) -> String {
    if own.is_empty() {
        return url.to_owned();
    }
    let (path, query, fragment) = around_query(url);
    let names: HashSet<_> = own.split('&').map(|part| part.split('=').next()).collect();
    let stays = |part: &&str| !part.is_empty() && !names.contains(&part.split('=').next());
    let parts: Vec<_> = query.split('&').filter(stays).chain([own]).collect();
    format!("{path}?{}{fragment}", parts.join("&"))
}

/// Adds UTM parameters to the target. A parameter that the target already has keeps its value.
pub(super) fn add(url: &str, parameters: &[(String, String)], notes: &mut Vec<Note>) -> String {
    if !takes_campaign(url) {
        notes.push(Note::CampaignLeftOut);
        return url.to_owned();
    }
    let readable = |value: &str| decode(&value.replace('+', " ")).into_owned();
    let own: HashMap<&str, &str> = around_query(url).1.split('&').filter_map(|part| part.split_once('=')).collect();
    let mut added = Vec::new();
    for (name, value) in parameters {
        match own.get(name.as_str()) {
            Some(own) => notes.extend((readable(own) != readable(value)).then_some(Note::OtherCampaign)),
            None => added.push(format!("{name}={}", utf8_percent_encode(&decode(value), ENCODED))),
        }
    }
    with_query(url, &added.join("&"))
}
