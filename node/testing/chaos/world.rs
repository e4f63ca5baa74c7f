//! Everything that runs, what the program knows about it, and the checks after each fault and at the end.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context as _;
use tokio::time::Instant;

use crate::cluster::{Cluster, SEATS, SMALL_DISK, host};
use crate::ledger::{Failure, Ledger};
use crate::load::{self, HOLDERS, Load};
use crate::names::NameServers;
use crate::network::{Network, run};
use crate::ordered::OrderedClients;
use crate::pace::until;
use crate::probe::{self, Probe};
use crate::report::{Row, table};
use crate::{Options, say};

/// The size of an allocator's tmpfs: several times what it needs.
const SMALL_DISK_SIZE: &str = "64m";
/// How long it may take until everything works again after a fault.
const HEALTHY_WITHIN: Duration = Duration::from_secs(30);
/// The longest acceptable gap without a grant while there is a quorum. If other programs keep the disk busy, one of the
/// two remaining members may be delayed for seconds.
const LONGEST_GAP: Duration = Duration::from_secs(10);
/// The minimum number of IDs that a full run must draw.
const ENOUGH_IDS: u64 = 100_000_000;

/// Whether a majority of the allocators keeps running during a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Quorum {
    Kept,
    Lost,
}

/// The cluster under load.
#[derive(Debug)]
pub(crate) struct World {
    pub(crate) cluster: Cluster,
    pub(crate) load: Load,
    pub(crate) ledger: Ledger,
    pub(crate) dir: PathBuf,
    pub(crate) names: NameServers,
    pub(crate) probe: Probe,
    ordered: OrderedClients,
    rows: Vec<Row>,
    problems: Vec<String>,
    began: Instant,
    must_draw_enough: bool,
}

/// The counts at the beginning of a fault.
struct Counts {
    stalls: u64,
    failed: usize,
    drawn: u64,
    by_holder: Vec<u64>,
    lost: u64,
    duplicates: u64,
}

impl World {
    /// Starts three allocators, four nodes with clients, and the probe that measures outages.
    pub(crate) async fn new(options: &Options, dir: PathBuf) -> anyhow::Result<Self> {
        let stint = options.program()?;
        let logs = options.logs.clone().unwrap_or_else(|| dir.join("logs"));
        std::fs::create_dir_all(&logs).context("the directory for logs can't be created")?;
        let holders = (load::FIRST_HOST..).take(HOLDERS);
        let network = Network::build(options.separate, (0..SEATS).map(host).chain(holders)).await?;
        let names = NameServers::start(&network, &dir).await?;
        let mut cluster = Cluster::new(network, stint, &dir, &logs);
        for seat in 0..SEATS {
            let disk = dir.join(format!("disk-{}", seat + 1));
            std::fs::create_dir(&disk)?;
            // A short run only checks correctness, so it uses memory, and doesn't depend on the load of the machine's
            // disk.
            if options.separate && (options.short || seat == SMALL_DISK) {
                run(&format!("mount -t tmpfs -o size={SMALL_DISK_SIZE} tmpfs {}", disk.display())).await?;
            }
            cluster.start(seat, true)?;
        }
        cluster.wait_until_founded().await?;
        let ledger = Ledger::default();
        let probe = Probe::start(cluster.client(), ledger.clone()).await?;
        let ordered = OrderedClients::start(&cluster).await?;
        let load = Load::start(&cluster, &logs, &ledger).await?;
        let must_draw_enough = !options.short && options.only.is_none();
        let (rows, problems, began) = (Vec::new(), Vec::new(), Instant::now());
        Ok(Self { cluster, load, ledger, dir, names, probe, ordered, rows, problems, began, must_draw_enough })
    }

    /// Runs one fault until everything works again, and records its effects.
    pub(crate) async fn episode(
        &mut self,
        fault: &'static str,
        quorum: Quorum,
        happen: impl AsyncFnOnce(&mut Self) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        self.wait_until_healthy().await.with_context(|| format!("before: {fault}"))?;
        let before = self.count().await?;
        self.probe.begin();
        let happened = async {
            happen(self).await?;
            self.wait_until_healthy().await
        };
        happened.await.with_context(|| fault.to_owned())?;
        let gap = self.probe.longest();
        let after = self.count().await?;
        let failures = self.ledger.failures(before.failed);
        let row = Row {
            fault,
            gap,
            stalls: after.stalls - before.stalls,
            failed: failures.len(),
            drawn: after.drawn - before.drawn,
            lost: after.lost - before.lost,
            duplicates: after.duplicates - before.duplicates,
        };
        say(&format!(
            "{:>5.1} s  {fault}: {} ms without a grant, {} stalls, {} failed draws",
            self.began.elapsed().as_secs_f64(),
            gap.as_millis(),
            row.stalls,
            row.failed
        ));
        self.check(&row, quorum, &before, &failures);
        self.rows.push(row);
        Ok(())
    }

