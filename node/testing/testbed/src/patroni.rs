//! Three Postgres servers under Patroni, with the configuration that the documentation recommends, and their etcd. When
//! the test process ends, in any way, they are stopped and their files are removed.

use std::future::Future;
use std::io::{BufRead as _, BufReader, Write as _};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use axum::body::Body;
use axum::http::Method;
use serde_json::{Value, json};
use tokio::time::{Instant, MissedTickBehavior, interval, timeout};

use super::http::Client;
use super::postgres::{as_postgres, bin};
use super::{DEADLINE, free_address};

const RECOMMENDED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../compose/postgres/patroni.yml");

/// How long a step may take. The leader's lock alone needs 20 s to expire.
const PATIENCE: Duration = DEADLINE.saturating_mul(5);

/// A shell script that runs a program in a process group of its own. It reads `start` and `kill` from stdin, and echoes
/// each command when it is done. Postgres and each of its children leave that group, so they are found by
/// `postmaster.pid`. A kill removes that file, because its pid may soon be another process's. The subshell takes the
/// SIGPIPE if the test has just ended.
const SUPERVISOR: &str = r#"
root=$1; pg_ctl=$2; shift 2; pid=
kill_program() { if [ -n "$pid" ]; then kill -9 "$pid" "-$pid"; wait "$pid"; pid=; fi; }
while read -r order; do
  case $order in
    start) setsid "$@" >> "$root/log" 2>&1 < /dev/null & pid=$! ;;
    kill) kill_program; server=$(head -n 1 "$root/data/postmaster.pid")
          kill -STOP "$server"; kill -9 $(pgrep --parent "$server") "$server"; rm "$root/data/postmaster.pid" ;;
  esac
  (echo "$order")
done
kill_program; "$pg_ctl" -D "$root/data" -m immediate stop > /dev/null; rm -rf "$root"
"#;

/// The cluster. Its members are named by their index.
pub struct Patroni {
    members: Vec<Member>,
    etcd: Supervisor,
}

struct Member {
    supervisor: Supervisor,
    postgres: String,
    api: String,
}

struct Supervisor {
    root: PathBuf,
    shell: Child,
}

impl Patroni {
    /// Starts the cluster, and creates the role and the database as `docs/running/patroni.md` does.
    pub async fn start() -> Self {
        let address = free_address();
        let etcd = start_etcd(&address);
        let cluster = Self { members: (0..3).map(|index| Member::start(index, &address)).collect(), etcd };
        let leader = cluster.complete().await;
        cluster.execute(leader, "postgres", "CREATE ROLE stint LOGIN PASSWORD 'third' IN ROLE pg_read_all_stats");
        cluster.execute(leader, "postgres", "CREATE DATABASE stint OWNER stint");
        cluster
    }

    /// A URL that names all members.
    pub fn database_url(&self) -> String {
        let hosts: Vec<_> = self.members.iter().map(|member| member.postgres.as_str()).collect();
        format!("postgres://stint:third@{}/stint", hosts.join(","))
    }

    /// Waits until both replicas follow the leader, and Patroni may promote one of them. Returns the leader.
    pub async fn complete(&self) -> usize {
        let streaming = "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'";
        self.wait_for("a leader with two replicas", || async {
            let leader = self.member_that_answers("/primary").await?;
            self.member_that_answers("/synchronous").await?;
            (self.members[leader].execute("postgres", streaming).ok()? == "2").then_some(leader)
        })
        .await
    }

    /// Waits until another member than `old` is the leader.
    pub async fn replaced(&self, old: usize) {
        let other = || async { self.member_that_answers("/primary").await.filter(|leader| *leader != old) };
        self.wait_for("another leader", other).await;
    }

    /// Asks for a switchover.
    pub async fn switch_over(&self) {
        let mut command = tokio::process::Command::new("patronictl");
        command.arg("-c").arg(&self.members[0].supervisor.root).args(["switchover", "--force"]);
        let output = timeout(PATIENCE, command.kill_on_drop(true).output()).await.expect("patronictl ends");
        let output = output.expect("Patroni is installed: `make test-interop`");
        assert!(output.status.success(), "{output:?}");
    }

    /// Pauses the leader's WAL senders, so that the replicas receive nothing more.
    pub fn hold_back_replication(&self, leader: usize) {
        let senders = self.execute(leader, "postgres", "SELECT pid FROM pg_stat_replication");
        assert!(Command::new("kill").arg("-STOP").args(senders.lines()).status().expect("kill runs").success());
    }

    /// Kills a member's Patroni and Postgres with SIGKILL.
    pub fn kill(&mut self, member: usize) {
        self.members[member].supervisor.tell("kill");
    }

    /// Starts a killed member's Patroni again.
    pub fn launch(&mut self, member: usize) {
        self.members[member].supervisor.tell("start");
    }

    /// Executes a statement as the superuser. Returns the unaligned output of psql.
    pub fn execute(&self, member: usize, database: &str, sql: &str) -> String {
        self.members[member].execute(database, sql).unwrap_or_else(|error| panic!("{sql}: {error}"))
    }

    /// Waits until `find` finds something. If it doesn't, shows the end of each log.
    pub async fn wait_for<T, F: Future<Output = Option<T>>>(&self, what: &str, find: impl Fn() -> F) -> T {
        let (started, mut polls) = (Instant::now(), interval(Duration::from_millis(200)));
        polls.set_missed_tick_behavior(MissedTickBehavior::Delay);
        while started.elapsed() < PATIENCE {
            if let Some(found) = find().await {
                return found;
            }
            polls.tick().await;
        }
        let supervisors = self.members.iter().map(|member| &member.supervisor).chain([&self.etcd]);
        let logs: Vec<_> = supervisors.map(Supervisor::end_of_log).collect();
        panic!("timed out after {PATIENCE:?}, waiting for: {what}\n\n{}", logs.join("\n\n"));
    }

