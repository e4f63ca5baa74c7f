//! Chooses the seeds to run, and reports those that fail.
//!
//! Each seed runs in its own process. tokio numbers tasks per process, and the order in which it drops a crashed host's
//! tasks depends on these numbers.

use std::fmt::Write;
use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

use parking_lot::Mutex;

use crate::world;

/// The test that runs one seed, if [`SEED`] is set.
const TEST: &str = "slow::every_seed_keeps_every_invariant";
const SEED: &str = "STINT_SIM_SEED";
const SEEDS: &str = "STINT_SIM_SEEDS";
const OFFSET: &str = "STINT_SIM_OFFSET";
const TRACE: &str = "STINT_SIM_TRACE";

/// How many seeds run at the same time.
const AT_ONCE: usize = 2;

/// The seed that this process should run, if it is a child of the test.
pub(crate) fn own_seed() -> Option<u64> {
    number(SEED)
}

/// The configured number of seeds, if there is one.
pub(crate) fn configured_count() -> Option<u64> {
    number(SEEDS)
}

/// How many seeds of each kind to leave out before the first one.
pub(crate) fn offset() -> u64 {
    number(OFFSET).unwrap_or(0)
}

fn number(name: &str) -> Option<u64> {
    variable(name).map(|text| text.parse().unwrap_or_else(|_| panic!("{name} is not a number: {text:?}")))
}

#[expect(clippy::disallowed_methods, reason = "the seeds come from the environment")]
fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok()
}

/// Runs a seed in this process. Returns a description of the result.
pub(crate) fn run_in_this_process(seed: u64) -> String {
    let outcome = world::run(seed, variable(TRACE).as_deref());
    let (events, hash) = outcome.trace;
    let seconds = outcome.elapsed.as_secs_f64();
    match outcome.violation {
        None => format!("seed {seed}: {events} events in {seconds:.1} s, trace {hash:016x}"),
        Some(violation) => panic!("seed {seed}: {violation}{}", replay(seed)),
    }
}

/// Runs a seed in a separate process. Returns its output, or the reason why it failed.
pub(crate) fn run_in_child(seed: u64) -> Result<String, String> {
    let program = std::env::current_exe().expect("the path of this test is known");
    let mut command = Command::new(program);
    command.args([TEST, "--exact", "--nocapture"]).env(SEED, seed.to_string()).env_remove(TRACE);
    let output = command.output().expect("a test can be started again");
    let (said, errors) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    let line = said.lines().find(|line| line.starts_with("seed ")).map(str::to_owned);
    line.filter(|_| output.status.success()).ok_or_else(|| {
        let mut why = errors.into_owned();
        if !why.contains("replay it:") {
            // For example, openraft panics on a leader if a follower has lost entries that it had acknowledged.
            let _ = write!(why, "seed {seed}: invariant no_panic is broken: a program panicked.{}", replay(seed));
        }
        why
    })
}

/// Calls `judge` for each seed, several at a time, until one fails.
pub(crate) fn all(seeds: impl IntoIterator<Item = u64>, judge: impl Fn(u64) -> Result<(), String> + Sync) {
    let seeds: Vec<u64> = seeds.into_iter().collect();
    let (next, failure) = (AtomicUsize::new(0), Mutex::new(None));
    thread::scope(|scope| {
        for _ in 0..AT_ONCE {
            scope.spawn(|| {
                while let Some(&seed) = seeds.get(next.fetch_add(1, Ordering::Relaxed)) {
                    if let Err(why) = judge(seed) {
                        next.store(seeds.len(), Ordering::Relaxed);
                        failure.lock().get_or_insert(why);
                    }
                }
            });
        }
    });
    if let Some(why) = failure.into_inner() {
        panic!("{why}");
    }
}

fn replay(seed: u64) -> String {
    format!("\nreplay it: {SEED}={seed} make sim\n")
}
