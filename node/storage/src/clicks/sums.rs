//! Caches each tag's click sums for past days in `tag_sums`, in any database.
//!
//! A trigger gives a day a new stamp (a version) whenever a link's row of that day changes. A sum is stored with the
//! stamp from before its rows were read, and is found only while the day still has that stamp. So making a sum needs no
//! lock.

use std::collections::BTreeSet;

use stint_model::links::ports::click_store::{DaySum, FirstDays, HistoryBuilder, HistoryQuery, SumsOf};
use stint_model::links::statistics::calendar::MAX_DAYS;
use stint_model::links::statistics::period::Day;
use stint_model::links::statistics::subject::Subject;

use super::rows::numbers;
use super::statements::{ClickStatements, SumRow};
use crate::postgres::row::decode_error;

/// Selects the cached sums of the tag `$1` for the days `$2` to `$3`, unless their stamp is outdated. If `$4` is false,
/// the large columns `whole` and `quarters` are NULL.
pub(crate) const FIND: &str = "
    SELECT day, links, CASE WHEN $4 THEN whole END, CASE WHEN $4 THEN quarters END
    FROM tag_sums LEFT JOIN click_day_stamps AS now USING (day)
    WHERE key = $1 AND day BETWEEN $2 AND $3 AND tag_sums.stamp = coalesce(now.stamp, 0)";
/// Selects the stamp of day `$1`: a version that changes whenever a link's clicks of that day change.
pub(crate) const STAMP: &str = "SELECT coalesce((SELECT stamp FROM click_day_stamps WHERE day = $1), 0)";
/// Inserts or replaces a tag's cached sum for one day.
pub(crate) const SAVE: &str = "
    INSERT INTO tag_sums (key, stamp, day, links, whole, quarters) VALUES ($1, $2, $3, $4, $5, $6)
    ON CONFLICT (key, day) DO UPDATE SET
        stamp = excluded.stamp, links = excluded.links, whole = excluded.whole, quarters = excluded.quarters";

/// Adds the valid cached sums for `query` to `history`. Returns their days, whose rows then needn't be read.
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

/// Adds up the clicks of `links` on one day. Returns the day's stamp and the sum, or `None` if a valid sum is already
/// cached, for example by another node.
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
