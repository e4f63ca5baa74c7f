//! Makes and finds the sums of past days in `tag_sums`, in any database.
//!
//! A trigger gives a day a new stamp whenever a link's row of that day changes. A sum is stored with the stamp from
//! before its rows were read, and is found only while the day still has that stamp. So making a sum needs no lock.

use std::collections::BTreeSet;

use stint_model::domain::statistics::calendar::MAX_DAYS;
use stint_model::domain::statistics::period::Day;
use stint_model::domain::statistics::subject::Subject;
use stint_model::ports::click_store::{DaySum, FirstDays, HistoryBuilder, HistoryQuery, SumsOf};

use super::reads::ClickStatements;
use super::rows::numbers;
use crate::postgres::row::decode_error;

/// The sums with the key `$1` from day `$2` to `$3` whose rows haven't changed. Without `$4`, only their links.
pub(crate) const FIND: &str = "
    SELECT day, links, CASE WHEN $4 THEN whole END, CASE WHEN $4 THEN quarters END
    FROM tag_sums LEFT JOIN click_day_stamps AS now USING (day)
    WHERE key = $1 AND day BETWEEN $2 AND $3 AND tag_sums.stamp = coalesce(now.stamp, 0)";
/// The stamp of day `$1`.
pub(crate) const STAMP: &str = "SELECT coalesce((SELECT stamp FROM click_day_stamps WHERE day = $1), 0)";
/// Stores a sum.
pub(crate) const SAVE: &str = "
    INSERT INTO tag_sums (key, stamp, day, links, whole, quarters) VALUES ($1, $2, $3, $4, $5, $6)
    ON CONFLICT (key, day) DO UPDATE SET
        stamp = excluded.stamp, links = excluded.links, whole = excluded.whole, quarters = excluded.quarters";

/// The parameters of [`FIND`].
pub(crate) type Wanted = (i64, i32, i32, bool);
/// A row of [`FIND`].
pub(crate) type SumRow = (i32, Vec<u8>, Option<Vec<u8>>, Option<Vec<u8>>);
/// Takes such rows, one by one.
pub(crate) type SumRows<'a> = dyn FnMut(SumRow) -> sqlx::Result<()> + Send + 'a;

/// Adds the valid sums that can stand in for rows of `query`, and returns their days.
pub(super) async fn add_valid(
    db: &mut dyn ClickStatements,
    query: &HistoryQuery,
    history: &mut HistoryBuilder<'_>,
) -> sqlx::Result<BTreeSet<Day>> {
    let mut summed = BTreeSet::new();
    let Some((of, first, last)) = query.summable() else { return Ok(summed) };
    let links = first_days(db, &query.subjects).await?;
    let mut add = |row| {
        let sum = day_sum(row);
        if links.fit(&sum) && sum.add_to(history).map_err(decode_error)? {
            summed.insert(sum.day);
        }
        Ok(())
    };
    db.sums((of.0, first.0, last.0, true), &mut add).await?;
    Ok(summed)
}

/// The days before `today` that have no valid sum, the latest first.
pub(crate) async fn missing(
    db: &mut dyn ClickStatements,
    of: SumsOf,
    links: &[Subject],
    today: Day,
) -> sqlx::Result<Vec<Day>> {
    let links = first_days(db, links).await?;
    let first = links.earliest().map_or(today, |first| first.max(today.back(MAX_DAYS)));
    let summed = valid_days(db, of, &links, first, today).await?;
    Ok((first.0..today.0).rev().map(Day).filter(|day| !summed.contains(day)).collect())
}

/// Adds up a day, and returns its stamp too. `None` if it has a valid sum, for example from another node.
pub(crate) async fn add_up(
    db: &mut dyn ClickStatements,
    of: SumsOf,
    links: &[Subject],
    day: Day,
) -> sqlx::Result<Option<(i64, DaySum)>> {
    let stamp = db.stamp(day).await?;
    let links = first_days(db, links).await?;
    if valid_days(db, of, &links, day, day).await?.contains(&day) {
        return Ok(None);
    }
    let (query, mut sum) = links.add_up(day);
    db.rows(&query, &mut |row| sum.add(row)).await?;
    Ok(Some((stamp, sum.finish())))
}

async fn valid_days(
    db: &mut dyn ClickStatements,
    of: SumsOf,
    links: &FirstDays,
    first: Day,
    last: Day,
) -> sqlx::Result<BTreeSet<Day>> {
    let mut days = BTreeSet::new();
    let mut note = |row| {
        days.extend(Some(day_sum(row)).filter(|sum| links.fit(sum)).map(|sum| sum.day));
        Ok(())
    };
    db.sums((of.0, first.0, last.0, false), &mut note).await?;
    Ok(days)
}

async fn first_days(db: &mut dyn ClickStatements, links: &[Subject]) -> sqlx::Result<FirstDays> {
    db.first_days(&numbers(links)).await.map(FirstDays::new)
}

fn day_sum((day, links, whole, quarters): SumRow) -> DaySum {
    DaySum { day: Day(day), links, whole, quarters }
}
