//! Measures what it costs to compute IDs and codes, and to grant blocks. Run it with
//! `cargo bench -p stint-idgen --bench idgen`. With the argument `pool`, it measures only how fast IDs are issued.
//!
//! It uses plain timing and prints the median and all rounds. That is enough to notice when something becomes several
//! times slower, and needs no benchmark library.

use std::hint::black_box;
use std::sync::Barrier;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;
use std::time::Instant;

use stint_idgen::allocator::{
    Command, GrantId, HolderId, MAX_ENDED_GRANTS, MAX_HOLDERS, NamespaceName, NamespaceSpec, Reply, Stamped, State,
};
use stint_idgen::{CodeKey, IdRange, Key, KeyCodec, Lane, Pool};

const ROUNDS: usize = 11;
const DRAWS: u64 = 20_000_000;
const CODES: u64 = 50_000;
const GRANTS: u64 = 20_000;
/// Enough namespaces to reach the total limit of remembered grants before any namespace reaches its own.
const NAMESPACES: u64 = 20;

fn main() {
    for threads in [1, 2] {
        measure_draws(threads);
    }
    if std::env::args().any(|argument| argument == "pool") {
        return;
    }
    let codec = KeyCodec::new(&CodeKey::from_bytes(*b"a key for bench!"));
    let keys: Vec<_> = (0..CODES).filter_map(|counter| Lane::Raft.key(counter)).collect();
    let texts: Vec<_> = keys.iter().map(|&key| codec.code(key)).collect();
    let snowflakes: Vec<_> = (1..=CODES).filter_map(|id| Key::from_snowflake(id << 32)).collect();
    measure("code of a generated key", CODES, || each(&keys, |&key| codec.code(key)));
    measure("key of a generated code", CODES, || each(&texts, |text| codec.key(text.as_str())));
    measure("code of a snowflake key", CODES, || each(&snowflakes, |&key| codec.code(key)));
    measure_allocator();
}

/// Measures how fast threads draw IDs from a pool, and how fast they add to one shared counter. The rounds alternate, so
/// that noise of the machine affects both.
fn measure_draws(threads: u64) {
    let (mut draws, mut additions) = (Vec::new(), Vec::new());
    for _ in 0..ROUNDS {
        let pool = full_pool(DRAWS * 2 * threads);
        draws.push(on_threads(threads, || pool.next()));
        let counter = AtomicU64::new(0);
        additions.push(on_threads(threads, || Some(counter.fetch_add(1, Ordering::Relaxed))));
    }
    print_rounds(&format!("pool.next, {threads} thread(s)"), DRAWS, &draws);
    print_rounds(&format!("fetch_add, {threads} thread(s)"), DRAWS, &additions);
}

/// Measures the allocator at all its limits: each grant makes it forget a holder, count a live grant as lost, and
/// forget an ended one.
fn measure_allocator() {
    let mut full = State::default();
    for number in 0..NAMESPACES {
        let spec = NamespaceSpec::contiguous(1 << 40, u64::MAX, 1_000);
        apply(&mut full, 0, Command::CreateNamespace { name: namespace(number), spec });
    }
    let live = MAX_HOLDERS as u64;
    let ended = MAX_ENDED_GRANTS as u64;
    for number in 1..=ended + live {
        let reply = apply(&mut full, number, grant(number));
        if number <= ended
            && let Reply::Granted(grant) = reply
        {
            let used_to = grant.range.end() - 1;
            apply(&mut full, number, Command::Return { holder: grant.holder, grant: grant.id, used_to });
        }
    }
    assert_eq!((full.holders(), full.live_grants(), full.ended_grants()), (MAX_HOLDERS, MAX_HOLDERS, MAX_ENDED_GRANTS));
    let last = full.last_grant();
    measure("grant at the bounds", GRANTS, || {
        let mut state = full.clone();
        timed(|| (1..=GRANTS).for_each(|more| drop(black_box(apply(&mut state, last.0 + more, grant(last.0 + more))))))
    });
    measure("origin of an id at the bounds", GRANTS, || {
        timed(|| {
            for back in 0..GRANTS {
                let GrantId(number) = last;
                let id = (1 << 40) + (number - 9 * back) / NAMESPACES * 1_000;
                black_box(full.find_origin(&namespace(back), id));
            }
        })
    });
    let bytes = full.encode();
    measure("snapshot, per byte", bytes.len() as u64, || timed(|| drop(black_box(full.encode()))));
    measure("snapshot read, per byte", bytes.len() as u64, || timed(|| drop(black_box(State::decode(&bytes)))));
    report("snapshot's size", bytes.len());
}

