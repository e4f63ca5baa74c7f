//! Measures how much load many holders put on the allocators, if each draws 1,000 IDs a second.
//!
//! A holder requests one block per headroom. So the leader's load depends on the number of holders, and not on how many
//! IDs they draw. The headroom here is 20 s instead of the default 10 minutes, so that a short run reaches the steady
//! state. With the default, the load is a thirtieth.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use stint_adapters::ids::raft::{RaftIdOptions, RaftIds};
use stint_model::ports::clock::SystemClock;
use stint_model::ports::coordination::Allocator;
use stint_model::ports::entropy::OsEntropy;
use stint_model::ports::id_source::NamespaceSource as _;
use stint_process::lifecycle::{Tasks, raise_open_file_limit};
use stint_process::metrics::{IdMetrics, Registry};
use tokio::task::JoinSet;
use tokio::time::{Instant, interval_at, sleep};

use super::servers::Servers;
use super::{allocator, namespace, prepare, to_f64};

const HEADROOM: Duration = Duration::from_secs(20);
/// How long it takes until the rate estimates and the sizes of blocks are stable.
const SETTLED_AFTER: Duration = Duration::from_secs(40);
/// The length of each measurement.
const WINDOW: Duration = Duration::from_secs(5);
const WINDOWS: usize = 6;
const DRAW_INTERVAL: Duration = Duration::from_millis(100);
const IDS_PER_DRAW: u64 = 100;

/// Measures with two numbers of holders, each with a new group.
pub(crate) async fn measure() -> Result<()> {
    raise_open_file_limit();
    let (half, full) = (run(500).await?, run(1_000).await?);
    let each = (full.cpu - half.cpu) / 500.0;
    println!(
        "one more holder: {:.3} grants/s, {:.3} ms of CPU per second over all three members",
        (full.grants - half.grants) / 500.0,
        each * 1_000.0
    );
    Ok(())
}

struct Run {
    /// Grants per second.
    grants: f64,
    /// Log entries per second, for each measurement. Grants and reports that arrive together share an entry.
    entries: Vec<f64>,
    /// CPU seconds per second, over all members.
    cpu: f64,
}

async fn run(count: usize) -> Result<Run> {
    let servers = Servers::stint()?;
    prepare(&servers).await?;
    let (tasks, registry, mut drawing) = (Tasks::default(), Registry::new()?, JoinSet::new());
    let metrics = IdMetrics::new(&registry, "raft");
    for number in 0..count {
        let options = RaftIdOptions {
            label: format!("holder {number}"),
            headroom: HEADROOM,
            min_block: 1_000,
            min_links_block: 1_000,
            max_block: 10_000_000,
            patience: Duration::from_secs(5),
        };
        let ids = RaftIds::start(
            Arc::new(allocator(&servers)),
            None,
            options,
            metrics.clone(),
            Arc::new(SystemClock),
            Arc::new(OsEntropy),
            Arc::new(tasks.clone()),
        );
        // Spread over the period, because real holders are independent.
        let first = Instant::now() + DRAW_INTERVAL * u32::try_from(number)? / u32::try_from(count)?;
        drawing.spawn(async move {
            let mut ticks = interval_at(first, DRAW_INTERVAL);
            loop {
                ticks.tick().await;
                if let Err(error) = ids.issue(&namespace(), IDS_PER_DRAW).await {
                    return error;
                }
            }
        });
    }
    sleep(SETTLED_AFTER).await;
    let observed = observe(&servers, &registry).await?;
    if let Some(failed) = drawing.try_join_next() {
        return Err(failed?).context("a request for IDs failed");
    }
    drawing.shutdown().await;
    tasks.finish(Duration::from_secs(10)).await;
    print(count, &observed);
    Ok(observed.run)
}

struct Observed {
    run: Run,
    ids_per_second: f64,
    stalls: String,
}

async fn observe(servers: &Servers, registry: &Registry) -> Result<Observed> {
    let watcher = allocator(servers);
    let index = async || anyhow::Ok(watcher.status().await?.last_log_index.context("the allocators have no log yet")?);
    let (began, cpu, drawn) = (Instant::now(), servers.cpu_seconds()?, counted(registry, "stint_ids_issued_total")?);
    let granted = counted(registry, "stint_id_refill_duration_seconds_count")?;
    let (mut entries, mut before) = (Vec::new(), index().await?);
    for _ in 0..WINDOWS {
        let window = Instant::now();
        sleep(WINDOW).await;
        let now = index().await?;
        entries.push(to_f64(usize::try_from(now - before)?) / window.elapsed().as_secs_f64());
        before = now;
    }
    let took = began.elapsed().as_secs_f64();
    let cpu = (servers.cpu_seconds()? - cpu) / took;
    let ids_per_second = (counted(registry, "stint_ids_issued_total")? - drawn) / took;
    let grants = (counted(registry, "stint_id_refill_duration_seconds_count")? - granted) / took;
    let stalls = format!("{:.0}", counted(registry, "stint_id_stalls_total")?);
    Ok(Observed { run: Run { grants, entries, cpu }, ids_per_second, stalls })
}

/// The sum of a counter over its labels.
fn counted(registry: &Registry, name: &str) -> Result<f64> {
    let text = registry.render();
    let lines = text.lines().filter(|line| line.starts_with(name));
    lines.map(|line| Ok(line.rsplit(' ').next().context("a metric has no value")?.parse::<f64>()?)).sum()
}

fn print(count: usize, observed: &Observed) {
    let rates: Vec<_> = observed.run.entries.iter().map(|rate| format!("{rate:.0}")).collect();
    println!(
        "{count} holders draw {:.0} IDs/s: {:.0} grants/s, log entries/s {} (by {} s), members use {:.3} \
         CPU seconds per second, {} stalls (while waiting for the first blocks)",
        observed.ids_per_second,
        observed.run.grants,
        rates.join(" "),
        WINDOW.as_secs(),
        observed.run.cpu,
        observed.stalls
    );
}
