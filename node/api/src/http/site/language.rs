//! The languages of the pages for visitors, and the choice among them by `Accept-Language`.

use std::cmp::Reverse;
use std::sync::LazyLock;

use axum::http::HeaderValue;

use super::texts::Texts;

/// Each language's code, and its file. English is first, and Chinese has a file for each script.
const FILES: [(&str, &str); 12] = [
    ("en", include_str!("../../../languages/en.toml")),
    ("ar", include_str!("../../../languages/ar.toml")),
    ("de", include_str!("../../../languages/de.toml")),
    ("es", include_str!("../../../languages/es.toml")),
    ("fr", include_str!("../../../languages/fr.toml")),
    ("it", include_str!("../../../languages/it.toml")),
    ("ja", include_str!("../../../languages/ja.toml")),
    ("nl", include_str!("../../../languages/nl.toml")),
    ("pl", include_str!("../../../languages/pl.toml")),
    ("pt", include_str!("../../../languages/pt.toml")),
    ("zh", include_str!("../../../languages/zh.toml")),
    ("zh", include_str!("../../../languages/zh-Hant.toml")),
];
/// How many entries of `Accept-Language` are read.
const MAX_ENTRIES: usize = 32;

static ALL: LazyLock<[(&str, Texts); FILES.len()]> =
    LazyLock::new(|| FILES.map(|(code, file)| (code, toml::from_str(file).expect("a test reads each file"))));

/// The languages that a site offers. The first is for visitors who accept none of them.
#[derive(Debug)]
pub struct Languages(Vec<&'static (&'static str, Texts)>);

#[derive(Debug, thiserror::Error)]
#[error("{0:?} is not one of {all}", all = all_codes())]
pub struct UnknownLanguage(String);

fn all_codes() -> String {
    let mut codes = FILES.map(|(code, _)| code).to_vec();
    codes.dedup();
    codes.join(", ")
}

pub(crate) fn english() -> &'static Texts {
    &ALL[0].1
}

impl Languages {
    /// The languages with these codes, or all if there are none. The fallback is English, if it is among them.
    pub fn new(codes: &[String]) -> Result<Self, UnknownLanguage> {
        let find = |wanted: &String| {
            ALL.iter()
                .find(|(code, _)| code.eq_ignore_ascii_case(wanted))
                .ok_or_else(|| UnknownLanguage(wanted.clone()))
        };
        let mut chosen = codes.iter().map(find).collect::<Result<Vec<_>, _>>()?;
        chosen.sort_by_key(|(code, _)| *code != "en");
        Ok(Self(if chosen.is_empty() { ALL.iter().collect() } else { chosen }))
    }

    /// The language with the highest weight, or the earlier one of two with the same. Regions only
    /// choose the script of Chinese.
    pub(crate) fn choose(&self, accepted: Option<&HeaderValue>) -> &'static Texts {
        let header = accepted.and_then(|header| header.to_str().ok()).unwrap_or_default();
        let mut entries: Vec<_> = header.split(',').take(MAX_ENTRIES).filter_map(entry).collect();
        entries.sort_by_key(|(_, weight)| Reverse(*weight));
        // `*` stands for the languages that the header doesn't name.
        let matches = |range: &str, code: &str| match range {
            "*" => !entries.iter().any(|(named, _)| is_in(named, code)),
            _ => is_in(range, code),
        };
        let mut wanted = entries.iter().filter(|(_, weight)| *weight > 0);
        let found = wanted.find_map(|(range, _)| {
            let (_, texts) = self.0.iter().copied().find(|(code, _)| matches(range, code))?;
            Some(if is_traditional_chinese(range) { traditional_chinese() } else { texts })
        });
        found.unwrap_or(&self.0[0].1)
    }
}

/// Whether a range such as `de-AT` belongs to the language with this code.
fn is_in(range: &str, code: &str) -> bool {
    range.split(['-', '_']).next().is_some_and(|language| language.eq_ignore_ascii_case(code))
}

