//! Real Postgres servers for tests. All tests of a binary share one, each with its own database. Others belong to one
//! test, which may stop, pause, copy and promote them. When the test process ends, in any way, its servers and their
//! files are removed.

use std::io::Write as _;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};

use rustix::process::{Pid, Signal, kill_process};

use crate::free_port;
pub use crate::installed::postgres as bin;

/// The settings of every test server: small, on loopback, and ready for replicas. fsync is turned off. A crash of the
/// server still loses nothing, and the tests don't simulate a crash of the machine.
const SETTINGS: &str = "
listen_addresses = '127.0.0.1'
fsync = off
max_connections = 200
shared_buffers = '32MB'
wal_level = replica
max_wal_senders = 10
hot_standby = on
wal_receiver_status_interval = '100ms'
wal_retrieve_retry_interval = '200ms'
log_min_messages = error
log_line_prefix = '%d '
unix_socket_directories = ''
";

/// A shell script that waits until the test process has ended, then stops the server and removes its files. It sends
/// SIGCONT first, because a paused server can't be stopped.
const SUPERVISOR: &str = r#"cat > /dev/null; root=$1; shift
pid=$(head -n 1 "$root/data/postmaster.pid" 2> /dev/null) && kill -CONT "$pid" $(cat "/proc/$pid/task/$pid/children")
"$@" > /dev/null 2>&1; rm -rf "$root""#;

/// One server, with its own directory and port.
#[derive(Debug)]
pub struct Postgres {
    root: PathBuf,
    port: u16,
    supervisor: Option<Child>,
}

/// The URL of a new, empty database on the server that all tests of this binary share.
pub fn fresh_database() -> String {
    new_database("template1")
}

/// The URL of a new database with a schema. `migrate` is called only once, with the URL of a template database. Each
/// new database is a copy of the template. `migrate` must close all its connections to the template.
pub fn migrated_database(migrate: impl FnOnce(&str)) -> String {
    static TEMPLATE: OnceLock<String> = OnceLock::new();
    let template = TEMPLATE.get_or_init(|| {
        let url = fresh_database();
        migrate(&url);
        url.rsplit('/').next().expect("a URL has a path").to_owned()
    });
    new_database(template)
}

fn new_database(template: &str) -> String {
    static NUMBER: AtomicU32 = AtomicU32::new(0);
    let name = format!("test_{}", NUMBER.fetch_add(1, Ordering::Relaxed));
    shared().execute(&format!("CREATE DATABASE {name} TEMPLATE {template}"));
    shared().url(&name)
}

/// The server that all tests of this binary share.
pub fn shared() -> &'static Postgres {
    static SHARED: OnceLock<Postgres> = OnceLock::new();
    SHARED.get_or_init(Postgres::start)
}

impl Postgres {
    /// Starts a new server.
    pub fn start() -> Self {
        let server = Self::create();
        server.launch();
        server
    }

    /// Stops this server, and starts a copy that `pg_upgrade` has made. The old server can be launched again.
    #[must_use]
    pub fn upgraded(&self) -> Self {
        self.control(&["-m", "fast", "stop"]);
        let server = Self::create();
        let mut upgrade = as_postgres(&bin().join("pg_upgrade"));
        upgrade.current_dir(&server.root).args(["-U", "postgres", "-b"]).arg(bin()).arg("-d").arg(self.data());
        upgrade.arg("-D").arg(server.data()).arg(format!("-p{}", self.port)).arg(format!("-P{}", server.port));
        let output = upgrade.output().expect("PostgreSQL is installed: `make tools`");
        assert!(output.status.success(), "pg_upgrade: {}", String::from_utf8_lossy(&output.stdout));
        server.launch();
        server
    }

    /// Starts a new server that subscribes to a database of this one, which needs `wal_level = logical`.
    #[must_use]
    pub fn subscriber(&self, database: &str) -> Self {
        let server = Self::start();
        let dump = Command::new(bin().join("pg_dump")).args(["--schema-only", &self.url(database)]).output();
        let dump = String::from_utf8(dump.expect("PostgreSQL is installed: `make tools`").stdout).expect("it is text");
        // Newer versions of pg_dump add backslash commands for psql, which can't be mixed with statements here.
        let schema: Vec<&str> = dump.lines().filter(|line| !line.starts_with('\\')).collect();
        server.execute(&format!("CREATE DATABASE {database}"));
        server.execute_on(database, &schema.join("\n"));
        self.execute_on(database, "CREATE PUBLICATION everything FOR ALL TABLES");
        let from = self.url(database);
        server.execute_on(database, &format!("CREATE SUBSCRIPTION moving CONNECTION '{from}' PUBLICATION everything"));
        server
    }

    /// Copies the files of an empty server, which is faster than `initdb`.
    fn create() -> Self {
        static EMPTY: OnceLock<Postgres> = OnceLock::new();
        let (empty, server) = (EMPTY.get_or_init(Self::initialize), Self::prepare());
        succeeded("cp", &Command::new("cp").arg("-a").arg(empty.data()).arg(server.data()).output().expect("cp runs"));
        server.renew_identifier();
        server
    }

