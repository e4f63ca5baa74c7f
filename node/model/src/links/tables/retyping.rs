//! Recognises a text that a spreadsheet would read as a value, or has saved in another notation.

/// How the months begin, in English and German.
const MONTHS: &str = "jan feb mar mär apr may mai jun jul aug sep oct okt nov dec dez";

/// The months in English, German, French, Spanish, Italian, Portuguese, Dutch and Polish.
const MONTH_NAMES: &str = "\
    january february march april may june july august september october november december \
    januar jänner februar märz mrz mai juni juli oktober dezember \
    janvier février mars avril juin juillet août septembre octobre novembre décembre \
    enero febrero marzo abril mayo junio julio agosto septiembre octubre noviembre diciembre \
    gennaio febbraio aprile maggio giugno luglio settembre ottobre dicembre \
    janeiro fevereiro março maio junho julho setembro outubro novembro dezembro \
    januari februari maart mrt mei augustus \
    styczeń luty marzec kwiecień maj czerwiec lipiec sierpień wrzesień październik listopad grudzień";
/// The days of the week in the same languages.
const DAY_NAMES: &str = "\
    monday tuesday wednesday thursday friday saturday sunday \
    montag dienstag mittwoch donnerstag freitag samstag sonntag \
    lundi mardi mercredi jeudi vendredi samedi dimanche \
    lunes martes miércoles jueves viernes sábado domingo \
    lunedì martedì mercoledì giovedì venerdì sabato domenica \
    segunda terça quarta quinta sexta feira \
    maandag dinsdag woensdag donderdag vrijdag zaterdag zondag \
    poniedziałek wtorek środa czwartek piątek sobota niedziela";
/// The other words in numbers, times, dates and amounts of money.
const NOTATIONS: &str = "e t z a p am pm de 年 月 日 時 时 分 秒 년 월 일 r kr zł chf";
const TRUTH_VALUES: &str = "true false wahr falsch vrai faux verdadero falso vero verdadeiro waar onwaar prawda fałsz";

/// Whether a spreadsheet, in some locale, may read this text as a number, a date or a truth value. If in doubt, it may.
pub(super) fn looks_like_value(text: &str) -> bool {
    let text = text.trim().to_lowercase();
    if !text.contains(char::is_numeric) {
        return TRUTH_VALUES.split(' ').any(|word| word == text);
    }
    let names = || MONTH_NAMES.split(' ').chain(DAY_NAMES.split(' '));
    let is_name = |word: &str| word.chars().count() >= 3 && names().any(|name| name.starts_with(word));
    let mut words = text.split(|c: char| !c.is_alphabetic()).filter(|word| !word.is_empty());
    words.all(|word| is_name(word) || NOTATIONS.split(' ').any(|known| known == word))
}

/// Whether a spreadsheet, in some locale, can read the cell `typed` as a number, a date or a truth value, and save that
/// as `saved`. For example, `007` becomes `7`, and `1/2` becomes `01/02/27`.
pub fn may_save_as(typed: &str, saved: &str) -> bool {
    let (typed, saved) = (&*typed.to_lowercase(), &*saved.to_lowercase());
    let is_truth = |words: [&str; 2]| words.contains(&typed) && words.contains(&saved);
    is_number_of(typed, saved)
        || is_date_of(typed, saved)
        || is_truth(["true", "wahr"])
        || is_truth(["false", "falsch"])
}

fn is_number_of(typed: &str, saved: &str) -> bool {
    let typed = &*typed.strip_suffix('-').map_or_else(|| typed.to_owned(), |amount| format!("-{amount}"));
    // Spreadsheets keep 15 digits.
    let number = |text: &str| text.parse::<f64>().ok().map(|number| format!("{number:.14e}"));
    let digits = |text: &str| text.replace(|c| !matches!(c, '1'..='9'), "");
    // A point can mark thousands. Or it becomes a comma, and `2,5` then looks like a list of two names.
    let has_notation = typed.contains(['.', 'e', '-']) && number(&typed.replace('.', "")).is_some();
    let is_part = !saved.contains('.') && digits(typed).contains(&digits(saved));
    number(saved).is_some() && (number(typed) == number(saved) || has_notation && (is_part || saved.contains('e')))
}

/// Whether `saved` is a date that has all numbers of `typed`, in any order, and with or without the century.
fn is_date_of(typed: &str, saved: &str) -> bool {
    let part = |text: &str| text.parse::<u64>().ok().filter(|_| text.len() > 1).map(|number| number % 100);
    let Some(date) = saved.split(['/', '-', '.']).map(part).collect::<Option<Vec<_>>>() else { return false };
    let is_month = |word: &str| word.is_empty() || MONTHS.split(' ').any(|month| word.starts_with(month));
    let numbers: Vec<u64> = typed.split(|c: char| !c.is_ascii_digit()).filter_map(|text| text.parse().ok()).collect();
    let is_iso = |text: &str| text.split('-').map(str::len).eq([4, 2, 2]);
    date.len() == 3
        && !(numbers.is_empty() || typed.parse::<u64>().is_ok() || is_iso(typed) && is_iso(saved))
        && typed.split(|c: char| !c.is_alphabetic()).all(is_month)
        && numbers.iter().all(|number| date.contains(&(number % 100)))
}

#[cfg(test)]
mod tests {
    use super::*;

    // The first list is what Calc 7.4 wrote, in English and German, with and without "Detect special numbers".
    #[test]
    fn a_retyped_cell_is_told_from_another_value() {
        let retyped = "007>7 1.10>1.1 2.0>2 1.000>1 1.000>1000 12E3>12000 1e-5>1.00E-05 1.5->-1.5 true>TRUE wahr>TRUE \
                       2026-1-5>2026-01-05 26-01-05>2026-01-05 1/2>01/02/27 mar-3>03/03/27 5.1.2026>01/05/26 \
                       2.5>2 2.5>5 1e-5>0 1e-20>00E-20 jun5>06/05/26 1.500e3>1500000 2.500->-2500 1.23456e-7>1.23E-07";
        let different = "7>70 001>010 1.2>1.3 1.2>2.0 1.2>1.2.1 sale>SALE true>FALSE 2026-04-06>2026-06-04 \
                         2026>2026-01-05 sale-2026>2026-03-15 q/1>2027-01-20 may>01/05/27 3-4>01/02/27";
        for (pairs, expected) in [(retyped, true), (different, false)] {
            for (typed, saved) in pairs.split(' ').map(|pair| pair.split_once('>').unwrap()) {
                assert_eq!(may_save_as(typed, saved), expected, "{typed} as {saved}");
            }
        }
    }
}
