//! Resets a link's statistics, in any database. A link can have a gigabyte of rows, so this takes *steps*: transactions
//! that each remove a few rows.
//!
//! **Invariant: a row's clicks are subtracted from the link's groups in the transaction that deletes the row.** So the
//! totals end exact, whichever nodes take the steps, and whatever is counted or reset between them.
//!
//! The first step removes all rows that new clicks could be added to, so later steps only touch earlier days. Until the
//! last step, the link has a row in `unfinished_resets`. Steps lock that row before `click_turn`.

mod owners;

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use stint_model::links::ports::click_store::{Reset, ResetProgress};
use stint_model::links::short_domain::DomainId;
use stint_model::links::statistics::period::{Day, Quarter};
use stint_model::links::statistics::subject::Subject;

use self::owners::{Owners, Subtraction};
use super::queue::NOTE_RESET;
use super::rows::Table;
use super::writes::{self, RowStatements};

/// How far the clock of a node may be behind, without a reset's later steps removing the node's new clicks.
const CLOCK_TOLERANCE: Duration = Duration::from_mins(15);
/// About how many bytes of details a step reads from each table, for the link and for all links together.
const BYTES_PER_STEP: i64 = 2 << 20;
/// The most rows of the link that a step removes from each table.
const ROWS_PER_STEP: u16 = 250;

const RECORD: &str = "
    INSERT INTO unfinished_resets (key, before_day, owner_id, domain_id, unknown_until) VALUES ($1, $2, $3, $4, $5)
    ON CONFLICT (key) DO UPDATE SET before_day = excluded.before_day, owner_id = excluded.owner_id";
const FIND: &str = "SELECT before_day, owner_id, domain_id, unknown_until FROM unfinished_resets WHERE key = $1";
/// Selects the former owners of the link `$1`, oldest first.
const FORMER_OWNERS: &str = "SELECT version, owner_id FROM former_owners WHERE key = $1 ORDER BY version";
/// Makes the cached sums of tags invalid for some days. Triggers do that only when `click_days` changes.
const RESTAMP: &str = "UPDATE click_day_stamps SET stamp = stamp + 1 WHERE day BETWEEN $1 AND $2";
/// Ends a reset. The link's total is computed anew, because the steps also remove clicks that an outage has delayed,
/// and that were added to the total after the first step.
const FINISH: [&str; 3] = [
    "UPDATE click_totals SET clicks = (SELECT coalesce(sum(clicks), 0) FROM click_days WHERE key = $1) WHERE key = $1",
    "DELETE FROM click_totals WHERE key = $1 AND clicks = 0",
    "DELETE FROM unfinished_resets WHERE key = $1",
];

/// The statements for the rows of the subject `$1`, from the period `$2` until before `$3`.
struct Statements {
    /// Selects the newest `$5` periods. Each comes with the size of its details and those of the subject `$4`.
    sizes: &'static str,
    /// Deletes the rows, and returns them.
    take: &'static str,
}

#[rustfmt::skip]
macro_rules! statements {
    ($table:literal, $period:literal) => {
        Statements {
            sizes: concat!(
                "SELECT ", $period, ", coalesce(length(details), 0) + coalesce(
                     (SELECT length(details) FROM ", $table, " WHERE key = $4 AND ", $period, " = own.", $period, "), 0)
                 FROM ", $table, " AS own WHERE key = $1 AND ", $period, " >= $2 AND ", $period, " < $3
                 ORDER BY ", $period, " DESC LIMIT $5"
            ),
            take: concat!(
                "DELETE FROM ", $table, " WHERE key = $1 AND ", $period, " >= $2 AND ", $period, " < $3
                 RETURNING ", $period, ", clicks, bots, details"
            ),
        }
    };
}

/// A reset in progress.
struct Job {
    owners: Owners,
    /// The first step removes the rows from this day on, and all steps remove earlier ones.
    boundary: Day,
}

/// Records a reset as unfinished. [`first_step`] must follow in the same transaction.
pub(crate) async fn record(db: &mut impl RowStatements, reset: &Reset) -> sqlx::Result<()> {
    let link = reset.link.get();
    let former: Vec<(i64, i64)> = db.query(FORMER_OWNERS, &[link]).await?;
    let recorded_after = former.first().map_or(i64::MAX, |(version, _)| *version);
    let unrecorded = reset.hand_overs.iter().rfind(|(version, _)| *version <= recorded_after);
    let unknown_until = unrecorded.map_or(-1, |(_, at)| Day::of(*at).0);
    let boundary = Day::of(reset.at.minus(CLOCK_TOLERANCE));
    let domain = reset.domain.map_or(0, DomainId::get);
    db.query::<()>(RECORD, &[link, boundary.0.into(), reset.owner.0, domain.into(), unknown_until.into()])
        .await
        .map(drop)
}

