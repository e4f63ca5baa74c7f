//! The commands for periodic and scrambled namespaces and for patterns, and the documentation that uses them.

use super::{Dev, printed, stint};
use crate::support::{Program, commands};

#[tokio::test]
async fn the_documented_commands_print_what_the_page_shows() {
    let dev = Dev::start_at("2026-12-29 12:00:00").await;
    let booked = dev.shell(&commands("ids/id-kinds.md", "scrambled")).await;
    assert_eq!(booked.lines().map(str::len).collect::<Vec<_>>(), [8, 8]);
    for name in ["periodic", "counters", "pattern"] {
        let typed = commands("ids/id-kinds.md", name);
        let shown: Vec<_> = typed.lines().filter_map(|line| line.strip_prefix("# ")).collect();
        assert_eq!(dev.shell(&typed).await.lines().collect::<Vec<_>>(), shown);
    }

    let shown = printed(&dev.program, "namespaces show parcels").await;
    for line in ["kind      periodic", "digits    4", "period    day", "time_zone Europe/Berlin"] {
        assert!(shown.lines().any(|shown| shown == line), "{shown}");
    }
    assert!(!shown.lines().any(|line| line.starts_with("start") || line.starts_with("max")), "{shown}");
    let table = printed(&dev.program, "namespaces list").await;
    let kinds: Vec<_> = table.lines().filter_map(|line| line.split_whitespace().nth_back(1)).collect();
    assert_eq!(kinds, ["KIND", "scrambled", "counter", "periodic", "counter", "counter"]);
    let table = printed(&dev.program, "patterns list").await;
    let row: Vec<_> = table.lines().nth(1).unwrap().split_whitespace().take(4).collect();
    assert_eq!(row, ["tickets.*", "2", "5000", "true"]);
}

#[tokio::test]
async fn yearly_numbers_work_as_documented_and_a_highest_id_without_its_year_gets_a_warning() {
    let dev = Dev::start_at("2027-01-04 12:00:00").await;
    assert_eq!(dev.shell(&commands("ids/id-kinds.md", "yearly")).await, "2027000001\n2027000002\n");
    for (id, warns) in [(42, true), (2_027_000_000, true), (0, false), (2_027_000_001, false)] {
        let resume = "stint patterns set 'o2027.*' --resume --dry-run --highest-ids highest.csv 2>&1";
        let said = dev.shell(&format!("echo o2027.acme,{id} >highest.csv; {resume}")).await;
        assert_eq!(said.contains("below `start`"), warns, "{id}: {said}");
    }
}

#[tokio::test]
async fn more_ids_than_fit_into_one_request_are_turned_into_counters() {
    let dev = Dev::start_at("2026-12-29 12:00:00").await;
    printed(&dev.program, "namespaces create bookings --kind scrambled --digits 18").await;
    let counters = dev.shell("stint ids bookings --count 15000 | stint namespaces counters bookings").await;
    assert!(counters.lines().map(|line| line.parse::<u64>().unwrap()).eq(1..=15_000));
}

#[tokio::test]
async fn errors_name_flags_and_no_floor_is_guessed() {
    let dir = tempfile::tempdir().unwrap();
    let node = Program::start(&dir.path().join("data")).await;
    printed(&node, "namespaces create orders").await;
    printed(&node, "namespaces create bookings --kind scrambled --digits 6").await;
    for (line, code, words) in [
        ("namespaces create a --kind scrambled", 64, "--digits"),
        ("namespaces create a --digits 6", 64, "--kind"),
        ("namespaces create a --kind periodic --digits 4", 64, "--period"),
        ("namespaces create a --kind scrambled --digits 5", 1, "--digits: "),
        ("namespaces create a --kind scrambled --digits 6 --start 9", 1, "--start: "),
        ("namespaces create a --kind periodic --digits 4 --period day --time-zone Berlin", 1, "--time-zone: "),
        ("namespaces counters orders 5", 1, "isn't a scrambled namespace"),
        ("namespaces counters bookings --only-floor", 1, "the input has no IDs"),
        ("namespaces counters bookings --only-floor 482913 48291", 1, "48291"),
        ("patterns create tickets", 64, "put it in quotes"),
        ("patterns create u:*", 64, "write `u.*`"),
        ("patterns set tickets.* --max-namespaces 5", 1, "`stint patterns list`"),
        ("patterns set tickets.*", 64, "--max-namespaces"),
        ("patterns set tickets.* --resume", 64, "--floor"),
    ] {
        let output = stint(&node, line).await;
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.code() == Some(code) && output.stdout.is_empty(), "{line}: {output:?}");
        assert!(said.contains(words) && !said.contains("/api/"), "{line}: {said}");
    }
}