    /// The member whose REST API answers this health check with 200.
    async fn member_that_answers(&self, path: &str) -> Option<usize> {
        for (index, member) in self.members.iter().enumerate() {
            let api = Client::new(format!("http://{}", member.api), None);
            let answer = timeout(DEADLINE, api.try_send(api.request(Method::GET, path, &[], Body::empty()))).await;
            if answer.ok().flatten().is_some_and(|answer| answer.status == 200) {
                return Some(index);
            }
        }
        None
    }
}

impl Member {
    fn start(index: usize, etcd: &str) -> Self {
        let (root, postgres, api) = (directory(), free_address(), free_address());
        // Patroni merges the `.yml` files of a directory in the order of their names.
        let own = own_settings(&root, &format!("db-{index}"), &postgres, &api, etcd).to_string();
        for (name, text) in [("1.yml", recommended()), ("2.yml", own)] {
            std::fs::write(root.join(name), text).expect("the directory is writable");
        }
        let supervisor = Supervisor::start(root.clone(), &["patroni", root.to_str().expect("the path is text")]);
        Self { supervisor, postgres, api }
    }

    fn execute(&self, database: &str, sql: &str) -> Result<String, String> {
        let port = self.postgres.rsplit(':').next().expect("an address has a port");
        let mut psql = as_postgres(&bin().join("psql"));
        psql.args(["-XAtq", "-U", "postgres", "-d", database, "-p", port, "-c", sql, "-h"]).arg(&self.supervisor.root);
        let output = psql.output().expect("PostgreSQL is installed: `make tools`");
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim().to_owned();
        if output.status.success() { Ok(text(&output.stdout)) } else { Err(text(&output.stderr)) }
    }
}

fn recommended() -> String {
    std::fs::read_to_string(RECOMMENDED).expect("the file is part of the repository")
}

/// What differs from the recommended configuration: names, addresses, paths and passwords. The servers are also small,
/// and don't use the watchdog, which would reboot the machine after a kill.
fn own_settings(root: &Path, name: &str, postgres: &str, api: &str, etcd: &str) -> Value {
    // Local connections use `trust`. Unless the tests run as root, they can't switch to the user `postgres`, so peer
    // authentication would fail.
    let recommended = recommended();
    let items = recommended.lines().filter_map(|line| line.trim().strip_prefix("- "));
    let hosts = items.filter(|item| item.starts_with("host "));
    let access: Vec<_> = hosts.chain(["local all postgres trust"]).collect();
    json!({
        "name": name,
        "etcd3": { "hosts": etcd },
        "restapi": { "listen": api, "connect_address": api },
        "watchdog": { "mode": "off" },
        "bootstrap": { "initdb": [{ "encoding": "UTF8" }, { "locale": "C" }, "data-checksums", "no-sync"] },
        "postgresql": {
            "listen": postgres,
            "connect_address": postgres,
            "data_dir": root.join("data"),
            "bin_dir": bin(),
            "pgpass": root.join("pgpass"),
            "pg_hba": access,
            "basebackup": [{ "checkpoint": "fast" }, "no-sync"],
            "authentication": { "superuser": { "password": "first" }, "replication": { "password": "second" } },
            "parameters": { "unix_socket_directories": root, "fsync": "off", "shared_buffers": "32MB" },
        },
    })
}

fn start_etcd(address: &str) -> Supervisor {
    let root = directory();
    let (clients, peers) = (format!("http://{address}"), format!("http://{}", free_address()));
    let arguments = [
        "etcd",
        "--unsafe-no-fsync",
        &format!("--data-dir={}", root.join("etcd").display()),
        &format!("--listen-client-urls={clients}"),
        &format!("--advertise-client-urls={clients}"),
        &format!("--listen-peer-urls={peers}"),
        &format!("--initial-advertise-peer-urls={peers}"),
        &format!("--initial-cluster=default={peers}"),
    ];
    Supervisor::start(root, &arguments)
}

/// A new directory that belongs to the servers' user.
fn directory() -> PathBuf {
    let made = as_postgres(Path::new("mktemp")).args(["-d", "-t", "stint-patroni-XXXXXX"]).output();
    let made = made.expect("mktemp is there");
    assert!(made.status.success(), "{made:?}");
    String::from_utf8(made.stdout).expect("the path is text").trim().into()
}

impl Supervisor {
    fn start(root: PathBuf, program: &[&str]) -> Self {
        let mut shell = as_postgres(Path::new("sh"));
        shell.args(["-c", SUPERVISOR, "supervisor"]).arg(&root).arg(bin().join("pg_ctl")).args(program);
        shell.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null()).process_group(0);
        let mut supervisor = Self { root, shell: shell.spawn().expect("a shell") };
        supervisor.tell("start");
        supervisor
    }

    fn tell(&mut self, order: &str) {
        writeln!(self.shell.stdin.as_mut().expect("it is a pipe"), "{order}").expect("the supervisor runs");
        let mut done = String::new();
        BufReader::new(self.shell.stdout.as_mut().expect("it is a pipe")).read_line(&mut done).expect("it answers");
        assert_eq!(done.trim(), order);
    }

    fn end_of_log(&self) -> String {
        let log = std::fs::read_to_string(self.root.join("log")).unwrap_or_default();
        let lines: Vec<_> = log.lines().collect();
        lines[lines.len().saturating_sub(40)..].join("\n")
    }
}

impl Drop for Supervisor {
    fn drop(&mut self) {
        // `wait` first closes the shell's stdin, which makes the script stop its program and exit.
        let _ = self.shell.wait();
    }
}
