//! The campaign builder: the UTM parameters of a target as fields of their own. The rest of the target stays as it is.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use stint_model::domain::target_url::around_query;

const NAMES: [&str; 5] = ["utm_campaign", "utm_source", "utm_medium", "utm_term", "utm_content"];
/// Braces stay, because advertising platforms look for placeholders such as `{{campaign.name}}`.
const RESERVED: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~').remove(b'{').remove(b'}');

/// The URL without these parameters, and their values. One that a field can't show stays in the URL.
pub(super) fn split(url: &str) -> (String, [String; 5]) {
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

/// The URL with those values that aren't empty. They replace the URL's own.
pub(super) fn join(url: &str, values: [&str; 5]) -> String {
    let given: Vec<_> = NAMES.into_iter().zip(values).filter(|(_, value)| !value.is_empty()).collect();
    if given.is_empty() || url.is_empty() {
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

fn with_query(path: &str, parameters: &[&str], fragment: &str) -> String {
    format!("{path}{}{}{fragment}", if parameters.is_empty() { "" } else { "?" }, parameters.join("&"))
}
