//! The statements that read the clicks of many links.

use async_trait::async_trait;
use sqlx::{FromRow, PgConnection};
use stint_model::links::ports::click_store::HistoryQuery;
use stint_model::links::statistics::period::{Day, Window};

use crate::clicks::rows::numbers;
use crate::clicks::statements::{ClickStatements, Rows, SumRows, Wanted};
use crate::clicks::sums::{FIND, STAMP};
use crate::postgres::row::decode_error;
use crate::postgres::streams::next_row;

/// The rows of a [`HistoryQuery`].
///
/// Each lookup in `click_quarters` costs as much as several rows of days, and most links of a tag have no clicks on
/// most days. So the many ranges of quarter hours that need no details (`plain`) are only looked up for the links in
/// `clicked`, and not before the oldest quarter hour that is kept. These ranges come first: they keep only Postgres
/// busy, so the node can read another period for the same page meanwhile. `(SELECT $1)` saves the planner an estimate
/// for each subject. Only the last `SELECT`, on `click_days`, gains from these estimates.
const HISTORY: &str = "
    WITH part AS (
        SELECT * FROM unnest($4::integer[], $5::integer[], $6::boolean[], $7::boolean[])
            AS part (first, after, has_visitors, has_values)
    ), plain AS (
        SELECT first, after, first / 96 AS day FROM part
        WHERE NOT (has_visitors OR has_values) AND after > (SELECT -max(-quarter) FROM click_quarters)
    ), clicked AS MATERIALIZED (
        SELECT day, array_agg(key) AS keys FROM click_days
        WHERE key = ANY((SELECT $1)::bigint[]) AND day BETWEEN (SELECT min(day) FROM plain) AND $3 GROUP BY day
    )
    SELECT found.* FROM plain JOIN clicked USING (day) CROSS JOIN LATERAL (
        SELECT min(key), quarter, day, sum(clicks)::bigint, sum(bots)::bigint, NULL::bytea, NULL::bytea AS details
        FROM click_quarters WHERE key = ANY(keys) AND quarter >= first AND quarter < after GROUP BY quarter
    ) AS found
    UNION ALL
    SELECT found.* FROM part CROSS JOIN LATERAL (
        SELECT key, quarter, quarter / 96, clicks, bots, CASE WHEN has_visitors THEN visitors END,
            CASE WHEN has_values THEN details END
        FROM click_quarters WHERE key = ANY((SELECT $1)::bigint[]) AND quarter >= first AND quarter < after OFFSET 0
    ) AS found WHERE has_visitors OR has_values
    UNION ALL
    SELECT key, NULL, day, clicks, bots, CASE WHEN $8 THEN visitors END, details
    FROM click_days WHERE key = ANY($1) AND day BETWEEN $2 AND $3";

#[async_trait]
impl ClickStatements for PgConnection {
    async fn rows(&mut self, query: &HistoryQuery, take: &mut Rows<'_>) -> sqlx::Result<()> {
        let parts = query.parts.iter().map(|it| (it.quarters.start, it.quarters.end, it.has_visitors, it.has_values));
        let (starts, ends, visitors, values): (Vec<i32>, Vec<i32>, Vec<bool>, Vec<bool>) = parts.collect();
        let find = sqlx::query(HISTORY).bind(numbers(&query.subjects)).bind(query.first.0).bind(query.last.0);
        // Nothing is known about the visitors of a campaign, so their bytes are left in the database.
        let needs_visitors = query.campaign.is_none();
        let mut rows = find.bind(starts).bind(ends).bind(visitors).bind(values).bind(needs_visitors).fetch(self);
        while let Some(row) = next_row(&mut rows).await? {
            take(FromRow::from_row(&row)?).map_err(decode_error)?;
        }
        Ok(())
    }

    async fn within(&mut self, subjects: &[i64], window: Window) -> sqlx::Result<Vec<(i64, i64)>> {
        let find = "SELECT key, (
                        SELECT coalesce(sum(clicks), 0) FROM click_days WHERE key = wanted.key AND day BETWEEN $2 AND $3
                    )::bigint + (
                        SELECT coalesce(sum(CASE WHEN is_inside THEN clicks ELSE -clicks END), 0)
                        FROM (SELECT clicks, quarter >= $4 AS is_inside FROM click_quarters
                              WHERE key = wanted.key AND quarter >= $6 AND quarter < $7
                              UNION ALL
                              SELECT clicks, quarter < $5 FROM click_quarters
                              WHERE key = wanted.key AND quarter >= $8 AND quarter < $9
                        ) AS edges
                    )::bigint
                    FROM unnest($1::bigint[]) AS wanted (key)";
        let (Window { last, start, end, .. }, [early, late]) = (window, window.edges());
        let bounds = [window.first.0, last.0, start.0, end.0, early.start, early.end, late.start, late.end];
        bounds.into_iter().fold(sqlx::query_as(find).bind(subjects), sqlx::query::QueryAs::bind).fetch_all(self).await
    }

    async fn first_days(&mut self, subjects: &[i64]) -> sqlx::Result<Vec<(i64, Option<i32>)>> {
        let find = "SELECT key, (SELECT day FROM click_days WHERE key = wanted.key ORDER BY day LIMIT 1)
                    FROM unnest($1::bigint[]) AS wanted (key)";
        sqlx::query_as(find).bind(subjects).fetch_all(self).await
    }

    async fn stamp(&mut self, day: Day) -> sqlx::Result<i64> {
        sqlx::query_scalar(STAMP).bind(day.0).fetch_one(self).await
    }

    async fn sums(&mut self, (key, first, last, is_whole): Wanted, take: &mut SumRows<'_>) -> sqlx::Result<()> {
        let mut rows = sqlx::query_as(FIND).bind(key).bind(first).bind(last).bind(is_whole).fetch(self);
        while let Some(row) = next_row(&mut rows).await? {
            take(row)?;
        }
        Ok(())
    }
}
