//! Snowflake IDs of the real crate while the machine's wall clock jumps. The test runs itself again as a child process,
//! whose wall clock is changed by libfaketime. The monotonic clocks don't jump, as when an operator or NTP sets a real
//! clock.

use std::collections::HashSet;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use parking_lot::Mutex;
use stint_id_sources::snowflake::{CrateGenerators, SnowflakeIds, SnowflakeOptions};
use stint_idgen::allocator::{Command, IdOrigin, NamespaceName, Reply, Stamped, State};
use stint_model::ids::ports::id_source::{IdError, SnowflakeError, SnowflakeSource as _};
use stint_model::ports::clock::{Clock as _, SystemClock};
use stint_model::ports::coordination::{
    Allocator, AuditStream, ClusterStatus, CoordinationError, MemberChange, MemberError,
};
use stint_model::ports::entropy::OsEntropy;
use stint_tasks::lifecycle::Tasks;
use stint_telemetry::metrics::{Registry, SnowflakeMetrics};
use tokio::task::JoinSet;

use crate::support::{DEADLINE, eventually, faketime};

/// Printed by the child at the end. Otherwise, a filter that matches no test would look like success.
const ALL_WELL: &str = "the clock jumped, and all is well";

/// The real state machine. Its clock is correct, whatever the wall clock shows.
#[derive(Debug)]
struct SteadyAllocator {
    state: Mutex<State>,
    began: (u64, Duration),
}

/// The child's wall clock.
struct Jumping {
    file: PathBuf,
}

/// Several tasks that draw IDs until they are stopped.
#[derive(Default)]
struct Drawing {
    drawn: Mutex<Vec<u64>>,
    is_over: AtomicBool,
}

#[async_trait]
impl Allocator for SteadyAllocator {
    stint_testbed::allocator_without_losses!();

    fn cluster_id(&self) -> Option<Arc<str>> {
        Some("one".into())
    }

    async fn submit(&self, command: Command) -> Result<Reply, CoordinationError> {
        let (began_ms, began) = self.began;
        let passed = SystemClock.monotonic().saturating_sub(began).as_millis();
        let at_ms = began_ms + u64::try_from(passed).unwrap();
        Ok(self.state.lock().apply(&Stamped { at_ms, command }))
    }

    async fn status(&self) -> Result<ClusterStatus, CoordinationError> {
        unreachable!("these tests don't call this")
    }

    async fn find_origin(&self, _: &NamespaceName, _: u64) -> Result<Option<IdOrigin>, CoordinationError> {
        unreachable!("these tests don't call this")
    }

    async fn audit(&self, _: Option<u64>, _: bool) -> Result<AuditStream, CoordinationError> {
        unreachable!("these tests don't call this")
    }

    async fn change_members(&self, _: MemberChange) -> Result<(), MemberError> {
        unreachable!("these tests don't call this")
    }
}

impl Jumping {
    /// Sets the wall clock this many seconds ahead of the correct time. The file is replaced in one step, because it is
    /// read whenever a program reads the clock.
    fn set_ahead(&self, seconds: &str) {
        let next = self.file.with_extension("next");
        std::fs::write(&next, format!("{seconds}\n")).unwrap();
        std::fs::rename(&next, &self.file).unwrap();
    }
}

impl Drawing {
    async fn draw(&self, ids: &SnowflakeIds, count: u64) {
        while !self.is_over.load(Ordering::Relaxed) {
            match ids.draw(count).await {
                Ok(drawn) => self.drawn.lock().extend(drawn),
                Err(error) => assert!(error.retryable(), "{error:?}"),
            }
            tokio::task::yield_now().await;
        }
    }

    fn so_far(&self) -> usize {
        self.drawn.lock().len()
    }

    /// Waits until many more IDs are drawn than one draw returns.
    async fn goes_on(&self) {
        let enough = self.so_far() + 10_000;
        eventually("drawing goes on", || async { self.so_far() > enough }).await;
    }
}

