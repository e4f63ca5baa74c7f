//! Column headings that hint at an access restriction (a password, an expiry, a disabled link), but aren't clear enough
//! to import their columns without asking.

use crate::field::{Field, has_part, is_among, plain};

/// Substrings of column headings that suggest an access restriction, each with the link fields that the
/// column may hold.
const PARTS: [(&str, &[Field]); 4] = [
    ("passw protected", &[Field::Password]),
    ("expir ablauf", &[Field::ExpiresAt]),
    ("deleted", &[Field::Deleted]),
    ("banned disabled archived", &[Field::Disabled]),
];
/// Column headings that suggest an access restriction. Within a longer heading, such as `Promo end`, these words count
/// only if a cell has the kind of value that the `Sign` names, such as a date.
const WORDS: [(&str, Sign, &[Field]); 5] = [
    ("end ends ende endson endtime until deadline gültigbis gueltigbis enddatum", Sign::Date, &[Field::ExpiresAt]),
    (
        "start starts startson starttime golive golivedate launch launchdate gültigab gueltigab startdatum",
        Sign::FutureDate,
        &[Field::ValidFrom],
    ),
    ("passcode passphrase kennwort pwd secret", Sign::Anything, &[Field::Password]),
    ("pin", Sign::Number, &[Field::Password]),
    ("private isprivate hidden locked offline gesperrt deaktiviert", Sign::Yes, &[Field::Disabled]),
];
/// Headings of columns in which "no" means that visitors can't follow the link.
const OPENING: &str = "live islive public ispublic published online aktiv";
/// Words that turn `from` or `to` into a link's start or expiry, as in `valid from`.
const WORKING: &str = "valid good active available live visible gültig gueltig aktiv";

/// The kind of cell value that shows that access to a link is restricted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Sign {
    /// Any value except "no" and "never".
    Anything,
    AnythingButYes,
    /// Any status except those of a working link.
    Status,
    Yes,
    Number,
    Date,
    FutureDate,
}

/// The words of `Promo end`, `promo_end` or `promoEnd`, in lower case.
pub(crate) fn words(heading: &str) -> Vec<String> {
    let (mut spaced, mut after_small) = (String::new(), false);
    for character in heading.chars() {
        if after_small && character.is_uppercase() {
            spaced.push(' ');
        }
        spaced.extend(character.to_lowercase());
        after_small = character.is_lowercase();
    }
    spaced.split(|c: char| !c.is_alphanumeric()).filter(|word| !word.is_empty()).map(str::to_owned).collect()
}

/// Like [`protection`], but also for the headings that are clear enough to be imported from a header row.
pub(crate) fn any_protection(heading: &str) -> Option<(Sign, &'static [Field])> {
    Some(match Field::named(heading) {
        Some(Field::Password) => (Sign::Anything, &[Field::Password]),
        Some(Field::ValidFrom) => (Sign::Anything, &[Field::ValidFrom]),
        Some(Field::ExpiresAt) => (Sign::Anything, &[Field::ExpiresAt]),
        Some(Field::MaxVisits) => (Sign::Anything, &[Field::MaxVisits]),
        Some(Field::Disabled) => (Sign::Anything, &[Field::Disabled]),
        Some(Field::Enabled) => (Sign::AnythingButYes, &[Field::Enabled]),
        Some(Field::Status) => (Sign::Status, &[Field::Status]),
        Some(Field::HasOptions) => (Sign::Yes, &[Field::HasOptions]),
        _ => return protection(heading),
    })
}

/// If the heading suggests an access restriction, such as an expiry: which cell values confirm that, and which link
/// fields the column may hold.
pub(crate) fn protection(heading: &str) -> Option<(Sign, &'static [Field])> {
    let (words, heading) = (words(heading), plain(heading));
    // Columns such as `banned_by_id` and `expired_url` don't restrict a link themselves.
    if heading.ends_with("byid") || Field::named(&heading) == Some(Field::ExpiredUrl) {
        return None;
    }
    if is_among(&heading, OPENING) {
        return Some((Sign::AnythingButYes, &[Field::Enabled, Field::ValidFrom]));
    }
    let whole = WORDS.into_iter().find(|(known, ..)| is_among(&heading, known)).map(|(.., fields)| fields);
    let part = || PARTS.into_iter().find(|(parts, _)| has_part(&heading, parts)).map(|(_, fields)| fields);
    if let Some(fields) = whole.or_else(part) {
        return Some((Sign::Anything, fields));
    }
    let has_word = |known: &str| words.iter().any(|word| is_among(word, known));
    if has_word("max maximum limit") && has_part(&heading, "uses usage click visit view hit redirect scan") {
        return Some((Sign::Number, &[Field::MaxVisits]));
    }
    if has_word(WORKING) && has_word("to till til through thru bis") {
        return Some((Sign::Date, &[Field::ExpiresAt]));
    }
    if has_word(WORKING) && has_word("from after since ab") {
        return Some((Sign::FutureDate, &[Field::ValidFrom]));
    }
    WORDS.into_iter().find(|(known, ..)| has_word(known)).map(|(_, sign, fields)| (sign, fields))
}
