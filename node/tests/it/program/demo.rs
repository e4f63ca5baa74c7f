//! `stint demo`, and the commands that it prints.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::net::SocketAddr;
use std::process::Stdio;

use rustix::process::{Signal, kill_process};
use stint_testbed::process::pid_of;
use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader, Lines};
use tokio::net::TcpSocket;
use tokio::process::{Child, ChildStdout, Command};

use crate::support::{Browser, Client, DEADLINE, command, eventually, shell};

struct Demo {
    child: Child,
    lines: Lines<BufReader<ChildStdout>>,
    /// The process IDs of the members.
    pids: Vec<String>,
    /// The addresses at which they serve the Redis protocol.
    resp: Vec<SocketAddr>,
    temporary: TempDir,
}

impl Demo {
    async fn start() -> Self {
        Self::start_with(command(&[]).args(super::readme::demo_arguments())).await
    }

    /// Runs a shell's command line on a terminal. `$STINT` is the program.
    async fn on_a_terminal(line: &str) -> Self {
        let mut script = Command::new("script");
        script.args(["-qec", line, "/dev/null"]).env("STINT", env!("CARGO_BIN_EXE_stint")).env("SHELL", "/bin/sh");
        Self::start_with(script.stdin(Stdio::piped()).kill_on_drop(true)).await
    }

    async fn press(&mut self, key: u8) {
        self.child.stdin.as_mut().unwrap().write_all(&[key]).await.unwrap();
    }

    async fn start_with(program: &mut Command) -> Self {
        let temporary = tempfile::tempdir().unwrap();
        // The members would refuse to start if they inherited this setting.
        program.env("STINT_CLUSTER__ID", "wrong").env("TMPDIR", temporary.path());
        let mut child = program.stdout(Stdio::piped()).spawn().unwrap();
        let lines = BufReader::new(child.stdout.take().unwrap()).lines();
        let mut demo = Self { child, lines, pids: Vec::new(), resp: Vec::new(), temporary };
        for _ in 0..3 {
            let row = demo.line_with("/metrics").await;
            let cells: Vec<_> = row.split_whitespace().collect();
            demo.pids.push(cells[1].to_owned());
            demo.resp.push(cells[3].parse().unwrap());
        }
        demo
    }

    /// The next line that contains `text`.
    async fn line_with(&mut self, text: &str) -> String {
        loop {
            let line = tokio::time::timeout(2 * DEADLINE, self.lines.next_line()).await.expect(text);
            let line = line.unwrap().expect(text);
            if line.contains(text) {
                return line;
            }
        }
    }

    async fn shell(&self, line: &str) -> String {
        String::from_utf8(shell(line, self.temporary.path(), &[]).await.stdout).unwrap()
    }

    /// Whether any member still runs. A zombie process has an empty command line.
    fn has_members(&self) -> bool {
        self.pids.iter().any(|pid| std::fs::read(format!("/proc/{pid}/cmdline")).is_ok_and(|line| !line.is_empty()))
    }

    async fn stop_with(mut self, signal: Signal) {
        kill_process(pid_of(&self.child).unwrap(), signal).unwrap();
        assert!(!self.line_with(" IDs, 0 twice, 0 out of order.").await.contains('\r'), "a pipe gets no status line");
        self.line_with("All members have stopped").await;
        assert!(self.child.wait().await.unwrap().success());
        assert!(!self.has_members());
        assert_eq!(std::fs::read_dir(self.temporary.path()).unwrap().count(), 0);
    }
}

#[tokio::test]
async fn the_printed_commands_get_ids_before_and_after_they_kill_the_leader() {
    let mut demo = Demo::start().await;
    let leader = demo.line_with(" leads.").await;
    let asking = [demo.line_with("curl").await, demo.line_with("redis-cli").await].join("\n");
    let kill = demo.line_with("kill -9").await;
    let mut answers = demo.shell(&asking).await;

    demo.shell(&kill).await;
    let (name, _) = leader.split_once(" leads.").unwrap();
    demo.line_with(&format!("{name} has ended")).await;
    assert_ne!(demo.line_with(" leads.").await, leader);
    answers += &demo.shell(&asking).await;
    let asking = [demo.line_with("curl").await, demo.line_with("redis-cli").await].join("\n");
    answers += &demo.shell(&asking).await;
    let ids: BTreeSet<u64> = answers.split_whitespace().map(|id| id.parse().expect(&answers)).collect();
    assert_eq!(ids.len(), 6, "{answers}");
    demo.stop_with(Signal::INT).await;
}

