//! The real program as a child process.

use std::fs::File;
use std::path::Path;
use std::process::{Output, Stdio};

use rustix::process::{Signal, kill_process};
use stint_testbed::process::{pid_of, signal_and_wait, whole_log};
use tempfile::NamedTempFile;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::{Child, Command};

use super::{Client, DEADLINE};

/// A running `stint dev`, `stint serve` or `stint allocator`.
pub(crate) struct Program {
    child: Child,
    pub(crate) base: String,
    pub(crate) admin: String,
    /// What the program printed until it was ready.
    pub(crate) banner: String,
    pub(crate) key: String,
    /// `None` if the test reads the log itself.
    log: Option<CapturedLog>,
}

/// A program's log. It ends up in the test's own output, which is shown only if the test fails.
struct CapturedLog(NamedTempFile);

impl CapturedLog {
    fn of(command: &mut Command) -> Self {
        let file = NamedTempFile::new().expect("a temporary file");
        command.stderr(file.reopen().expect("it can be opened"));
        Self(file)
    }
}

impl Drop for CapturedLog {
    fn drop(&mut self) {
        eprint!("{}", String::from_utf8_lossy(&std::fs::read(&self.0).unwrap_or_default()));
    }
}

/// The program, with no inherited environment variables.
pub(crate) fn command(arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_stint"));
    command.args(arguments).env_clear().stdin(Stdio::null()).kill_on_drop(true);
    command
}

/// Runs the program until it ends.
pub(crate) async fn run(arguments: &[&str], environment: &[(&str, &str)]) -> Output {
    let child = command(arguments).envs(environment.iter().copied()).output();
    // The longest command in the tests is an import of 20,000 lines.
    tokio::time::timeout(10 * DEADLINE, child).await.expect("the program ends").expect("the program runs")
}

/// Runs a client command against `program` with its key.
pub(crate) async fn run_client(program: &Program, arguments: &[&str]) -> Output {
    run(arguments, &[("STINT_SERVER", &program.base), ("STINT_KEY", &program.key)]).await
}

impl Program {
    /// Starts `stint dev` on `data` and waits until it reports that it is ready.
    pub(crate) async fn start(data: &Path) -> Self {
        Self::start_dev(command(&[]), data, &[]).await
    }

    /// Starts `stint dev` with additional flags and environment variables.
    pub(crate) async fn start_with_flags(data: &Path, flags: &[&str], environment: &[(&str, &str)]) -> Self {
        let mut command = command(&[]);
        command.envs(environment.iter().copied());
        Self::start_dev(command, data, flags).await
    }

    /// Starts `stint dev` with a disk that is soon full: no file may have more than 4,096 blocks of 512 bytes.
    pub(crate) async fn start_on_small_disk(data: &Path) -> Self {
        // Without this trap, a signal would end the process at the first write beyond the limit.
        Self::start_after("trap '' XFSZ; ulimit -f 4096", data).await
    }

    /// Starts `stint dev` with a memory limit (`ulimit -d`). The program ends if it exceeds the limit.
    pub(crate) async fn start_with_memory(data: &Path, bytes: u64) -> Self {
        Self::start_after(&format!("ulimit -d {}", bytes >> 10), data).await
    }

    async fn start_after(commands: &str, data: &Path) -> Self {
        let mut shell = Command::new("sh");
        shell.args(["-c", &format!("{commands}; exec \"$@\""), "sh", env!("CARGO_BIN_EXE_stint")]);
        shell.env_clear().stdin(Stdio::null()).kill_on_drop(true);
        Self::start_dev(shell, data, &[]).await
    }

    async fn start_dev(mut command: Command, data: &Path, flags: &[&str]) -> Self {
        let data_dir = data.to_str().expect("the path is text");
        command.args(["dev", "--data-dir", data_dir, "--listen", "127.0.0.1:0", "--admin-listen", "127.0.0.1:0"]);
        Self::spawn_dev(command.args(flags), data).await
    }

    /// Starts the program in `dir` with only these arguments, on free ports. It must run `stint dev`.
    pub(crate) async fn start_in(dir: &Path, arguments: &[String]) -> Self {
        let mut command = command(&[]);
        command.envs([("STINT_HTTP__LISTEN", "127.0.0.1:0"), ("STINT_ADMIN__LISTEN", "127.0.0.1:0")]);
        Self::spawn_dev(command.args(arguments).current_dir(dir), &dir.join("stint-data")).await
    }

    async fn spawn_dev(command: &mut Command, data: &Path) -> Self {
        let log = CapturedLog::of(command);
        let (child, banner) = banner_of(command, "curl").await;
        let key = std::fs::read_to_string(data.join("admin.key")).expect("the key is kept").trim().to_owned();
        Self { base: value(&banner, "Shorten"), admin: admin_of(&banner), key, child, banner, log: Some(log) }
    }

