//! Headings that hint at protection, but aren't clear enough to import their columns without asking.

use super::columns::plain;

/// Parts of headings of columns with protection.
pub(super) const PROTECTING: &str = "passw expir ablauf banned disabled deleted archived protected";
/// Whole headings of columns with protection, and the fields that they can be.
pub(super) const PROTECTING_WORDS: [(&str, &str); 5] = [
    ("end ends ende endson endtime until deadline gültigbis gueltigbis enddatum", "expires_at"),
    ("start starts startson starttime golive golivedate launch launchdate gültigab gueltigab startdatum", "valid_from"),
    ("pin passcode passphrase kennwort pwd", "password"),
    ("private isprivate hidden locked offline gesperrt deaktiviert", "disabled"),
    (OPENING, "enabled or valid_from"),
];
/// Whole headings of columns in which "no" protects a link.
pub(super) const OPENING: &str = "live islive public ispublic published online aktiv";

pub(super) fn is_among(heading: &str, words: &str) -> bool {
    words.split_ascii_whitespace().any(|word| word == heading)
}

/// The fields that a column with this heading probably is.
pub(super) fn fitting_fields(heading: &str) -> &'static str {
    let heading = plain(heading);
    let has = |parts: &str| parts.split_ascii_whitespace().any(|part| heading.contains(part));
    match PROTECTING_WORDS.into_iter().find(|(words, _)| is_among(&heading, words)) {
        Some((_, fields)) => fields,
        None if has("passw protected") => "password",
        None if has("expir ablauf") => "expires_at",
        None if has("deleted") => "deleted",
        None if has(PROTECTING) => "disabled",
        None if has("status") => "title or tags",
        None => "alias, short_url or url",
    }
}