    /// Gives a copied server a new system identifier, by which Stint tells servers apart. It is the first field of
    /// `pg_control`. `pg_resetwal` corrects the file's checksum, and starts a WAL that has the new identifier.
    fn renew_identifier(&self) {
        static NEXT: AtomicU64 = AtomicU64::new(7 << 60);
        let control = std::fs::OpenOptions::new().write(true).open(self.data().join("global/pg_control"));
        let identifier = NEXT.fetch_add(1, Ordering::Relaxed).to_ne_bytes();
        control.expect("initdb made it").write_all(&identifier).expect("the directory is writable");
        let output = as_postgres(&bin().join("pg_resetwal")).arg("--force").arg(self.data()).output();
        succeeded("pg_resetwal", &output.expect("PostgreSQL is installed: `make tools`"));
    }

    fn initialize() -> Self {
        let server = Self::prepare();
        let output = as_postgres(&bin().join("initdb"))
            .args(["--no-sync", "--auth=trust", "--username=postgres", "--encoding=UTF8", "--locale=C", "-D"])
            .arg(server.data())
            .output();
        succeeded("initdb", &output.expect("PostgreSQL is installed: `make tools`"));
        server.configure(SETTINGS);
        server
    }

    /// Starts a streaming replica of this server.
    #[must_use]
    pub fn replica(&self) -> Self {
        let server = Self::prepare();
        let output = as_postgres(&bin().join("pg_basebackup"))
            .args(["-R", "-X", "stream", "-c", "fast", "--no-sync", "-d"])
            .arg(format!("host=127.0.0.1 port={} user=postgres application_name=r{}", self.port, server.port))
            .arg("-D")
            .arg(server.data())
            .output();
        succeeded("pg_basebackup", &output.expect("PostgreSQL is installed: `make tools`"));
        server.launch();
        server
    }

    /// Makes commits on this server wait for these replicas. With an empty list, they wait for none.
    pub fn wait_for(&self, replicas: &[&Self]) {
        let names: Vec<_> = replicas.iter().map(|replica| format!("r{}", replica.port)).collect();
        let names = if names.is_empty() { String::new() } else { format!("ANY 1 ({})", names.join(",")) };
        self.execute(&format!("ALTER SYSTEM SET synchronous_standby_names = '{names}'"));
        self.execute("SELECT pg_reload_conf()");
    }

    /// Adds settings, which take effect at the next start.
    pub fn configure(&self, settings: &str) {
        let file = std::fs::OpenOptions::new().append(true).open(self.data().join("postgresql.conf"));
        file.expect("initdb made it").write_all(settings.as_bytes()).expect("the directory is writable");
    }

    /// The URL of a database on this server. The database `postgres` always exists.
    pub fn url(&self, database: &str) -> String {
        format!("postgres://postgres@127.0.0.1:{}/{database}", self.port)
    }

    pub const fn port(&self) -> u16 {
        self.port
    }

    pub fn data(&self) -> PathBuf {
        self.root.join("data")
    }

    /// Executes a statement in the database `postgres`. Returns the unaligned output of psql.
    pub fn execute(&self, sql: &str) -> String {
        self.execute_on("postgres", sql)
    }

    /// Executes a statement in this database.
    pub fn execute_on(&self, database: &str, sql: &str) -> String {
        let output = Command::new(bin().join("psql"))
            .args(["-X", "-A", "-t", "-q", "-v", "ON_ERROR_STOP=1", "-c", sql, &self.url(database)])
            .output();
        let output = output.expect("PostgreSQL is installed: `make tools`");
        succeeded(sql, &output);
        String::from_utf8(output.stdout).expect("psql prints text").trim().to_owned()
    }

    /// The server's log. Each line contains the name of its database. With `log_statement = 'all'`, the log has every
    /// statement.
    pub fn log(&self) -> String {
        std::fs::read_to_string(self.root.join("log")).unwrap_or_default()
    }