    /// Starts `stint allocator` on `data` and waits until it reports that it is running.
    pub(crate) async fn start_allocator(data: &Path, arguments: &[&str]) -> Self {
        let data_dir = data.to_str().expect("the path is text");
        let ports = ["allocator", "--data-dir", data_dir, "--admin-listen", "127.0.0.1:0"];
        let arguments = [&ports[..], arguments].concat();
        let mut command = command(&arguments);
        let log = CapturedLog::of(&mut command);
        let (child, banner) = banner_of(&mut command, "Metrics").await;
        Self {
            base: value(&banner, "Allocator"),
            admin: admin_of(&banner),
            key: String::new(),
            child,
            banner,
            log: Some(log),
        }
    }

    /// Starts a process of any role, and waits until it reports that it is running. Its log is appended to `log`.
    pub(crate) async fn start_role(arguments: &[&str], environment: &[(&str, &str)], log: &Path) -> Self {
        let log = File::options().create(true).append(true).open(log).expect("the log can be written");
        let mut command = command(arguments);
        let (name, last) = match arguments[0] {
            "dev" => ("Shorten", "curl"),
            "serve" => ("API", "Metrics"),
            _ => ("Allocator", "Metrics"),
        };
        let (child, banner) = banner_of(command.envs(environment.iter().copied()).stderr(log), last).await;
        let base = value(&banner, name).trim_end_matches("/api/v1/ids").to_owned();
        let key = environment.iter().find(|(name, _)| *name == "STINT_ADMIN_KEY").map_or("", |(_, key)| *key);
        Self { base, admin: admin_of(&banner), key: key.to_owned(), child, banner, log: None }
    }

    /// What the program has logged so far.
    pub(crate) fn log(&self) -> String {
        std::fs::read_to_string(self.log.as_ref().expect("the log is captured").0.path()).expect("the log is text")
    }

    /// The log, once all lines that were logged so far are written. Use it to check that the log lacks something.
    pub(crate) async fn whole_log(&self) -> String {
        whole_log(&self.child).await
    }

    /// A client of the admin port.
    pub(crate) fn admin_client(&self) -> Client {
        Client::new(self.admin.clone(), None)
    }

    /// A client with the admin key.
    pub(crate) fn client(&self) -> Client {
        Client::new(self.base.clone(), Some(&self.key))
    }

    /// The most memory that the process has used so far, in bytes.
    pub(crate) fn peak_memory(&self) -> u64 {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.child.id().expect("it runs")));
        let status = status.expect("Linux describes each process");
        let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).expect("the status has it");
        peak.trim_end_matches("kB").trim().parse::<u64>().expect("it is a number") << 10
    }

    /// Kills the process (SIGKILL) and waits until it has ended.
    pub(crate) async fn kill(mut self) {
        self.child.kill().await.expect("it can be killed");
    }

    /// Waits until the process has ended by itself, and returns its exit code.
    pub(crate) async fn ended(mut self) -> Option<i32> {
        let ended = tokio::time::timeout(DEADLINE, self.child.wait()).await.expect("it ends");
        ended.expect("it can be waited for").code()
    }

    /// Sends the process a signal. For `STOP` and `KILL`, waits until all its threads have stopped or exited.
    ///
    /// This method is synchronous, so that `select!` can't cancel it halfway. Otherwise a cancelled `STOP` could still
    /// arrive after the next `CONT`, and leave the process stopped.
    pub(crate) fn signal(&self, signal: Signal) {
        if [Signal::STOP, Signal::KILL].contains(&signal) {
            signal_and_wait(&self.child, signal).expect("it can be signalled");
        } else {
            kill_process(pid_of(&self.child).expect("it runs"), signal).expect("it can be signalled");
        }
    }

    /// Stops the process with SIGTERM and returns its exit code.
    pub(crate) async fn terminate(self) -> Option<i32> {
        self.signal(Signal::TERM);
        self.ended().await
    }
}

/// Starts `stint dev` and reads its banner. The log until then goes to the test's output.
pub(crate) async fn banner_of_dev(command: &mut Command) -> (Child, String) {
    let _log = CapturedLog::of(command);
    let (child, banner) = banner_of(command, "curl").await;
    assert!(banner.contains("curl"), "it starts: {banner}");
    (child, banner)
}

/// Starts the program and reads its output up to a line that contains `last`.
async fn banner_of(command: &mut Command, last: &str) -> (Child, String) {
    let mut child = command.stdout(Stdio::piped()).spawn().expect("it starts");
    let mut lines = BufReader::new(child.stdout.take().expect("stdout is a pipe")).lines();
    let mut banner = String::new();
    let read = async {
        while let Some(line) = lines.next_line().await.expect("stdout is text") {
            banner += &line;
            banner.push('\n');
            if line.contains(last) {
                return;
            }
        }
    };
    tokio::time::timeout(DEADLINE, read).await.expect("the program says that it is ready");
    (child, banner)
}

/// The last word of the line in the banner that begins with `name`.
fn value(banner: &str, name: &str) -> String {
    let line = banner.lines().find(|line| line.trim_start().starts_with(name)).expect("the banner has it");
    line.split_whitespace().last().expect("the line has the value").to_owned()
}

fn admin_of(banner: &str) -> String {
    value(banner, "Metrics").trim_end_matches("/metrics").to_owned()
}
