//! Real Redis servers for tests, which may kill, pause and empty them, or restart them with other data. When the test
//! process ends, in any way, its servers and their files are removed.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpStream;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use tokio::time::Instant;

use crate::{HUNG_AFTER, free_port, pause_briefly};

/// A shell script that controls a Redis server with commands from stdin, such as `start` and `kill`. `start` waits
/// until the previous server has ended. When stdin closes, the script stops the server and removes its files.
const SUPERVISOR: &str = r#"
root=$1; shift; pid=
while read -r line; do
  case $line in
    start) if [ -n "$pid" ]; then wait "$pid"; fi; "$@" > "$root/log" 2>&1 < /dev/null & pid=$! ;;
    kill) kill -9 "$pid"; wait "$pid"; pid= ;;
    stop) kill -CONT "$pid"; kill -TERM "$pid"; wait "$pid"; pid= ;;
    pause) kill -STOP "$pid" ;;
    resume) kill -CONT "$pid" ;;
  esac
  echo "$line"
done 2> /dev/null
if [ -n "$pid" ]; then kill -9 "$pid"; fi 2> /dev/null
rm -rf "$root"
"#;

/// How long a server may take to answer after its start.
const STARTED_WITHIN: Duration = Duration::from_secs(20);

/// One server, with its own directory and port.
#[derive(Debug)]
pub struct Redis {
    root: PathBuf,
    port: u16,
    tls_port: u16,
    supervisor: parking_lot::Mutex<Supervisor>,
}

#[derive(Debug)]
struct Supervisor {
    shell: Child,
    answers: BufReader<std::process::ChildStdout>,
}

impl Redis {
    /// Starts a new server that saves nothing by itself.
    pub fn start() -> Self {
        Self::start_with("")
    }

    /// Starts a server with extra lines for `redis.conf`. In them, `ROOT` stands for the server's directory and
    /// `TLS_PORT` for a free port.
    pub fn start_with(settings: &str) -> Self {
        Self::launch_program(&[], settings)
    }

    /// Starts a Sentinel that monitors `primary` as `main`. It declares the primary down after half a second, without
    /// other Sentinels.
    pub fn sentinel(primary: &Self) -> Self {
        let settings = format!(
            "sentinel monitor main 127.0.0.1 {} 1\nsentinel down-after-milliseconds main 500\n\
             sentinel failover-timeout main 2000\n",
            primary.port
        );
        Self::launch_program(&["--sentinel"], &settings)
    }

    /// Starts a server in cluster mode, without hash slots.
    pub(crate) fn in_cluster_mode() -> Self {
        // The cluster bus defaults to the server's port plus 10,000, which may be out of range.
        Self::start_with(&format!(
            "cluster-enabled yes\ncluster-port {}\ncluster-node-timeout 3000\nrepl-diskless-sync-delay 0\n\
             repl-ping-replica-period 1\n",
            free_port()
        ))
    }

    /// Starts a server in cluster mode that has all hash slots. Serverless caches of AWS look like this.
    pub fn cluster() -> Self {
        let server = Self::in_cluster_mode();
        assert_eq!(server.ask(&["CLUSTER", "ADDSLOTSRANGE", "0", "16383"]), "OK");
        let deadline = Instant::now() + STARTED_WITHIN;
        while !server.ask(&["CLUSTER", "INFO"]).contains("cluster_state:ok") {
            assert!(Instant::now() < deadline, "the cluster doesn't start: {}", server.log());
            pause_briefly();
        }
        server
    }

    /// Starts a replica of this server and waits until it is in sync.
    #[must_use]
    pub fn replica(&self) -> Self {
        let replica = Self::start_with(&format!("replicaof 127.0.0.1 {}\nrepl-diskless-sync-delay 0\n", self.port));
        let deadline = Instant::now() + STARTED_WITHIN;
        while !replica.ask(&["INFO", "replication"]).contains("master_link_status:up") {
            assert!(Instant::now() < deadline, "the replica doesn't follow: {}", replica.log());
            pause_briefly();
        }
        replica
    }

    pub fn url(&self) -> String {
        format!("redis://127.0.0.1:{}", self.port)
    }

    pub const fn port(&self) -> u16 {
        self.port
    }

    /// The server's TLS port, if `tls-port TLS_PORT` is configured.
    pub const fn tls_port(&self) -> u16 {
        self.tls_port
    }

    /// The path of a file in the server's directory.
    pub fn file(&self, name: &str) -> PathBuf {
        self.root.join(name)
    }

    /// Stops the server like a crash, without saving.
    pub fn kill(&self) {
        self.tell("kill");
    }

