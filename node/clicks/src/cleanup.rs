//! Deletes expired statistics from the database. Also deletes the IDs by which chunks of clicks are deduplicated, once
//! those chunks can't arrive again.

use std::sync::Arc;
use std::time::Duration;

use stint_model::health::warning::Warning;
use stint_model::links::ports::click_store::{ClickStore, Sweep};
use stint_model::links::statistics::period::Day;
use stint_model::links::statistics::retention::{Retention, SETTINGS, StoredRetention};
use stint_model::ports::store_error::StoreError;
use stint_model::values::timestamp::UnixMs;
use stint_tasks::batch::batch_size::BatchSize;
use stint_tasks::cleanup::Cleanup;
use tokio::sync::watch;
use tokio::time::Instant;

/// How long chunk IDs are kept for deduplication: a day longer than stream entries are accepted
/// (`consumer::STALE_AFTER`).
const CHUNKS_KEPT: Duration = Duration::from_hours(7 * 24);
/// How many rows of each table are deleted at a time. A row has 30 bytes to 160 kB, but only the database reads it.
const ROWS: BatchSize = BatchSize::new(250, 1000, Duration::from_millis(200)).at_least(250);
/// The smallest batch of rows to delete. If every commit is slow, a smaller batch would hardly be faster.
const MIN_ROWS: usize = 10;

/// Deletes old statistics, in batches.
#[derive(Debug)]
pub struct OldClicks {
    store: Arc<dyn ClickStore>,
    /// For days, and for quarter hours.
    settings: [Retention; 2],
    /// The first day that the current run keeps, and the first day whose quarter hours it keeps.
    first_kept: Option<[Day; 2]>,
    warnings: watch::Sender<Vec<Warning>>,
    rows: BatchSize,
    sweep: Sweep,
}

impl OldClicks {
    pub fn new(store: Arc<dyn ClickStore>, settings: [Retention; 2]) -> Self {
        Self {
            store,
            settings,
            first_kept: None,
            warnings: watch::Sender::default(),
            rows: ROWS,
            sweep: Sweep::default(),
        }
    }

    /// Why the last run has left old statistics alone, for the diagnosis.
    pub fn warnings(&self) -> watch::Receiver<Vec<Warning>> {
        self.warnings.subscribe()
    }

    async fn plan_run(&self, today: Day) -> Result<[Day; 2], StoreError> {
        let (mut first_kept, mut warnings) = ([Day(0); 2], Vec::new());
        for (index, stored) in self.store.retention().await?.into_iter().enumerate() {
            let (name, setting) = (SETTINGS[index], self.settings[index]);
            if setting.is_explicit && stored.remembered != Some(setting.days) {
                self.remember(name, stored.remembered, setting.days).await?;
            }
            // Quarter hours never outlast their day.
            let limit = first_kept[0];
            let stored = StoredRetention { oldest: stored.oldest.map(|day| day.max(limit)), ..stored };
            let days = setting.days_to_keep(stored, today);
            first_kept[index] = days.map_or(limit, |days| today.back(days).max(limit));
            if let (None, Some(oldest)) = (days, stored.oldest) {
                let warning = undecided(name, setting.days, oldest);
                tracing::warn!("{warning}");
                warnings.push(warning);
            }
        }
        self.warnings.send_replace(warnings);
        Ok(first_kept)
    }

    async fn remember(&self, setting: &str, before: Option<u16>, days: u16) -> Result<(), StoreError> {
        self.store.remember_retention(setting, days).await?;
        if before > Some(days) {
            tracing::warn!(setting, before, days, "the retention was lowered: deleting older statistics");
        } else {
            tracing::info!(setting, before, days, "the retention was set: statistics are kept for this many days");
        }
        Ok(())
    }
}

fn undecided(setting: &str, default: u16, oldest: Day) -> Warning {
    Warning::new(
        format!("old statistics aren’t deleted: they go back to {oldest}, far beyond the default of {setting}"),
        format!("set {setting} to the number of days that you want to keep, even if that is the default of {default}"),
    )
}

impl Cleanup for OldClicks {
    async fn delete_some(&mut self, now: UnixMs) -> Result<bool, StoreError> {
        let [days, quarters] = match self.first_kept.take() {
            Some(planned) => planned,
            None => self.plan_run(Day::of(now)).await?,
        };
        let started = Instant::now();
        let limit = self.rows.size().max(MIN_ROWS);
        self.sweep.limit = u32::try_from(limit).unwrap_or(u32::MAX);
        let chunks = self.store.forget_chunks_before(now.minus(CHUNKS_KEPT), &mut self.sweep).await;
        let counts = self.store.forget_counts_before(days, quarters.start(), &mut self.sweep).await;
        let deleted = chunks.and_then(|chunks| Ok(chunks + counts?)).inspect_err(|_| self.rows.failed())?;
        if deleted == 0 {
            self.sweep = Sweep::default();
        } else {
            self.first_kept = Some([days, quarters]);
            self.rows.succeeded(limit, started.elapsed());
        }
        Ok(deleted > 0)
    }
}