#[tokio::test]
async fn after_a_follower_has_ended_the_printed_commands_ask_the_other_one() {
    let mut demo = Demo::start().await;
    let outdated = demo.line_with("curl").await;
    let console = demo.line_with("Watch the console at member").await;
    let member: usize = console.split([' ', ',']).nth(5).unwrap().parse().unwrap();
    demo.shell(&format!("kill -9 {}", demo.pids[member - 1])).await;
    demo.line_with("has ended").await;

    let asking = [demo.line_with("curl").await, demo.line_with("redis-cli").await].join("\n");
    let answers = demo.shell(&asking).await;
    let ids: BTreeSet<u64> = answers.split_whitespace().map(|id| id.parse().expect(&answers)).collect();
    assert_eq!(ids.len(), 2, "{answers}");
    let refusal = demo.shell(&format!("set +e; exec 2>&1; {outdated}")).await;
    assert!(refusal.starts_with("curl: (7)"), "{refusal}");
}

#[tokio::test]
async fn on_a_terminal_a_line_counts_the_ids_and_enter_restarts_a_member() {
    let mut demo = Demo::on_a_terminal("exec \"$STINT\" demo").await;
    let key = demo.line_with("sign in with the key").await;
    let console = demo.line_with("/ui/cluster").await.replace("/ui/cluster", "");
    let browser =
        Browser::signed_in(&Client::new(console.trim().to_owned(), None), key.rsplit(' ').next().unwrap()).await;
    let says = async |path, text, times| browser.open(path).await.text().matches(text).count() == times;
    eventually("a block on each member", || says("/ui/ids/namespaces/demo-normal", "<small class=\"muted\">h", 3))
        .await;

    let kill = demo.line_with("kill -9").await;
    demo.shell(&kill).await;
    assert!(demo.line_with(" IDs, 0 twice, 0 out of order.").await.starts_with('\r'));
    demo.line_with("Press Enter").await;
    eventually("a missing member", || says("/ui/cluster", " No answer</span>", 1)).await;
    demo.press(b'\n').await;
    demo.line_with("starts again").await;
    tokio::select! {
        () = eventually("three members", || says("/ui/cluster", " Follower</span>", 2)) => {}
        error = demo.line_with("stint: ") => panic!("the member has failed to start: {error}"),
    }
    demo.press(3).await;
    demo.line_with("All members have stopped").await;
}

#[tokio::test]
async fn in_the_background_of_a_terminal_the_demo_prints_no_status_line_and_leaves_the_input_alone() {
    let mut demo = Demo::on_a_terminal("set -m; timeout 60 \"$STINT\" demo & read -r line; kill $!; wait").await;
    let kill = demo.line_with("kill -9").await;
    demo.shell(&kill).await;
    assert_eq!(demo.line_with("").await, "");
    demo.line_with("has ended").await;
    assert_eq!(demo.line_with("").await, "");
    demo.press(b'\n').await;
    demo.line_with("All members have stopped").await;
}

/// This uses the Redis port, because nothing has connected to it. On the other ports, a connection in `TIME_WAIT` could
/// make `bind` fail even without a reservation.
#[tokio::test]
async fn the_port_of_a_killed_member_stays_reserved_and_refuses_connections() {
    let mut demo = Demo::start().await;
    demo.shell(&format!("kill -9 {}", demo.pids[0])).await;
    demo.line_with("Member 1 has ended").await;
    let address = demo.resp[0];
    assert_eq!(TcpSocket::new_v4().unwrap().bind(address).unwrap_err().kind(), ErrorKind::AddrInUse);
    assert_eq!(std::net::TcpStream::connect(address).unwrap_err().kind(), ErrorKind::ConnectionRefused);
}

#[tokio::test]
async fn sigterm_leaves_nothing_behind() {
    Demo::start().await.stop_with(Signal::TERM).await;
}

#[tokio::test]
async fn the_members_end_when_the_demo_is_killed() {
    let mut demo = Demo::start().await;
    assert!(demo.has_members());
    demo.child.kill().await.unwrap();
    eventually("the end of the members", || std::future::ready(!demo.has_members())).await;
}