    /// Starts the server again after [`Redis::kill`], with the data of its last dump.
    pub fn launch(&self) {
        self.tell("start");
        self.wait_until_it_answers();
    }

    /// Pauses the server: it accepts connections but doesn't answer.
    pub fn pause(&self) {
        self.tell("pause");
    }

    /// Resumes a paused server.
    pub fn resume(&self) {
        self.tell("resume");
    }

    /// Deletes all data on the server.
    pub fn flush(&self) {
        assert_eq!(self.ask(&["FLUSHALL"]), "OK");
    }

    /// Saves a dump.
    pub fn save(&self) {
        assert_eq!(self.ask(&["SAVE"]), "OK");
    }

    /// Saves a dump and returns its bytes, for [`Redis::restore`].
    pub fn keep_dump(&self) -> Vec<u8> {
        self.save();
        std::fs::read(self.file("dump.rdb")).expect("it was saved")
    }

    /// Kills the server, and starts it again with an older dump.
    pub fn restore(&self, dump: &[u8]) {
        self.kill();
        std::fs::write(self.file("dump.rdb"), dump).expect("the directory is writable");
        self.launch();
    }

    /// Executes a command and returns the output of redis-cli.
    pub fn ask(&self, command: &[&str]) -> String {
        let output = self.cli().args(command).output().expect("coreutils are installed");
        assert_ne!(output.status.code(), Some(127), "redis-cli is missing: run `make tools`");
        assert_ne!(output.status.code(), Some(124), "hung for {HUNG_AFTER:?}, waiting for: {command:?}");
        String::from_utf8_lossy(&output.stdout).trim().to_owned()
    }

    fn cli(&self) -> Command {
        let mut cli = Command::new("timeout");
        cli.args([&HUNG_AFTER.as_secs().to_string(), "redis-cli"]);
        // If the server needs no password, redis-cli only prints a warning.
        cli.args(["-h", "127.0.0.1", "-p", &self.port.to_string()]).stderr(Stdio::null());
        cli
    }

    fn log(&self) -> String {
        std::fs::read_to_string(self.root.join("log")).unwrap_or_default()
    }

    fn launch_program(arguments: &[&str], settings: &str) -> Self {
        let root = tempfile::Builder::new().prefix("stint-redis-").tempdir().expect("a temporary directory").keep();
        let (port, tls_port) = (free_port(), free_port());
        let own = format!(
            "bind 127.0.0.1\nport {port}\ndir {0}\nsave \"\"\nappendonly no\ndaemonize no\nprotected-mode no\n",
            root.display()
        );
        let own = if arguments.is_empty() { own } else { own.replace("save \"\"\nappendonly no\n", "") };
        let more = settings.replace("ROOT", &root.display().to_string()).replace("TLS_PORT", &tls_port.to_string());
        let file = root.join("redis.conf");
        std::fs::write(&file, own + &more).expect("the directory is writable");
        let server = Self {
            supervisor: parking_lot::Mutex::new(Supervisor::start(&root, &file, arguments)),
            root,
            port,
            tls_port,
        };
        server.launch();
        server
    }

    fn wait_until_it_answers(&self) {
        let deadline = Instant::now() + STARTED_WITHIN;
        loop {
            let answer = self.ask(&["PING"]);
            if answer == "PONG" || answer.contains("NOAUTH") || TcpStream::connect(("127.0.0.1", self.tls_port)).is_ok()
            {
                return;
            }
            assert!(Instant::now() < deadline, "it doesn't start: {}", self.log());
            pause_briefly();
        }
    }

    fn tell(&self, order: &str) {
        self.supervisor.lock().tell(order);
    }
}

impl Supervisor {
    fn start(root: &Path, file: &Path, arguments: &[&str]) -> Self {
        let mut shell = Command::new("sh")
            .args(["-c", SUPERVISOR, "supervisor"])
            .arg(root)
            .arg("redis-server")
            .arg(file)
            .args(arguments)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .process_group(0)
            .spawn()
            .expect("a shell");
        let answers = BufReader::new(shell.stdout.take().expect("it is piped"));
        Self { shell, answers }
    }

    fn tell(&mut self, order: &str) {
        let input = self.shell.stdin.as_mut().expect("it is piped");
        writeln!(input, "{order}").expect("the supervisor lives as long as the test");
        let mut answer = String::new();
        self.answers.read_line(&mut answer).expect("the supervisor answers");
        assert_eq!(answer.trim(), order);
    }
}

impl Drop for Redis {
    fn drop(&mut self) {
        let supervisor = self.supervisor.get_mut();
        drop(supervisor.shell.stdin.take());
        let _ = supervisor.shell.wait();
    }
}