#[expect(clippy::print_stdout, reason = "a benchmark prints its numbers")]
fn report(name: &str, bytes: usize) {
    println!("{name:<28} {bytes:>9} bytes");
}

fn namespace(number: u64) -> NamespaceName {
    format!("namespace-{}", number % NAMESPACES).parse().expect("it is valid")
}

/// Returns the request with this number. The first requests come from as many holders as there can be, two from each.
/// Later ones come from new holders. Holder IDs are spread like random numbers.
fn grant(number: u64) -> Command {
    let most = MAX_HOLDERS as u64;
    let holder = if number <= 2 * most { number % most } else { number };
    let holder = HolderId(u128::from(holder).wrapping_mul(0x9E37_79B9_7F4A_7C15_F39C_C060_5CED_C835));
    let label = "allocator-host-1".to_owned();
    Command::Grant { namespace: namespace(number), want: 1_000, holder, label, request: number }
}

fn apply(state: &mut State, number: u64, command: Command) -> Reply {
    state.apply(&Stamped { at_ms: 1_800_000_000_000 + number, command })
}

fn full_pool(ids: u64) -> std::sync::Arc<Pool> {
    let (pool, mut filler) = Pool::new();
    filler.install(IdRange::new(0, ids).expect("the benchmark draws ids")).expect("a new pool has room");
    pool
}

/// The time per input in nanoseconds, for one pass over `inputs`.
fn each<T, R>(inputs: &[T], work: impl Fn(&T) -> R) -> f64 {
    timed(|| {
        for input in inputs {
            black_box(work(black_box(input)));
        }
    })
}

/// The time in nanoseconds that the slowest thread needs for its share.
fn on_threads(threads: u64, draw: impl Fn() -> Option<u64> + Sync) -> f64 {
    let start = Barrier::new(usize::try_from(threads).expect("a few threads"));
    let work = || {
        start.wait();
        timed(|| {
            for _ in 0..DRAWS {
                black_box(draw().expect("the pool holds enough"));
            }
        })
    };
    thread::scope(|scope| {
        let workers: Vec<_> = (0..threads).map(|_| scope.spawn(work)).collect();
        workers.into_iter().map(|worker| worker.join().expect("workers do not panic")).fold(0.0, f64::max)
    })
}

#[expect(clippy::disallowed_methods, reason = "a benchmark reads the clock itself")]
fn timed(work: impl FnOnce()) -> f64 {
    let start = Instant::now();
    work();
    start.elapsed().as_secs_f64() * 1e9
}

fn measure(name: &str, operations: u64, round: impl Fn() -> f64) {
    let rounds: Vec<f64> = (0..ROUNDS).map(|_| round()).collect();
    print_rounds(name, operations, &rounds);
}

/// Prints the median and all rounds, in nanoseconds for each operation. `.ci/bench` reads these lines.
#[expect(clippy::print_stdout, clippy::cast_precision_loss, reason = "a benchmark prints its numbers")]
fn print_rounds(name: &str, operations: u64, rounds: &[f64]) {
    let rounds: Vec<f64> = rounds.iter().map(|round| round / operations as f64).collect();
    let all: Vec<String> = rounds.iter().map(|round| format!("{round:.2}")).collect();
    let mut sorted = rounds;
    sorted.sort_unstable_by(f64::total_cmp);
    println!("{name:<28} {:>9.2} ns   ({})", sorted[sorted.len() / 2], all.join(" "));
}
