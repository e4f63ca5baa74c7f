//! Tests of imports: the progress bar, and the messages when an import stops.

use std::io;
use std::time::Duration;

use stint_import::Options;

use super::input::Identity;
use super::*;
use crate::args::{Command, Invocation, LinksCommand};

fn import(state_path: Option<&str>) -> Import {
    let invocation = Invocation::parse("stint links import x --jobs 3".split(' ')).unwrap();
    let Command::Links(LinksCommand::Import(args)) = invocation.command else { panic!("it is an import") };
    Import {
        final_outcomes: HashMap::new(),
        client: ApiClient::new("http://a", None, Duration::ZERO).unwrap(),
        state: State::new([1; 16], "http://a", Identity::new(None, b""), "text", &args),
        state_path: state_path.map(PathBuf::from),
        results: None,
        resumed: false,
        layout: Reader::open(io::empty(), &Options::default()).unwrap().layout(),
        total: None,
    }
}

#[test]
fn the_bar_shows_how_much_of_a_file_is_done() {
    let mut summary = Summary::default();
    (summary.created, summary.refused) = (240, 10);
    assert_eq!(progress(&summary, Some(1000)), "[#####---------------]  25 %  250 of 1000, 10 refused");
    assert_eq!(progress(&summary, None), "imported 250 lines: 240 created, 0 reused, 10 refused");
}

#[test]
fn the_error_of_a_stopped_import_tells_how_to_continue() {
    let mut import = import(Some("state"));
    import.state.line = 7;
    let (mut stdout, mut stderr) = (Vec::new(), Vec::new());
    let mut console = Console { stdout: &mut stdout, stderr: &mut stderr, progress: false };
    let cause = anyhow::Error::from(io::Error::other("bad disk")).context("cannot read the input");
    let error = import.finish(Some(Err(cause)), &mut console).unwrap_err().to_string();
    let expected = "cannot read the input: bad disk; everything up to line 7 was imported; \
                    run the same command again to continue";
    assert_eq!(error, expected);
}

#[test]
fn a_first_request_without_an_answer_may_have_created_links() {
    let (mut stdout, mut stderr) = (Vec::new(), Vec::new());
    let mut console = Console { stdout: &mut stdout, stderr: &mut stderr, progress: false };
    let cause = ClientError::TimedOut { server: "http://a".to_owned(), deadline: Duration::from_secs(30) };
    let error = import(None).finish(Some(Err(cause.into())), &mut console).unwrap_err().to_string();
    assert!(error.contains("within 30 s; the first links may have been imported; it can't be continued"), "{error}");
}
