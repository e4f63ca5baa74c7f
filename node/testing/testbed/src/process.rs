//! A server as a child process. It is killed by its process ID, never by name, and always ends with the run.

use std::fs::{self, OpenOptions};
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use anyhow::Context as _;
use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process, waitid};
use tokio::process::{Child, Command};

/// How long a process may take to end after a signal.
const ENDED_WITHIN: Duration = Duration::from_secs(15);

/// The directories with `setpriv`, `nsenter` and similar tools.
const PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// A running process.
#[derive(Debug)]
pub struct Process {
    child: Child,
    name: String,
}

impl Process {
    /// Starts the command line `words` with only the variables in `environment`. Its output is appended to `log`.
    pub fn start(name: &str, words: &[String], environment: &[(String, String)], log: &Path) -> anyhow::Result<Self> {
        let log = OpenOptions::new().create(true).append(true).open(log).context("the log can't be opened")?;
        let mut command = Command::new(&words[0]);
        command.args(&words[1..]).env_clear().envs(environment.iter().cloned()).env("PATH", PATH).kill_on_drop(true);
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
        let child = command.spawn().with_context(|| format!("{name} can't be started"))?;
        Ok(Self { child, name: name.to_owned() })
    }

    pub fn signal(&self, signal: Signal) -> anyhow::Result<()> {
        let pid = pid_of(&self.child).with_context(|| format!("{} has ended already", self.name))?;
        kill_process(pid, signal).with_context(|| format!("{} can't be signalled", self.name))
    }

    /// Pauses the process, and waits until all its threads have stopped.
    pub fn pause(&self) -> anyhow::Result<()> {
        signal_and_wait(&self.child, Signal::STOP).with_context(|| format!("{} can't be paused", self.name))
    }

    /// Waits until the process exits, or fails after a timeout.
    pub async fn ended(&mut self) -> anyhow::Result<ExitStatus> {
        let ended = tokio::time::timeout(ENDED_WITHIN, self.child.wait()).await;
        Ok(ended.with_context(|| format!("{} did not end within {} s", self.name, ENDED_WITHIN.as_secs()))??)
    }

    /// Kills the process (SIGKILL), and waits until it has exited.
    pub async fn kill(mut self) -> anyhow::Result<()> {
        self.signal(Signal::KILL)?;
        self.ended().await.map(drop)
    }

    /// Stops the process with SIGTERM, and checks that it ends successfully.
    pub async fn terminate(mut self) -> anyhow::Result<()> {
        self.signal(Signal::TERM)?;
        let status = self.ended().await?;
        anyhow::ensure!(status.success(), "{} did not stop cleanly: {status}", self.name);
        Ok(())
    }

    /// Whether the process has exited.
    pub fn has_ended(&mut self) -> bool {
        self.child.try_wait().is_ok_and(|status| status.is_some())
    }
}

/// The process ID of `child`, or `None` once its exit status has been collected.
pub fn pid_of(child: &Child) -> Option<Pid> {
    Pid::from_raw(i32::try_from(child.id()?).ok()?)
}

/// Sends `STOP` or `KILL`, and waits until all threads of the process have stopped or exited.
pub fn signal_and_wait(child: &Child, signal: Signal) -> anyhow::Result<()> {
    let pid = pid_of(child).context("it has ended already")?;
    kill_process(pid, signal)?;
    // `NOWAIT` doesn't reap the process, so that its owner still gets the exit status.
    waitid(WaitId::Pid(pid), WaitIdOptions::STOPPED | WaitIdOptions::EXITED | WaitIdOptions::NOWAIT)?;
    Ok(())
}

/// The log of a running `stint` whose standard error is a file, with all lines that it has logged so far. Use it to
/// check that the log lacks something.
///
/// A separate thread writes the log, so a line can come after the answer that it belongs to. Adding a line wakes that
/// thread, and it sleeps again when it has written all lines.
pub async fn whole_log(child: &Child) -> String {
    let process = PathBuf::from(format!("/proc/{}", child.id().expect("it runs")));
    let is_written = || {
        let mut threads = fs::read_dir(process.join("task")).expect("Linux lists each process's threads").flatten();
        threads.any(|thread| {
            let status = fs::read_to_string(thread.path().join("stat")).unwrap_or_default();
            status.contains("(stint-log) S")
        })
    };
    crate::eventually("the log's thread has written all lines", || async { is_written() }).await;
    fs::read_to_string(process.join("fd/2")).expect("the log is a text file")
}

/// Starts another project's server without output. It is killed when the returned handle is dropped.
pub fn quiet(command: &mut Command) -> Child {
    let command = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).kill_on_drop(true);
    command.spawn().expect("it is installed: `make test-interop`")
}
