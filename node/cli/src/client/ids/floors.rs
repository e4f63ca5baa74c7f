//! Asks for confirmation before `--floor` skips most of the remaining IDs of a namespace or namespace pattern. The
//! floor is the lowest ID that nodes can still receive, and it can never be lowered again.

use std::io::{BufRead, Write};

use serde_json::Value;

use crate::client::Console;
use crate::client::record::Record;

/// Asks the user if the new `floor` (the lowest ID still to be issued) skips over half of the remaining IDs, and fails
/// unless they agree. `new_max` is the `--max` of the same command.
pub(super) fn confirm(
    current: &Record,
    floor: u64,
    new_max: Option<u64>,
    console: &mut Console<'_>,
) -> anyhow::Result<()> {
    ask(current, floor, new_max, console.stderr, std::io::stdin().lock())
}

fn ask(
    current: &Record,
    floor: u64,
    new_max: Option<u64>,
    screen: &mut dyn Write,
    mut keyboard: impl BufRead,
) -> anyhow::Result<()> {
    let number = |name: &str| current.get(name).and_then(Value::as_u64).unwrap_or(0);
    let size = 10_u64.saturating_pow(u32::try_from(number("digits"))?);
    let (limit, of_what) = match current.get("kind").and_then(Value::as_str) {
        // For scrambled IDs, `--floor` is a position from 1. They have no leading zero, so 6 digits give 900,000 IDs.
        Some("scrambled") => (size - size / 10 + 1, ""),
        Some("periodic") => ((number("floor") / size + 1) * size, " of this period"),
        _ => (number("limit").max(new_max.map_or(0, |max| max.saturating_add(1))), ""),
    };
    let left_above = |floor: u64| limit.saturating_sub(floor).div_ceil(number("stride").max(1));
    let (before, after) = (left_above(number("floor")), left_above(floor));
    // Don't ask if the server will refuse the value anyway, or if at least half of the remaining IDs stay usable.
    if floor > limit || after >= before.div_ceil(2) {
        return Ok(());
    }
    let question = "A floor never goes down again. Set it? [y/N]";
    write!(screen, "This floor leaves {after} of the remaining {before} IDs{of_what}. {question} ")?;
    let mut answer = String::new();
    keyboard.read_line(&mut answer)?;
    anyhow::ensure!(matches!(answer.trim().to_lowercase().as_str(), "y" | "yes"), "nothing was changed");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_question_counts_the_ids_of_each_kind() {
        for (kind, digits, old, new, left) in [
            ("scrambled", 6, 1, 899_999, "2 of the remaining 900000 IDs."),
            ("periodic", 4, 20_260_001, 20_269_999, "1 of the remaining 9999 IDs of this period."),
        ] {
            let namespace = format!(r#"{{"kind": "{kind}", "digits": {digits}, "floor": {old}}}"#);
            let mut screen = Vec::new();
            ask(&serde_json::from_str(&namespace).unwrap(), new, None, &mut screen, &b""[..]).unwrap_err();
            assert!(String::from_utf8(screen).unwrap().contains(left));
        }
    }

    #[test]
    fn only_a_floor_that_takes_most_ids_needs_a_yes() {
        let namespace: Record = serde_json::from_str(r#"{"floor": 1, "limit": 1001, "stride": 1}"#).unwrap();
        for (floor, max, typed, is_asked, is_set) in [
            (1000, None, "", true, false),
            (1000, None, "no\n", true, false),
            (1000, None, "Y\n", true, true),
            (501, None, "", false, true),
            (1000, Some(9999), "", false, true),
        ] {
            let mut screen = Vec::new();
            assert_eq!(ask(&namespace, floor, max, &mut screen, typed.as_bytes()).is_ok(), is_set, "{floor} {typed}");
            assert_eq!(screen.starts_with(b"This floor leaves 1 of the remaining 1000 IDs."), is_asked);
        }
    }
}