    fn check(&mut self, row: &Row, quorum: Quorum, before: &Counts, failures: &[Failure]) {
        let fault = row.fault;
        if let Err(disorder) = self.ordered.history.check() {
            self.add_problem(format!("{fault}: {disorder}"));
        }
        if row.duplicates > 0 {
            self.add_problem(format!("{fault}: {} IDs were issued twice", row.duplicates));
        }
        if quorum == Quorum::Kept {
            if row.gap > LONGEST_GAP {
                self.add_problem(format!("{fault}: no IDs were granted for {} ms", row.gap.as_millis()));
            }
            if let Some(failure) = failures.first() {
                self.add_problem(format!("{fault}: {} requests for IDs failed: {}", failures.len(), failure.answer));
            }
            return;
        }
        // A node requests the next block while half of the current one is left, so at least that much is always
        // reserved.
        let too_early = |failure: &&Failure| {
            failure.drawn_before.saturating_sub(before.by_holder[failure.holder]) < load::BLOCK / 2
        };
        if let Some(failure) = failures.iter().find(too_early) {
            self.add_problem(format!(
                "{fault}: a request for IDs failed before the reserved IDs were used up: {}",
                failure.answer
            ));
        }
        if let Some(failure) = failures.iter().find(|failure| !failure.is_503_with_retry_after) {
            self.add_problem(format!(
                "{fault}: a request for IDs was refused without 503 and Retry-After: {}",
                failure.answer
            ));
        }
    }

    /// Waits until the group is complete, the probe gets answers, and every node issues IDs.
    pub(crate) async fn wait_until_healthy(&self) -> anyhow::Result<()> {
        self.cluster.wait_until_complete().await?;
        let (before, ordered) = (self.load.drawn(), self.ordered.history.answers());
        until("every holder issues IDs and the probe gets answers", HEALTHY_WITHIN, async || {
            let draws = self.load.drawn().iter().zip(&before).all(|(now, before)| now > before);
            draws && self.ordered.history.answers() > ordered && self.probe.silence() < Duration::from_millis(250)
        })
        .await
        .map(drop)
    }

    async fn count(&self) -> anyhow::Result<Counts> {
        let status = self.cluster.status().await?;
        Ok(Counts {
            stalls: self.load.stalls().await?,
            failed: self.ledger.failed(),
            drawn: self.ledger.ids(load::NAMESPACE),
            by_holder: self.load.drawn(),
            lost: status.namespaces.iter().map(|namespace| namespace.totals.lost).sum(),
            duplicates: self.ledger.duplicates(),
        })
    }

    /// Stops the nodes, checks the allocators' totals of granted IDs, and stops the allocators.
    pub(crate) async fn close(&mut self) -> anyhow::Result<()> {
        self.load.stop().await?;
        self.cluster.wait_until_complete().await?;
        // No process writes after this.
        self.probe.stop().await;
        self.ordered.stop().await;
        say(&format!("ordered: {} answers", self.ordered.history.answers()));
        let status = self.cluster.status().await?;
        if status.audit_violations > 0 {
            self.add_problem(format!("the audit found {} contradictions", status.audit_violations));
        }
        for (name, first, limit) in
            [(load::NAMESPACE, load::FIRST_ID, load::LIMIT), (probe::NAMESPACE, 0, probe::LIMIT)]
        {
            let totals = status.namespaces.iter().find(|namespace| namespace.name.as_str() == name);
            let totals = totals.with_context(|| format!("the namespace {name} is missing"))?.totals;
            say(&format!("{name}: {totals:?}"));
            if totals.granted != totals.live + totals.used + totals.returned + totals.lost {
                self.add_problem(format!("the allocators' totals for {name} don't add up: {totals:?}"));
            }
            let drawn = self.ledger.ids(name);
            if drawn == 0 || drawn > totals.granted {
                self.add_problem(format!("{drawn} IDs of {name} were issued, but {} were granted", totals.granted));
            }
            let outside = self.ledger.outside(name, first, limit);
            if let Some(range) = outside.first() {
                self.add_problem(format!(
                    "{} ranges are outside the namespace {name}, for example {range:?}",
                    outside.len()
                ));
            }
        }
        let (drawn, duplicates) = (self.ledger.ids(load::NAMESPACE), self.ledger.duplicates());
        if self.must_draw_enough && drawn < ENOUGH_IDS {
            self.add_problem(format!("only {drawn} IDs were drawn, but a full run needs {ENOUGH_IDS}"));
        }
        if duplicates > 0 {
            self.add_problem(format!("{duplicates} IDs were issued twice"));
        }
        for seat in 0..SEATS {
            self.cluster.take(seat)?.terminate().await?;
        }
        Ok(())
    }

    pub(crate) fn add_problem(&mut self, problem: String) {
        say(&format!("FAILED: {problem}"));
        self.problems.push(problem);
    }

    pub(crate) const fn has_passed(&self) -> bool {
        self.problems.is_empty()
    }

    /// The table of results and the verdict.
    pub(crate) fn report(&self) -> String {
        let verdict = if self.has_passed() {
            "all checks passed".to_owned()
        } else {
            format!("FAILED:\n- {}", self.problems.join("\n- "))
        };
        let seconds = self.began.elapsed().as_secs();
        format!("\n{}\n{verdict} ({seconds} s)", table(&self.rows))
    }
}
