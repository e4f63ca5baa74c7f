//! Adds clicks to the rows of days and quarter hours, and subtracts them, in any database.
//!
//! **Invariant: only a few megabytes of stored rows are in memory at a time.** Most rows have 100 bytes, but one with
//! many campaigns can have 160 kB. So the first read leaves out large details, and those rows follow in small groups.

use std::collections::HashMap;

use async_trait::async_trait;
use stint_model::links::statistics::subject::Subject;
use stint_model::links::statistics::tally::Tally;

use super::additions::ByTable;
use super::rows::{RowId, Table, Tallies, TallyRow, stored};
use crate::portable::Row;

/// A row is small if its details have at most this many bytes. Only campaigns can make a row larger.
const SMALL_DETAILS: u16 = 5 << 10;
/// How many rows are read, merged and written at a time. That keeps a node's thread busy for a few milliseconds.
const SMALL_ROWS_AT_ONCE: usize = 1000;
const LARGE_ROWS_AT_ONCE: usize = 16;

const LOWER_TOTAL: &str =
    "UPDATE click_totals SET clicks = CASE WHEN clicks > $2 THEN clicks - $2 ELSE 0 END WHERE key = $1";

/// A row, and the clicks to add or subtract.
pub(super) type Change<'a> = (RowId, &'a Tally);

/// A row's new content.
pub(crate) struct Replacement {
    pub(crate) row: TallyRow,
    pub(crate) is_new: bool,
}

/// The statements that change clicks, within a transaction.
#[async_trait]
pub(crate) trait RowStatements: Send {
    /// Runs a statement that both databases understand.
    async fn query<R: Row>(&mut self, sql: &'static str, parameters: &[i64]) -> sqlx::Result<Vec<R>>;

    /// Reads those of `rows` that exist. Leaves out details of more than `max_details` bytes.
    async fn read_rows(&mut self, table: Table, rows: &[RowId], max_details: i32) -> sqlx::Result<Vec<TallyRow>>;

    /// Inserts the new rows, and replaces the others.
    async fn write_rows(&mut self, table: Table, rows: &[Replacement]) -> sqlx::Result<()>;

    /// Deletes those of `rows` that have no clicks, by people or by bots.
    async fn delete_empty_rows(&mut self, table: Table, rows: &[RowId]) -> sqlx::Result<()>;
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Operation {
    Add,
    Subtract,
}

/// Applies changes to the rows of one table.
struct Writer<'a, D> {
    db: &'a mut D,
    table: Table,
    operation: Operation,
    /// Each changed row, with its new number of clicks by people.
    written: Vec<(RowId, i64)>,
}

/// Merges `tallies` into the rows of `table`. Returns each row's new number of clicks by people.
pub(crate) async fn add(
    db: &mut impl RowStatements,
    table: Table,
    tallies: &Tallies,
) -> sqlx::Result<Vec<(RowId, i64)>> {
    Writer { db, table, operation: Operation::Add, written: Vec::new() }.apply(changes(tallies)).await
}

/// Subtracts clicks from the rows of `table`, and deletes the rows that have none left.
pub(super) async fn subtract(db: &mut impl RowStatements, table: Table, changes: Vec<Change<'_>>) -> sqlx::Result<()> {
    let written = Writer { db, table, operation: Operation::Subtract, written: Vec::new() }.apply(changes).await?;
    let emptied: Vec<_> = written.into_iter().filter(|(_, clicks)| *clicks == 0).map(|(row, _)| row).collect();
    if emptied.is_empty() { Ok(()) } else { db.delete_empty_rows(table, &emptied).await }
}

pub(super) async fn lower_total(db: &mut impl RowStatements, group: Subject, clicks: u64) -> sqlx::Result<()> {
    db.query::<()>(LOWER_TOTAL, &[group.number(), stored(clicks)]).await.map(drop)
}

/// Applies the subtractions that a node of an older release has queued for a reset.
pub(crate) async fn subtract_queued(db: &mut impl RowStatements, removed: &ByTable) -> sqlx::Result<()> {
    for (group, clicks) in &removed.totals {
        lower_total(db, *group, *clicks).await?;
    }
    subtract(db, Table::Days, changes(&removed.days)).await?;
    subtract(db, Table::Quarters, changes(&removed.quarters)).await
}

fn changes(tallies: &Tallies) -> Vec<Change<'_>> {
    tallies.iter().map(|((subject, period), tally)| ((subject.number(), *period), tally)).collect()
}

impl<D: RowStatements> Writer<'_, D> {
    async fn apply(mut self, changes: Vec<Change<'_>>) -> sqlx::Result<Vec<(RowId, i64)>> {
        let (small, mut large): (Vec<_>, Vec<_>) =
            changes.into_iter().partition(|(_, tally)| tally.values.size() <= SMALL_DETAILS.into());
        for some in small.chunks(SMALL_ROWS_AT_ONCE) {
            large.extend(self.change(some, SMALL_DETAILS.into()).await?);
        }
        for some in large.chunks(LARGE_ROWS_AT_ONCE) {
            self.change(some, i32::MAX).await?;
        }
        Ok(self.written)
    }

    /// Reads, changes and writes rows. Returns the changes whose rows have more than `max_details` bytes of details.
    async fn change<'a>(&mut self, changes: &[Change<'a>], max_details: i32) -> sqlx::Result<Vec<Change<'a>>> {
        let wanted: Vec<RowId> = changes.iter().map(|(row, _)| *row).collect();
        let held = self.db.read_rows(self.table, &wanted, max_details).await?;
        let mut held: HashMap<RowId, TallyRow> = held.into_iter().map(|row| (row.id(), row)).collect();
        let (mut rows, mut too_large) = (Vec::new(), Vec::new());
        for &(id, change) in changes {
            match held.remove(&id) {
                None if self.operation == Operation::Subtract => {}
                None => rows.push(Replacement { row: TallyRow::new(id, change), is_new: true }),
                Some(held) if held.details.is_none() => too_large.push((id, change)),
                Some(held) => {
                    let mut tally = held.tally();
                    match self.operation {
                        Operation::Add => tally.merge(change),
                        Operation::Subtract => tally.subtract(change),
                    }
                    rows.push(Replacement { row: TallyRow::new(id, &tally), is_new: false });
                }
            }
        }
        if !rows.is_empty() {
            self.db.write_rows(self.table, &rows).await?;
            self.written.extend(rows.iter().map(|it| (it.row.id(), it.row.clicks)));
        }
        Ok(too_large)
    }
}