/// Runs this test again as a child process, whose wall clock is set by the file at `clock`.
async fn run_again(clock: &Path) {
    let child = tokio::process::Command::new(std::env::current_exe().unwrap())
        .args([
            "--exact",
            "ids::snowflake::no_id_is_given_twice_and_nothing_hangs_while_the_wall_clock_jumps",
            "--nocapture",
        ])
        .env_clear()
        .envs(faketime::from_file(clock))
        .stdin(Stdio::null())
        .kill_on_drop(true)
        .output();
    let output = tokio::time::timeout(2 * DEADLINE, child).await.expect("nothing hangs").unwrap();
    let (out, err) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    assert!(output.status.success() && out.contains(ALL_WELL), "{out}\n{err}");
}

fn start(allocator: Arc<SteadyAllocator>, tasks: &Tasks) -> Arc<SnowflakeIds> {
    Arc::new(SnowflakeIds::start(
        allocator,
        SnowflakeOptions { patience: Duration::from_millis(200), ..SnowflakeOptions::default() },
        Arc::new(CrateGenerators),
        SnowflakeMetrics::new(&Registry::new().unwrap()),
        Arc::new(SystemClock),
        Arc::new(OsEntropy),
        tasks,
    ))
}

/// Whether IDs are unavailable for this reason.
async fn is_unavailable(ids: &SnowflakeIds, is_reason: fn(&SnowflakeError) -> bool) -> bool {
    match ids.draw(1).await {
        Ok(_) => false,
        Err(IdError::Snowflake(reason)) => is_reason(&reason),
        Err(error) => panic!("{error:?}"),
    }
}

/// The clock jumps back and forth, within the time window of the lease and out of it. The node stops issuing IDs when
/// it must, and continues when the time is correct again.
async fn jump(clock: &Jumping, ids: &SnowflakeIds, drawing: &Drawing) {
    let went_back: fn(&SnowflakeError) -> bool = |reason| matches!(reason, SnowflakeError::ClockWentBack { .. });
    let too_late: fn(&SnowflakeError) -> bool = |reason| matches!(reason, SnowflakeError::TooLate { .. });
    for (seconds, reason) in
        [("-3600", went_back), ("-5", went_back), ("+3600", too_late), ("-400000000", went_back), ("+86400", too_late)]
    {
        drawing.goes_on().await;
        clock.set_ahead(seconds);
        for _ in 0..50 {
            assert!(is_unavailable(ids, reason).await, "at {seconds} s, {:?}", ids.lease());
        }
        clock.set_ahead("+0");
    }
    drawing.goes_on().await;
    // A jump ahead within the window, then back: no IDs until the correct time has caught up.
    clock.set_ahead("+3");
    drawing.goes_on().await;
    clock.set_ahead("+0");
    assert!(is_unavailable(ids, went_back).await);
    drawing.goes_on().await;
    // Many small jumps in both directions, while many IDs of each millisecond are drawn.
    for round in 0..200 {
        clock.set_ahead(if round % 2 == 0 { "+0.01" } else { "+0" });
        tokio::task::yield_now().await;
    }
    clock.set_ahead("+0");
    drawing.goes_on().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn no_id_is_given_twice_and_nothing_hangs_while_the_wall_clock_jumps() {
    let Some(file) = std::env::var_os(faketime::CLOCK_FILE) else {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("clock");
        std::fs::write(&file, "+0\n").unwrap();
        return run_again(&file).await;
    };
    let clock = Jumping { file: file.into() };
    let state = Mutex::default();
    let allocator = Arc::new(SteadyAllocator { state, began: (SystemClock.unix_ms(), SystemClock.monotonic()) });
    let tasks = Tasks::default();
    let (ids, drawing) = (start(allocator, &tasks), Arc::<Drawing>::default());
    let mut drawers = JoinSet::new();
    for count in [1, 7, 500, 5_000] {
        let (ids, drawing) = (Arc::clone(&ids), Arc::clone(&drawing));
        drawers.spawn(async move { drawing.draw(&ids, count).await });
    }
    jump(&clock, &ids, &drawing).await;
    drawing.is_over.store(true, Ordering::Relaxed);
    drawers.join_all().await;
    assert!(tasks.finish(DEADLINE).await);
    let drawn = drawing.drawn.lock();
    assert_eq!(drawn.iter().collect::<HashSet<_>>().len(), drawn.len());
    println!("{ALL_WELL}");
}