    /// Starts a stopped server again.
    pub fn launch(&self) {
        let mut start = as_postgres(&bin().join("pg_ctl"));
        start.args(["-w", "-t", "60", "-s", "-l"]).arg(self.root.join("log")).arg("-D").arg(self.data());
        start.arg("-o").arg(format!("-p {}", self.port)).arg("start");
        // If the server inherited the test's pipes, readers of these pipes would wait until the server ends.
        let status = start.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).status();
        assert!(status.expect("PostgreSQL is installed: `make tools`").success(), "it doesn't start: {}", self.log());
    }

    /// Stops the server like a crash: immediately, without a checkpoint or clean disconnects.
    pub fn crash(&self) {
        self.control(&["-m", "immediate", "stop"]);
    }

    /// Promotes a replica, which starts a new timeline.
    pub fn promote(&self) {
        self.control(&["promote"]);
    }

    /// Pauses all processes of the server (SIGSTOP).
    pub fn pause(&self) {
        self.signal(Signal::STOP);
    }

    /// Resumes the processes of a paused server (SIGCONT).
    pub fn resume(&self) {
        self.signal(Signal::CONT);
    }

    fn signal(&self, signal: Signal) {
        let postmaster = std::fs::read_to_string(self.data().join("postmaster.pid")).expect("it runs");
        let postmaster = postmaster.lines().next().expect("the first line is the pid").to_owned();
        // Signals the postmaster first, so that it starts no more children. Each child is signalled separately, because
        // it has its own session.
        let pid = postmaster.parse().ok().and_then(Pid::from_raw).expect("it is a number");
        kill_process(pid, signal).expect("it runs");
        let children = std::fs::read_to_string(format!("/proc/{postmaster}/task/{postmaster}/children"));
        for child in children.expect("Linux lists them").split_whitespace() {
            // The child may have exited in the meantime.
            let _ = kill_process(child.parse().ok().and_then(Pid::from_raw).expect("it is a number"), signal);
        }
    }

    fn control(&self, arguments: &[&str]) {
        let mut control = as_postgres(&bin().join("pg_ctl"));
        let output = control.arg("-D").arg(self.data()).args(["-w", "-s"]).args(arguments).output();
        succeeded("pg_ctl", &output.expect("PostgreSQL is installed: `make tools`"));
    }

    /// Creates a directory for the server's user, chooses a free port, and starts the supervisor.
    fn prepare() -> Self {
        let root = tempfile::Builder::new().prefix("stint-postgres-").tempdir().expect("a temporary directory").keep();
        if is_root() {
            let status = Command::new("chown").arg("postgres").arg(&root).status();
            assert!(status.expect("chown is there").success(), "there is no user postgres: `make tools`");
        }
        let mut stop = as_postgres(&bin().join("pg_ctl"));
        stop.arg("-D").arg(root.join("data")).args(["-m", "immediate", "stop"]);
        let supervisor = Command::new("sh")
            .args(["-c", SUPERVISOR, "supervisor"])
            .arg(&root)
            .arg(stop.get_program())
            .args(stop.get_args())
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .process_group(0)
            .spawn()
            .expect("a shell");
        Self { root, port: free_port(), supervisor: Some(supervisor) }
    }
}

impl Drop for Postgres {
    fn drop(&mut self) {
        if let Some(mut supervisor) = self.supervisor.take() {
            drop(supervisor.stdin.take());
            let _ = supervisor.wait();
        }
    }
}

/// A command that runs `program` as the user `postgres` if this process is root, because PostgreSQL refuses to run as
/// root.
pub(crate) fn as_postgres(program: &Path) -> Command {
    let mut command = if is_root() {
        let mut command = Command::new("setpriv");
        command.args(["--reuid=postgres", "--regid=postgres", "--init-groups"]).arg(program);
        command
    } else {
        Command::new(program)
    };
    command.current_dir("/");
    command
}

fn is_root() -> bool {
    rustix::process::geteuid().is_root()
}

fn succeeded(what: &str, output: &Output) {
    assert!(output.status.success(), "{what}: {}", String::from_utf8_lossy(&output.stderr));
}

#[cfg(test)]
mod tests {
    use std::io::Read as _;
    use std::net::TcpStream;
    use std::time::Duration;

    use super::{Postgres, fresh_database};

    /// Whether the server accepts clients: it must answer the question whether it supports TLS.
    fn greets(server: &Postgres) -> bool {
        use std::io::Write as _;
        let Ok(mut stream) = TcpStream::connect(("127.0.0.1", server.port())) else { return false };
        stream.set_read_timeout(Some(Duration::from_secs(1))).unwrap();
        // Postgres's `SSLRequest` message: its length and its code.
        stream.write_all(&[0, 0, 0, 8, 4, 210, 22, 47]).is_ok() && stream.read_exact(&mut [0]).is_ok()
    }

    #[test]
    fn each_new_server_has_its_own_identifier() {
        let identifier = || Postgres::start().execute("SELECT system_identifier FROM pg_control_system()");
        assert_ne!(identifier(), identifier());
    }

    #[test]
    fn a_server_is_copied_paused_crashed_launched_again_and_replaced() {
        let first = Postgres::start();
        let second = first.replica();
        first.wait_for(&[&second]);
        first.execute("CREATE TABLE kept AS SELECT 7 AS number");
        first.wait_for(&[]);
        assert_eq!(second.execute("SELECT number FROM kept"), "7");

        second.pause();
        assert!(!greets(&second));
        second.resume();
        assert_eq!(second.execute("SELECT pg_is_in_recovery()"), "t");

        first.crash();
        assert!(!greets(&first));
        second.promote();
        second.execute("INSERT INTO kept VALUES (8)");
        first.configure("work_mem = '5MB'\n");
        first.launch();
        assert_eq!(first.execute("SELECT sum(number) FROM kept"), "7");
        assert_eq!(first.execute_on("template1", "SHOW work_mem"), "5MB");
    }

    #[test]
    fn each_database_of_the_shared_server_is_new() {
        assert_ne!(fresh_database(), fresh_database());
    }
}
