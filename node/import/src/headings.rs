//! Headings that hint at protection, but aren't clear enough to import their columns without asking.

use super::columns::plain;

/// Parts of headings of columns with protection, and the fields that they can be.
const PARTS: [(&str, &str); 4] = [
    ("passw protected", "password"),
    ("expir ablauf", "expires_at"),
    ("deleted", "deleted"),
    ("banned disabled archived", "disabled"),
];
/// Whole headings of such columns. As one word of a longer heading, they count only with a fitting cell.
const WORDS: [(&str, Sign, &str); 5] = [
    ("end ends ende endson endtime until deadline gültigbis gueltigbis enddatum", Sign::Date, "expires_at"),
    (
        "start starts startson starttime golive golivedate launch launchdate gültigab gueltigab startdatum",
        Sign::FutureDate,
        "valid_from",
    ),
    ("passcode passphrase kennwort pwd secret", Sign::Anything, "password"),
    ("pin", Sign::Number, "password"),
    ("private isprivate hidden locked offline gesperrt deaktiviert", Sign::Yes, "disabled"),
];
/// Whole headings of columns in which "no" protects a link.
const OPENING: &str = "live islive public ispublic published online aktiv";
/// Words that make a start or an end of a word such as `from` or `to`.
const WORKING: &str = "valid good active available live visible gültig gueltig aktiv";

/// The cells that protect a link.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Sign {
    /// All but "no" and "never".
    Anything,
    AnythingButYes,
    Yes,
    Number,
    Date,
    FutureDate,
}

pub(super) fn is_among(heading: &str, words: &str) -> bool {
    words.split_ascii_whitespace().any(|word| word == heading)
}

pub(super) fn has_part(heading: &str, parts: &str) -> bool {
    parts.split_ascii_whitespace().any(|part| heading.contains(part))
}

/// The words of `Promo end`, `promo_end` or `promoEnd`, in lower case.
pub(super) fn words(heading: &str) -> Vec<String> {
    let (mut spaced, mut after_small) = (String::new(), false);
    for character in heading.chars() {
        spaced.extend((after_small && character.is_uppercase()).then_some(' '));
        spaced.extend(character.to_lowercase());
        after_small = character.is_lowercase();
    }
    spaced.split(|c: char| !c.is_alphanumeric()).filter(|word| !word.is_empty()).map(str::to_owned).collect()
}

/// Which cells under this heading would protect a link, and the fields that they can be.
pub(super) fn protection(heading: &str) -> Option<(Sign, &'static str)> {
    let (words, heading) = (words(heading), plain(heading));
    // Who has banned a link, and where an expired one leads.
    if heading.ends_with("byid") || heading == "expiredurl" {
        return None;
    }
    if is_among(&heading, OPENING) {
        return Some((Sign::AnythingButYes, "enabled or valid_from"));
    }
    let whole = WORDS.into_iter().find(|(known, ..)| is_among(&heading, known)).map(|(.., fields)| fields);
    let part = || PARTS.into_iter().find(|(parts, _)| has_part(&heading, parts)).map(|(_, fields)| fields);
    if let Some(fields) = whole.or_else(part) {
        return Some((Sign::Anything, fields));
    }
    let has_word = |known: &str| words.iter().any(|word| is_among(word, known));
    if has_word("max maximum limit") && has_part(&heading, "uses usage click visit view hit redirect scan") {
        return Some((Sign::Number, "max_visits"));
    }
    if has_word(WORKING) && has_word("to till til through thru bis") {
        return Some((Sign::Date, "expires_at"));
    }
    if has_word(WORKING) && has_word("from after since ab") {
        return Some((Sign::FutureDate, "valid_from"));
    }
    WORDS.into_iter().find(|(known, ..)| has_word(known)).map(|(_, sign, fields)| (sign, fields))
}

/// The fields that a column with this heading probably is.
pub(super) fn fitting_fields(heading: &str) -> &'static str {
    match protection(heading) {
        Some((_, fields)) => fields,
        None if plain(heading).contains("status") => "title or tags",
        None => "alias, short_url or url",
    }
}
