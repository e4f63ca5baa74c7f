//! Tests of an import's saved progress: saving it, resuming from it, and refusing one that doesn't fit.

use super::*;
use crate::args::{Command, Invocation, LinksCommand};

const NOW: u64 = 1_767_225_600_000;

fn state(line: &str, head: &[u8]) -> State {
    let Command::Links(LinksCommand::Import(args)) = Invocation::parse(line.split(' ')).unwrap().command else {
        panic!("{line} is no import")
    };
    let state = State::new([1; 16], "http://a", Identity::new(Some(9), head), "ndjson", &args);
    State { progress_unix_ms: NOW, ..state }
}

#[test]
fn a_saved_state_is_loaded_unchanged() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("urls.txt.stint-import");
    let asked = state("stint links import x --results r", b"head");
    assert_eq!(asked.find_earlier(&path).unwrap(), None);
    let mut noted = State { line: 7, offset: 70, results_length: Some(700), import_id: "7".into(), ..asked.clone() };
    noted.tally.first_refusals.push((3, "no host".into()));
    noted.save(&path).unwrap();
    assert_eq!(asked.find_earlier(&path).unwrap(), Some(noted));
    assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
}

#[test]
fn the_first_request_of_a_resumed_import_has_at_least_the_rows_that_may_have_been_sent() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("state");
    state("stint links import x --jobs 100", b"head").save(&path).unwrap();
    for (jobs, expected) in [(10, 100), (1000, 1000)] {
        let asked = state(&format!("stint links import x --jobs {jobs}"), b"head");
        assert_eq!(asked.find_earlier(&path).unwrap().unwrap().jobs, expected);
    }
}

#[test]
fn the_state_of_another_import_is_refused_with_what_to_do() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("s");
    let line = "stint links import x";
    let asked = state(line, b"head");
    let others = [
        (state(line, b"other"), "of another input (its length or its beginning differs); choose another file"),
        (State { place: "http://b".into(), ..asked.clone() }, "into http://b; continue it there"),
        (State { format: "text".into(), ..asked.clone() }, "with another --format; use the same flags"),
        (state("stint links import x --new-codes", b"head"), "that gives the links new codes; add --new-codes"),
        (state("stint links import x --dates day-first", b"head"), "with other flags for reading its input; use"),
        (state("stint links import x --results r", b"head"), "with --results; use the same flags"),
    ];
    for (other, text) in others {
        other.save(&path).unwrap();
        let error = asked.find_earlier(&path).unwrap_err().to_string();
        let beginning = format!("{} is the state file of an interrupted import {text}", path.display());
        assert!(error.starts_with(&beginning), "{error}");
        assert!(error.ends_with(", or delete it to start again"), "{error}");
    }
}

#[test]
fn other_files_are_refused() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("urls.txt");
    fs::write(&path, "http://a/\n").unwrap();
    for path in [path.as_path(), Path::new("/dev/null")] {
        let error = state("stint links import x", b"head").find_earlier(path).unwrap_err().to_string();
        assert!(error.contains("is not the state file of an import"), "{error}");
    }
}

#[test]
fn a_warning_names_the_lines_whose_idempotency_keys_have_expired() {
    let stopped = State { line: 7, ..state("stint links import x --jobs 32", b"head") };
    assert_eq!(stopped.warning(NOW + KEY_LIFETIME_MS), None);
    assert_eq!(stopped.warning(0), None, "the clock went back");
    let warning = stopped.warning(NOW + KEY_LIFETIME_MS + 1).unwrap();
    assert!(warning.contains("lines 8 to 39 ") && warning.contains("imported twice"), "{warning}");
}
