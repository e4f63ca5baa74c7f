//! Runs the load test and captures its output.

use std::process::Stdio;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tokio::process::{Child, Command};

/// The output of a run.
#[derive(Debug)]
pub(crate) struct ProgramOutput {
    pub(crate) code: i32,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

impl ProgramOutput {
    /// The JSON object of the last line.
    pub(crate) fn summary(&self) -> Value {
        let line = self.stdout.lines().last().unwrap_or_default();
        serde_json::from_str(line).unwrap_or_else(|error| panic!("{error}: {self:?}"))
    }

    /// A number of the summary.
    pub(crate) fn number(&self, name: &str) -> u64 {
        self.summary()[name].as_u64().unwrap_or_else(|| panic!("there is no number {name}: {self:?}"))
    }

    /// A time or rate of the summary.
    pub(crate) fn figure(&self, name: &str) -> f64 {
        self.summary()[name].as_f64().unwrap_or_else(|| panic!("there is no figure {name}: {self:?}"))
    }

    /// The failed checks, as JSON.
    pub(crate) fn broken(&self) -> String {
        self.summary()["broken"].to_string()
    }

    /// The error line of a run that couldn't start.
    pub(crate) fn mistake(&self) -> &str {
        assert_eq!((self.code, self.stdout.as_str()), (64, ""), "{self:?}");
        assert_eq!(self.stderr.lines().count(), 1, "{self:?}");
        self.stderr.strip_prefix("stint-loadtest: ").unwrap_or_else(|| panic!("{self:?}"))
    }
}

/// A load test that is running. It is killed when this is dropped.
pub(crate) struct Running(Child);

impl Running {
    /// Starts the load test with these arguments, and without an API key in its environment.
    pub(crate) fn start(arguments: &[&str]) -> Self {
        let mut command = Command::new(env!("CARGO_BIN_EXE_stint-loadtest"));
        command.args(arguments).env_remove("STINT_KEY").kill_on_drop(true);
        Self(command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap())
    }

    pub(crate) fn signal(&self, signal: Signal) {
        kill_process(Pid::from_raw(self.0.id().unwrap().cast_signed()).unwrap(), signal).unwrap();
    }

    pub(crate) async fn output(self) -> ProgramOutput {
        let output = tokio::time::timeout(Duration::from_mins(3), self.0.wait_with_output()).await.unwrap().unwrap();
        let text = |bytes| String::from_utf8(bytes).unwrap();
        let code = output.status.code().unwrap_or(-1);
        ProgramOutput { code, stdout: text(output.stdout), stderr: text(output.stderr) }
    }
}

/// Runs the load test with these arguments.
pub(crate) async fn loadtest(arguments: &[&str]) -> ProgramOutput {
    Running::start(arguments).output().await
}

/// Runs the load test with the words of this line as its arguments.
pub(crate) async fn command(line: &str) -> ProgramOutput {
    loadtest(&words(line)).await
}

pub(crate) fn words(line: &str) -> Vec<&str> {
    line.split_whitespace().collect()
}
