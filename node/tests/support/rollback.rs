//! Machines that serve IDs, and that can go back to a snapshot of their disks without being able to tell.

use rustix::process::Signal;
use serde_json::json;
use tokio::time::Instant;

use super::trio::{SETTINGS, Trio};
use super::{Client, Program, eventually, faketime, shell};

/// Three members, or `stint dev` on the addresses of the first.
pub(crate) struct Machines {
    pub(crate) trio: Trio,
    pub(crate) programs: Vec<Program>,
    count: usize,
    snapshot_at: Instant,
}

impl Machines {
    /// Starts them with a namespace of each kind: `plain`, `ordered`, `compact`, `periodic` and `scrambled`.
    pub(crate) async fn start(count: usize) -> Self {
        let mut machines = Self { trio: Trio::new(), programs: Vec::new(), count, snapshot_at: Instant::now() };
        machines.boot().await;
        for namespace in [
            json!({ "name": "plain" }),
            json!({ "name": "ordered", "ordered": true }),
            json!({ "name": "compact", "compact": true }),
            json!({ "name": "periodic", "kind": "periodic", "period": "year", "digits": 6 }),
            json!({ "name": "scrambled", "kind": "scrambled", "digits": 15 }),
        ] {
            let made = machines.client().post("/api/v1/namespaces", &namespace).await;
            assert!(made.status.is_success(), "{made:?}");
        }
        machines
    }

    pub(crate) fn client(&self) -> Client {
        self.trio.client(0)
    }

    /// Copies the disks at one moment.
    pub(crate) async fn take_snapshots(&mut self) {
        for program in &self.programs {
            program.signal(Signal::STOP);
        }
        self.for_each_disk("cp -a $disk snapshot-$disk").await;
        self.snapshot_at = Instant::now();
        for program in &self.programs {
            program.signal(Signal::CONT);
        }
    }

    /// Cuts the power, and starts the machines from their snapshots.
    pub(crate) async fn roll_back(&mut self, with_clocks: bool) {
        self.cut_power().await;
        self.for_each_disk("cp snapshot-$disk/raft/raft.* $disk/raft").await;
        if with_clocks {
            self.shift_clocks(format!("-{}", self.snapshot_at.elapsed().as_secs() + 1));
        }
        self.boot().await;
    }

    /// From the next start on, the clocks are wrong by this many seconds, such as `+60`.
    pub(crate) fn shift_clocks(&mut self, seconds: String) {
        self.trio.settings = faketime::fixed(seconds.leak());
    }

    pub(crate) async fn cut_power(&mut self) {
        for program in self.programs.drain(..) {
            program.kill().await;
        }
    }

    pub(crate) async fn boot(&mut self) {
        for index in 0..self.count {
            let program =
                if self.count == 1 { self.start_dev().await } else { self.trio.start(index, &["--serve-ids"]).await };
            self.programs.push(program);
        }
        for admin in self.programs.iter().map(Program::admin_client) {
            eventually("a ready machine", || async { admin.get("/readyz").await.status == 200 }).await;
        }
    }

    async fn start_dev(&self) -> Program {
        let Trio { dir, http, resp, settings, .. } = &self.trio;
        let data = dir.path().join("0");
        let arguments = ["dev", "--data-dir", data.to_str().unwrap(), "--listen", &http[0]];
        let ports = [("STINT_ADMIN__LISTEN", "127.0.0.1:0"), ("STINT_RESP__LISTEN", resp[0].as_str())];
        Program::start_role(&arguments, &[&SETTINGS[1..], &ports, settings].concat(), &data.with_extension("log")).await
    }

    /// The lines in which a leader has reported a rollback.
    pub(crate) fn alarms(&self) -> Vec<String> {
        let log = |index| std::fs::read_to_string(self.trio.dir.path().join(format!("{index}.log"))).unwrap();
        let logs: String = (0..self.count).map(log).collect();
        logs.lines().filter(|line| line.contains("were rolled back")).map(str::to_owned).collect()
    }

    /// Waits for the line that reports a rollback, and checks that there is no second one.
    pub(crate) async fn only_alarm(&self, case: &str) -> String {
        eventually(format!("an alarm: {case}"), || async { !self.alarms().is_empty() }).await;
        let [alarm] = self.alarms().try_into().unwrap_or_else(|alarms| panic!("{case}: {alarms:?}"));
        alarm
    }

    async fn for_each_disk(&self, command: &str) {
        shell(&format!("for disk in $(seq 0 {}); do {command}; done", self.count - 1), self.trio.dir.path(), &[]).await;
    }
}
