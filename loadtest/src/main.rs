//! `stint-loadtest`: reads the arguments, does the run, and sets the exit code.
//!
//! The exit code is 0 if all checks passed, 1 if one failed, a threshold was exceeded or the run was interrupted, and 64
//! if the arguments are wrong or the servers can't be used.

use std::process::ExitCode;

use stint_loadtest::cli::{self, Parsed};
use stint_loadtest::interruption::{Interruption, Signals};
use stint_loadtest::session;

/// `EX_USAGE` of sysexits.h, as `stint` uses it.
const USAGE: u8 = 64;

#[tokio::main]
async fn main() -> ExitCode {
    let options = match cli::parse(std::env::args_os()) {
        Parsed::Options(options) => options,
        Parsed::Text(text) => {
            session::print(&text);
            return ExitCode::SUCCESS;
        }
        Parsed::Mistake(mistake) => return refuse(&mistake),
    };
    let signals = match Signals::listen() {
        Ok(signals) => signals,
        Err(error) => return refuse(&format!("{error:#}")),
    };
    let interruption = Interruption::default();
    let ended = tokio::select! {
        ended = session::run(&options, &interruption) => ended,
        () = signals.until_repeated(&interruption) => return ExitCode::FAILURE,
    };
    match ended {
        Ok(summary) => {
            session::print(&summary.to_string());
            if summary.passed { ExitCode::SUCCESS } else { ExitCode::FAILURE }
        }
        Err(mistake) => refuse(&format!("{mistake:#}")),
    }
}

fn refuse(mistake: &str) -> ExitCode {
    eprintln!("stint-loadtest: {mistake}");
    ExitCode::from(USAGE)
}
