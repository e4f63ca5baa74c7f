//! Bounds sqlx's warnings about slow statements. sqlx logs each one with its whole SQL, so a locked table would fill the
//! log. Here they are taken out of the log, and a task writes one short line for each kind of statement.

use std::fmt::Debug;
use std::sync::LazyLock;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, sleep};
use tracing::field::{Field, Visit};
use tracing::{Event, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::layer::Context;

use crate::episodes::{LogDeduplicator, REVIEW_EVERY, Review, milliseconds};

/// sqlx's own target, so that a filter for it applies to these lines too.
const TARGET: &str = "sqlx::query";
/// How long the line about a new kind of statement may wait.
const LOGGED_WITHIN: Duration = Duration::from_secs(1);

/// The episodes of slow statements, by their first four words.
static EPISODES: LazyLock<LogDeduplicator<String>> = LazyLock::new(LogDeduplicator::default);
/// The statements that have begun an episode, and aren't logged yet. A layer can't log by itself.
static FIRSTS: Mutex<Vec<Statement>> = Mutex::new(Vec::new());

/// The layer that takes the warnings out of the log.
pub(super) struct SlowStatements;

#[derive(Default)]
struct Statement {
    summary: String,
    elapsed: Duration,
}

impl<S: Subscriber> Layer<S> for SlowStatements {
    fn event_enabled(&self, event: &Event<'_>, _: Context<'_, S>) -> bool {
        let metadata = event.metadata();
        if metadata.target() != TARGET || metadata.fields().field("slow_threshold").is_none() {
            return true;
        }
        let mut statement = Statement::default();
        event.record(&mut statement);
        if EPISODES.begins(statement.summary.clone()) {
            FIRSTS.lock().push(statement);
        }
        false
    }
}

impl Visit for Statement {
    fn record_str(&mut self, field: &Field, value: &str) {
        if field.name() == "summary" {
            value.clone_into(&mut self.summary);
        }
    }

    fn record_f64(&mut self, field: &Field, value: f64) {
        if field.name() == "elapsed_secs" {
            self.elapsed = Duration::try_from_secs_f64(value).unwrap_or_default();
        }
    }

    fn record_debug(&mut self, _: &Field, _: &dyn Debug) {}
}

/// Logs the slow statements; never returns.
pub async fn report_slow_statements() {
    let mut reviewed = Instant::now();
    loop {
        sleep(LOGGED_WITHIN).await;
        let firsts = std::mem::take(&mut *FIRSTS.lock());
        for Statement { summary, elapsed } in firsts {
            tracing::warn!(target: TARGET, summary, elapsed_ms = milliseconds(elapsed), "slow statement");
        }
        if reviewed.elapsed() >= REVIEW_EVERY {
            reviewed = Instant::now();
            EPISODES.review().into_iter().for_each(|(summary, review)| log(summary.as_deref(), review));
        }
    }
}

fn log(summary: Option<&str>, review: Review) {
    match review {
        Review::Continues { more } => {
            tracing::warn!(target: TARGET, summary, more, "slow statement: {more} more in the last {REVIEW_EVERY:?}");
        }
        Review::Ended { count: 1, .. } => {}
        Review::Ended { count, first_at, last_at } => {
            tracing::info!(target: TARGET, summary, count, %first_at, %last_at, "these statements are no longer slow");
        }
    }
}