/// Removes a link's total, its queued clicks and its recent rows, and takes a step.
pub(crate) async fn first_step(db: &mut impl RowStatements, link: Subject) -> sqlx::Result<ResetProgress> {
    let job = Job::read(db, link).await?.ok_or(sqlx::Error::RowNotFound)?;
    db.query::<()>(NOTE_RESET, &[link.number()]).await?;
    for subject in job.owners.subjects() {
        db.query::<()>("DELETE FROM click_totals WHERE key = $1", &[subject.number()]).await?;
    }
    for (table, first) in job.boundaries() {
        while job.remove_some(db, table, first..i32::MAX).await? == ResetProgress::Unfinished {}
    }
    job.step(db).await
}

/// Takes a further step, unless the link's reset is finished.
pub(crate) async fn next_step(db: &mut impl RowStatements, link: Subject) -> sqlx::Result<ResetProgress> {
    match Job::read(db, link).await? {
        Some(job) => job.step(db).await,
        None => Ok(ResetProgress::Finished),
    }
}

impl Job {
    async fn read(db: &mut impl RowStatements, link: Subject) -> sqlx::Result<Option<Self>> {
        let Some((boundary, owner, domain, unknown_until)) = db.query(FIND, &[link.number()]).await?.pop() else {
            return Ok(None);
        };
        let former: Vec<(i64, i64)> = db.query(FORMER_OWNERS, &[link.number()]).await?;
        let owners = Owners::new(link, DomainId::new(domain), owner, &former, Day(unknown_until));
        Ok(Some(Self { owners, boundary: Day(boundary) }))
    }

    /// The boundary as a period of each table. Days come first, because they make up the totals and most reports.
    const fn boundaries(&self) -> [(Table, i32); 2] {
        [(Table::Days, self.boundary.0), (Table::Quarters, self.boundary.start().0)]
    }

    async fn step(&self, db: &mut impl RowStatements) -> sqlx::Result<ResetProgress> {
        for (table, end) in self.boundaries() {
            if self.remove_some(db, table, 0..end).await? == ResetProgress::Unfinished {
                return Ok(ResetProgress::Unfinished);
            }
        }
        for statement in FINISH {
            db.query::<()>(statement, &[self.owners.link.number()]).await?;
        }
        Ok(ResetProgress::Finished)
    }

    /// Removes the link's newest rows within `periods`, and says whether these were all.
    async fn remove_some(
        &self,
        db: &mut impl RowStatements,
        table: Table,
        periods: Range<i32>,
    ) -> sqlx::Result<ResetProgress> {
        let statements = match table {
            Table::Days => statements!("click_days", "day"),
            Table::Quarters => statements!("click_quarters", "quarter"),
        };
        // Small rows of the link can belong to large rows of its groups. Those of all links show about how large.
        let wanted = [
            self.owners.link.number(),
            periods.start.into(),
            periods.end.into(),
            Subject::ALL.number(),
            ROWS_PER_STEP.into(),
        ];
        let sizes: Vec<(i32, i32)> = db.query(statements.sizes, &wanted).await?;
        let Some(&(newest, _)) = sizes.first() else { return Ok(ResetProgress::Finished) };
        let count = fitting(&sizes);
        let (oldest, _) = sizes[count - 1];
        let mut rows = BTreeMap::new();
        for subject in self.owners.subjects() {
            rows.insert(
                subject,
                db.query(statements.take, &[subject.number(), oldest.into(), periods.end.into()]).await?,
            );
        }
        subtract(db, table, &self.owners.subtractions(table, rows)).await?;
        if table == Table::Quarters {
            db.query::<()>(RESTAMP, &[oldest, newest].map(|quarter| Quarter(quarter).day().0.into())).await?;
        }
        let were_all = count == sizes.len() && count < ROWS_PER_STEP.into();
        Ok(if were_all { ResetProgress::Finished } else { ResetProgress::Unfinished })
    }
}

/// How many of these (period, bytes) belong into one step: at least the first.
fn fitting(sizes: &[(i32, i32)]) -> usize {
    let mut used = 0;
    let fills_step = |(_, bytes): &(i32, i32)| {
        used += i64::from(*bytes);
        used >= BYTES_PER_STEP
    };
    sizes.iter().position(fills_step).map_or(sizes.len(), |last| last + 1)
}

async fn subtract(db: &mut impl RowStatements, table: Table, subtractions: &[Subtraction]) -> sqlx::Result<()> {
    let (mut changes, mut totals) = (Vec::new(), BTreeMap::<Subject, u64>::new());
    for Subtraction { groups, period, tally } in subtractions {
        for group in groups {
            changes.push(((group.number(), *period), tally));
            *totals.entry(*group).or_default() += tally.people;
        }
    }
    if table == Table::Days {
        for (group, clicks) in totals {
            writes::lower_total(db, group, clicks).await?;
        }
    }
    changes.sort_unstable_by_key(|(row, _)| *row);
    writes::subtract(db, table, changes).await
}
