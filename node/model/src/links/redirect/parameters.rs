//! Finds the parameters of a visitor that would replace one of the target's own.
//!
//! A target can have 30,000 parameters, and this runs for each redirect. So the target is read once, without an
//! allocation, and most of its names are skipped after their first letter.

use std::collections::HashMap;

use percent_encoding::percent_decode;

/// How a parameter name, such as `page`, occurs in the target's query.
#[derive(Clone, Copy, Debug, Default)]
struct Use {
    /// The target has exactly this name: `page=2`.
    whole: bool,
    /// The target has this name with an index: `page[size]=2`.
    stem: bool,
}

/// Normalizes parameter names, in reused buffers.
#[derive(Debug, Default)]
struct Speller {
    decoded: Vec<u8>,
    name: String,
}

/// Drops the visitor's `parameters` (`name=value`) that a server could confuse with a parameter of `own`, the target's
/// query.
pub(super) fn without_own<'a>(own: &str, parameters: impl Iterator<Item = &'a str>) -> Vec<&'a str> {
    let mut parameters: Vec<&str> = parameters.filter(|parameter| !parameter.is_empty()).collect();
    if own.is_empty() || parameters.is_empty() {
        return parameters;
    }
    let (mut speller, mut uses, mut initials) = (Speller::default(), HashMap::<Box<str>, Use>::new(), [false; 256]);
    for parameter in parameters.iter().flat_map(|parameter| split(parameter)) {
        let name = speller.name_of(parameter);
        initials[usize::from(name.bytes().next().unwrap_or_default())] = true;
        for name in std::iter::once(name).chain(stem(name)) {
            uses.insert(name.into(), Use::default());
        }
    }
    let may_be_used = |first: u8| !first.is_ascii_alphanumeric() || initials[usize::from(first.to_ascii_lowercase())];
    let mut is_any_used = false;
    for parameter in split(own).filter(|parameter| may_be_used(parameter[0])) {
        let name = speller.name_of(parameter);
        if let Some(used) = uses.get_mut(name) {
            (used.whole, is_any_used) = (true, true);
        }
        if let Some(used) = stem(name).and_then(|stem| uses.get_mut(stem)) {
            (used.stem, is_any_used) = (true, true);
        }
    }
    if is_any_used {
        // `page` would replace `page[size]` and vice versa, but `page[number]` would not.
        let is_own = |name: &str| {
            uses.get(name).is_some_and(|used| used.whole || used.stem)
                || stem(name).and_then(|stem| uses.get(stem)).is_some_and(|used| used.whole)
        };
        parameters.retain(|parameter| !split(parameter).any(|part| is_own(speller.name_of(part))));
    }
    parameters
}

/// The parameters of a query. Older libraries also split at `;`.
fn split(query: &str) -> impl Iterator<Item = &[u8]> {
    query.as_bytes().split(|byte| matches!(byte, b'&' | b';')).filter(|parameter| !parameter.is_empty())
}

/// The name without its index: `page` for `page[size]`. `None` if there is no index.
fn stem(name: &str) -> Option<&str> {
    name.bytes().position(|byte| byte == b'[').map(|end| &name[..end])
}

impl Speller {
    /// The name of a parameter, without the differences that some servers ignore: ASP.NET ignores case, and PHP reads
    /// `a.b`, `a[b` and `+a+b` as `a_b`.
    fn name_of(&mut self, parameter: &[u8]) -> &str {
        let encoded = parameter.split(|byte| *byte == b'=').next().unwrap_or_default();
        let decoded = percent_decode(encoded).take_while(|byte| *byte != 0);
        self.decoded.clear();
        self.decoded.extend(decoded.skip_while(|byte| matches!(byte, b'+' | b' ')));
        let has_index = self.decoded.iter().skip_while(|byte| **byte != b'[').any(|byte| *byte == b']');
        self.name.clear();
        for chunk in self.decoded.utf8_chunks() {
            for character in chunk.valid().chars() {
                match character {
                    '+' | ' ' | '.' => self.name.push('_'),
                    '[' if !has_index => self.name.push('_'),
                    // Both are the lower case of the same letter.
                    'ς' => self.name.push('σ'),
                    _ if character.is_ascii() => self.name.push(character.to_ascii_lowercase()),
                    _ => self.name.extend(character.to_lowercase()),
                }
            }
            if !chunk.invalid().is_empty() {
                self.name.push(char::REPLACEMENT_CHARACTER);
            }
        }
        &self.name
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// A slow, simple reference implementation of the normalization of parameter names.
    fn names(query: &str) -> Vec<String> {
        let name = |parameter: &str| {
            let name = percent_decode(parameter.split('=').next().unwrap().as_bytes()).decode_utf8_lossy();
            let name = name.split('\0').next().unwrap().trim_start_matches(['+', ' ']).to_lowercase();
            let has_index = name.split_once('[').is_some_and(|(_, rest)| rest.contains(']'));
            name.replace(|c| matches!(c, '+' | ' ' | '.') || (c == '[' && !has_index), "_")
        };
        query.split(['&', ';']).filter(|parameter| !parameter.is_empty()).map(name).collect()
    }

    const QUERY: &str = r"(&|&|&|;|=|a|A|k|%61|%E2%84%AA|%C3%84|%C3%A4|%ff|%00|%20|%|\+|\.|_|\[|\]|\[\]){0,12}";

    proptest! {
        #[test]
        fn a_parameter_is_kept_unless_one_of_its_names_collides(own in QUERY, query in QUERY) {
            let stem = |name: &str| name.split('[').next().unwrap().to_owned();
            let collides = |name: &String| {
                names(&own).iter().any(|own| own == name || *own == stem(name) || stem(own) == *name)
            };
            let kept = query.split('&').filter(|it| !it.is_empty() && !names(it).iter().any(collides));
            prop_assert_eq!(without_own(&own, query.split('&')), kept.collect::<Vec<_>>());
        }
    }
}
