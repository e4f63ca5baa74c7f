//! `stint demo` in a PID namespace. Creating one needs a privilege that `make test` must do without.

use std::process::Stdio;

use stint_testbed::unless_hung;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::Command;

/// As with `docker exec` or `unshare`, the process group has no number in the demo's PID namespace.
#[tokio::test]
async fn the_demo_runs_in_a_pid_namespace_of_its_own() {
    let temporary = tempfile::tempdir().unwrap();
    let mut unshare = Command::new("unshare");
    unshare.args(["--user", "--map-root-user", "--pid", "--kill-child", env!("CARGO_BIN_EXE_stint"), "demo"]);
    unshare.env("TMPDIR", temporary.path()).stdout(Stdio::piped()).kill_on_drop(true);
    let mut demo = unshare.spawn().unwrap();
    let mut lines = BufReader::new(demo.stdout.take().unwrap()).lines();
    loop {
        let line = unless_hung("a line of the demo", lines.next_line()).await.unwrap();
        if line.expect("the demo runs until it has a leader").contains("kill -9") {
            break;
        }
    }
}
