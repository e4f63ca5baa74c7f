//! The country and language codes that redirect rules can use. A rule with any other code would never match.

/// ISO 3166-1, and `XK`, which databases of addresses use for Kosovo. Sorted, with a space after each code.
const COUNTRIES: &str = "\
    AD AE AF AG AI AL AM AO AQ AR AS AT AU AW AX AZ BA BB BD BE BF BG BH BI BJ BL BM BN BO BQ BR BS BT BV BW BY BZ CA \
    CC CD CF CG CH CI CK CL CM CN CO CR CU CV CW CX CY CZ DE DJ DK DM DO DZ EC EE EG EH ER ES ET FI FJ FK FM FO FR GA \
    GB GD GE GF GG GH GI GL GM GN GP GQ GR GS GT GU GW GY HK HM HN HR HT HU ID IE IL IM IN IO IQ IR IS IT JE JM JO JP \
    KE KG KH KI KM KN KP KR KW KY KZ LA LB LC LI LK LR LS LT LU LV LY MA MC MD ME MF MG MH MK ML MM MN MO MP MQ MR MS \
    MT MU MV MW MX MY MZ NA NC NE NF NG NI NL NO NP NR NU NZ OM PA PE PF PG PH PK PL PM PN PR PS PT PW PY QA RE RO RS \
    RU RW SA SB SC SD SE SG SH SI SJ SK SL SM SN SO SR SS ST SV SX SY SZ TC TD TF TG TH TJ TK TL TM TN TO TR TT TV TW \
    TZ UA UG UM US UY UZ VA VC VE VG VI VN VU WF WS XK YE YT ZA ZM ZW ";
/// ISO 639-1, with obsolete codes that some devices still send. Sorted, with a space after each code.
const LANGUAGES: &str = "\
    aa ab ae af ak am an ar as av ay az ba be bg bh bi bm bn bo br bs ca ce ch co cr cs cu cv cy da de dv dz ee el en \
    eo es et eu fa ff fi fj fo fr fy ga gd gl gn gu gv ha he hi ho hr ht hu hy hz ia id ie ig ii ik in io is it iu iw \
    ja ji jv jw ka kg ki kj kk kl km kn ko kr ks ku kv kw ky la lb lg li ln lo lt lu lv mg mh mi mk ml mn mo mr ms mt \
    my na nb nd ne ng nl nn no nr nv ny oc oj om or os pa pi pl ps pt qu rm rn ro ru rw sa sc sd se sg sh si sk sl sm \
    sn so sq sr ss st su sv sw ta te tg th ti tk tl tn to tr ts tt tw ty ug uk ur uz ve vi vo wa wo xh yi yo za zh zu ";
/// Frequent mistakes, with the code that is meant.
const MEANT_COUNTRIES: [(&str, &str); 8] =
    [("UK", "GB"), ("EN", "GB"), ("EL", "GR"), ("JA", "JP"), ("KO", "KR"), ("ZH", "CN"), ("DA", "DK"), ("CS", "CZ")];
const MEANT_LANGUAGES: [(&str, &str); 10] = [
    ("jp", "ja"),
    ("cn", "zh"),
    ("dk", "da"),
    ("cz", "cs"),
    ("gr", "el"),
    ("ua", "uk"),
    ("vn", "vi"),
    ("il", "he"),
    ("us", "en-US"),
    ("gb", "en-GB"),
];

/// A code that doesn't exist.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("no {what} has the code `{code}`; use {advice}")]
pub struct UnknownCode {
    what: &'static str,
    code: String,
    advice: String,
}

/// Checks the code of a country, in any case.
///
/// # Errors
/// [`UnknownCode`], with the right code if the mistake is a frequent one.
pub fn check_country(code: &str) -> Result<(), UnknownCode> {
    if has(COUNTRIES, &code.to_ascii_uppercase()) {
        return Ok(());
    }
    let advice = meant(&MEANT_COUNTRIES, code).unwrap_or_else(|| "a code of ISO 3166-1, such as DE".to_owned());
    Err(UnknownCode { what: "country", code: code.to_owned(), advice })
}

/// Checks the language and the country in a tag such as `pt-BR`, if they have two letters.
///
/// # Errors
/// [`UnknownCode`], with the right code if the mistake is a frequent one.
pub fn check_language(tag: &str) -> Result<(), UnknownCode> {
    // A single letter begins an extension, whose parts have other meanings.
    let mut parts = tag.split('-').take_while(|part| part.len() > 1);
    if let Some(code) = parts.next().filter(|code| code.len() == 2 && !has(LANGUAGES, &code.to_ascii_lowercase())) {
        let advice = meant(&MEANT_LANGUAGES, code).unwrap_or_else(|| "a code of ISO 639, such as de".to_owned());
        return Err(UnknownCode { what: "language", code: code.to_owned(), advice });
    }
    parts.filter(|part| part.len() == 2).try_for_each(check_country)
}

fn has(codes: &str, code: &str) -> bool {
    codes.as_bytes().as_chunks::<3>().0.binary_search_by(|known| known[..2].cmp(code.as_bytes())).is_ok()
}

fn meant(mistakes: &[(&str, &str)], code: &str) -> Option<String> {
    mistakes.iter().find(|(wrong, _)| wrong.eq_ignore_ascii_case(code)).map(|(_, right)| format!("`{right}`"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_listed_code_is_found_and_every_suggestion_is_valid() {
        assert_eq!(COUNTRIES.split_whitespace().filter(|code| check_country(code).is_ok()).count(), 250);
        assert!(
            LANGUAGES.split_whitespace().chain(["fil", "es-419", "zh-Hant-TW"]).all(|tag| check_language(tag).is_ok())
        );
        assert!(
            MEANT_COUNTRIES.iter().all(|(wrong, right)| check_country(wrong).is_err() && check_country(right).is_ok())
        );
        assert!(
            MEANT_LANGUAGES
                .iter()
                .all(|(wrong, right)| check_language(wrong).is_err() && check_language(right).is_ok())
        );
    }
}