/// A script in the range decides, or else the region: `zh-HK` is traditional, but `zh-Hans-HK` isn't.
fn is_traditional_chinese(range: &str) -> bool {
    let has = |subtag: &str| range.split(['-', '_']).any(|part| part.eq_ignore_ascii_case(subtag));
    is_in(range, "zh") && !has("Hans") && ["Hant", "TW", "HK", "MO"].into_iter().any(has)
}

fn traditional_chinese() -> &'static Texts {
    ALL.iter().map(|(_, texts)| texts).find(|texts| texts.tag == "zh-Hant").expect("it is among the files")
}

/// `("de-AT", 800)` for `de-AT;q=0.8`. `None` if the weight is invalid.
fn entry(text: &str) -> Option<(&str, u16)> {
    let (range, parameter) = text.split_once(';').unwrap_or((text, "q=1"));
    let weight = parameter.trim().strip_prefix(['q', 'Q'])?.strip_prefix('=')?;
    let (whole, fraction) = weight.split_once('.').unwrap_or((weight, ""));
    let thousandths = format!("{whole}{fraction:0<3.3}").parse().ok().filter(|weight| *weight <= 1000)?;
    Some((range.trim(), thousandths))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    fn chosen(codes: &[&str], header: &str) -> &'static str {
        let languages = Languages::new(&codes.iter().map(ToString::to_string).collect::<Vec<_>>()).unwrap();
        &languages.choose(Some(&header.parse().unwrap())).tag
    }

    #[test]
    fn the_weights_decide_and_english_is_the_fallback() {
        for (header, expected) in [
            ("de-AT,de;q=0.9,en;q=0.8", "de"),
            ("en;q=0.5, JA ; Q=0.51", "ja"),
            ("sv, fr;q=0.7, es;q=0.7", "fr"),
            ("zh_CN", "zh-Hans"),
            ("zh-TW,zh;q=0.9", "zh-Hant"),
            ("zh-hk", "zh-Hant"),
            ("zh-Hant-CN", "zh-Hant"),
            ("zh-Hans-HK", "zh-Hans"),
            ("zh, zh-TW", "zh-Hans"),
            ("en-HK", "en"),
            ("de;q=0", "en"),
            ("sv, *;q=0.5, de;q=0.1", "en"),
            ("de;q=NaN, fr;q=7, it;q=-1, pl;q=0.0019", "pl"),
            ("den, ;, ;q=", "en"),
            ("", "en"),
        ] {
            assert_eq!(chosen(&[], header), expected, "{header}");
        }
    }

    #[test]
    fn a_site_can_offer_fewer_languages() {
        assert_eq!(
            [chosen(&["en"], "de"), chosen(&["de", "en"], "fr"), chosen(&["fr", "de"], "en")],
            ["en", "en", "fr"]
        );
        assert_eq!(chosen(&["en", "de"], "en;q=0, *"), "de");
        assert_eq!([chosen(&["zh"], "zh-TW"), chosen(&["en"], "zh-TW")], ["zh-Hant", "en"]);
    }

    #[test]
    fn every_language_has_every_sentence_and_placeholder() {
        let placeholders = |file: &str| -> BTreeMap<String, Vec<String>> {
            let sentences: BTreeMap<String, String> = toml::from_str(file).unwrap();
            let filled = sentences.into_iter().filter(|(_, text)| !text.trim().is_empty());
            filled
                .map(|(key, text)| (key, text.split(['{', '}']).skip(1).step_by(2).map(Into::into).collect()))
                .collect()
        };
        for (code, file) in FILES {
            let found = placeholders(file);
            for (key, expected) in placeholders(FILES[0].1) {
                assert_eq!(found.get(&key), Some(&expected), "the placeholders of {key} in {code}.toml");
            }
        }
        for (code, texts) in &*ALL {
            assert!(texts.tag.starts_with(code) && ["ltr", "rtl"].contains(&&*texts.direction), "{code}");
            let time = texts.time("2031-03-29T17:45:00Z".parse().unwrap());
            assert!(["2031", "29", "45", "UTC"].iter().all(|part| time.contains(part)), "{code}: {time}");
        }
        assert_eq!(std::fs::read_dir("languages").unwrap().count(), FILES.len(), "a file isn't in FILES");
    }
}
