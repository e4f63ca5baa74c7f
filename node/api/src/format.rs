//! How pages write numbers, dates and addresses, and how they read dates from forms.

use std::time::Duration;

use jiff::civil::Date;
use stint_model::values::timestamp::UnixMs;

/// A number with separators, such as `11,988`.
pub fn number(number: u64) -> String {
    let digits = number.to_string();
    let groups: Vec<_> = digits.as_bytes().rchunks(3).rev().map(String::from_utf8_lossy).collect();
    groups.join(",")
}

/// A number of clicks, such as `1 click` or `11,988 clicks`.
pub fn clicks(count: u64) -> String {
    format!("{} {}", number(count), if count == 1 { "click" } else { "clicks" })
}

/// A large number that is easy to read, such as `61,240` or `3.1 million`.
pub fn rounded(count: u64) -> String {
    const UNITS: [(u64, &str); 4] = [
        (1_000_000_000_000_000, "quadrillion"),
        (1_000_000_000_000, "trillion"),
        (1_000_000_000, "billion"),
        (1_000_000, "million"),
    ];
    let Some((unit, name)) = UNITS.into_iter().find(|(unit, _)| count >= *unit) else { return number(count) };
    let (whole, tenth) = (count / unit, count % unit / (unit / 10));
    if whole >= 10 || tenth == 0 { format!("{} {name}", number(whole)) } else { format!("{whole}.{tenth} {name}") }
}

/// Undoes [`number`], so that a field accepts what the pages print. Other text, such as `1,5`, stays as it is.
pub fn without_separators(text: &str) -> String {
    let digits = text.replace(',', "");
    if digits.parse().is_ok_and(|value| number(value) == text) { digits } else { text.to_owned() }
}

/// A rounded time span, such as `28 hours` or `3 days`.
pub fn span(span: Duration) -> String {
    const UNITS: [(u64, &str); 4] = [(365 * 86_400, "years"), (86_400, "days"), (3_600, "hours"), (60, "minutes")];
    let seconds = span.as_secs();
    // Use the largest unit that fits at least twice: "1 hour" would be too imprecise for 119 minutes.
    match UNITS.into_iter().find(|(unit, _)| seconds >= 2 * unit) {
        Some((unit, name)) => format!("{} {name}", number(seconds / unit)),
        None if seconds == 1 => "1 second".to_owned(),
        None => format!("{seconds} seconds"),
    }
}

/// The time in UTC, such as `02:41:09 UTC, 3 November 2026`.
pub fn time(moment: UnixMs) -> String {
    let text = moment.to_string();
    let clock = text.split(['T', '.']).nth(1).unwrap_or_default();
    format!("{clock} UTC, {}", day(moment))
}

/// The day in UTC, such as `3 November 2026`.
pub fn day(moment: UnixMs) -> String {
    date_field(moment).parse::<Date>().map_or_else(|_| String::new(), |day| day.strftime("%-d %B %Y").to_string())
}

/// The day in UTC as the value of `<input type="date">`, such as `2026-11-03`.
pub(crate) fn date_field(moment: UnixMs) -> String {
    moment.to_string().split('T').next().unwrap_or_default().to_owned()
}

/// A URL as people write it, without its scheme.
pub fn without_scheme(url: &str) -> &str {
    url.split_once("://").map_or(url, |(_, rest)| rest)
}

/// The detail of a problem as a sentence. Programs get it in lower case, with backticks and without a full stop.
pub fn sentence(detail: &str) -> String {
    let mut quotes = ['“', '”'].into_iter().cycle();
    let detail: String = detail.chars().map(|it| if it == '`' { quotes.next().unwrap_or(it) } else { it }).collect();
    let mut rest = detail.chars();
    let first: String = rest.next().map_or_default(|first| first.to_uppercase().collect());
    let end = if detail.ends_with('.') { "" } else { "." };
    format!("{first}{}{end}", rest.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_have_separators_between_thousands() {
        assert_eq!([0, 999, 1000, 1_234_567].map(number), ["0", "999", "1,000", "1,234,567"]);
        assert_eq!([0, 1, 1000].map(clicks), ["0 clicks", "1 click", "1,000 clicks"]);
    }

    #[test]
    fn details_for_programs_become_sentences_for_people() {
        assert_eq!(sentence("the form is too old"), "The form is too old.");
        assert_eq!(sentence("It has expired."), "It has expired.");
        assert_eq!(sentence("`sale` is taken, and so is `x`"), "“sale” is taken, and so is “x”.");
    }

    #[test]
    fn large_numbers_and_long_times_are_rounded_down() {
        let numbers = [999_999, 1_000_000, 3_190_000, 12_900_000, 9_007_199_254_740_992, u64::MAX].map(rounded);
        let expected = ["999,999", "1 million", "3.1 million", "12 million", "9 quadrillion", "18,446 quadrillion"];
        assert_eq!(numbers, expected);
        let times = [0, 1, 119, 120, 7_199, 100_800, 172_800, 70_000_000].map(|it| span(Duration::from_secs(it)));
        let expected =
            ["0 seconds", "1 second", "119 seconds", "2 minutes", "119 minutes", "28 hours", "2 days", "2 years"];
        assert_eq!(times, expected);
    }

    #[test]
    fn times_are_in_utc() {
        assert_eq!(time("2026-12-17T04:12:08.5+01:00".parse().unwrap()), "03:12:08 UTC, 17 December 2026");
    }

    #[test]
    fn a_link_that_works_until_a_day_works_until_its_end() {
        let end: UnixMs = "2027-05-31T23:59:59.999Z".parse().unwrap();
        assert_eq!(day(end), "31 May 2027");
        assert_eq!(day(UnixMs::new(end.get() + 1).unwrap()), "1 June 2027");
        assert_eq!(day(UnixMs::MAX), "31 December 9999");
    }
}
