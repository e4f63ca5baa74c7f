//! The statements that read the clicks of many links.

use async_trait::async_trait;
use futures_util::TryStreamExt as _;
use serde_json::json;
use sqlx::{FromRow, SqliteConnection};
use stint_model::links::ports::click_store::{HistoryQuery, QuarterRange};
use stint_model::links::statistics::period::{Day, Window};

use crate::clicks::statements::{ClickStatements, Rows, SumRows, Wanted};
use crate::clicks::sums::{FIND, STAMP};

#[async_trait]
impl ClickStatements for SqliteConnection {
    async fn rows(&mut self, query: &HistoryQuery, take: &mut Rows<'_>) -> sqlx::Result<()> {
        let part = |it: &QuarterRange| json!([it.quarters.start, it.quarters.end, it.has_visitors, it.has_values]);
        let parts: serde_json::Value = query.parts.iter().map(part).collect();
        let mut rows = sqlx::query(
            "SELECT key, NULL AS quarter, day, clicks, bots, visitors, details
             FROM click_days WHERE key IN (SELECT value FROM json_each(?1)) AND day BETWEEN ?2 AND ?3
             UNION ALL
             SELECT found.key, quarter, quarter / 96, clicks, bots, iif(part.value ->> 2, visitors, NULL),
                 iif(part.value ->> 3, details, NULL)
             FROM json_each(?4) AS part CROSS JOIN click_quarters AS found
             WHERE found.key IN (SELECT value FROM json_each(?1))
                 AND quarter >= part.value ->> 0 AND quarter < part.value ->> 1",
        )
        .bind(super::rows::json(&query.subjects))
        .bind(query.first.0)
        .bind(query.last.0)
        .bind(parts.to_string())
        .fetch(self);
        while let Some(row) = rows.try_next().await? {
            take(FromRow::from_row(&row)?).map_err(|error| sqlx::Error::Decode(error.into()))?;
        }
        Ok(())
    }

    async fn within(&mut self, subjects: &[i64], window: Window) -> sqlx::Result<Vec<(i64, i64)>> {
        let find = "SELECT wanted.value, (
                        SELECT coalesce(sum(clicks), 0) FROM click_days WHERE key = wanted.value AND day BETWEEN ?2 AND ?3
                    ) + (
                        SELECT coalesce(sum(iif(quarter >= ?4, clicks, -clicks)), 0)
                        FROM click_quarters WHERE key = wanted.value AND quarter >= ?6 AND quarter < ?7
                    ) + (
                        SELECT coalesce(sum(iif(quarter < ?5, clicks, -clicks)), 0)
                        FROM click_quarters WHERE key = wanted.value AND quarter >= ?8 AND quarter < ?9
                    )
                    FROM json_each(?1) AS wanted";
        let (Window { last, start, end, .. }, [early, late]) = (window, window.edges());
        let bounds = [window.first.0, last.0, start.0, end.0, early.start, early.end, late.start, late.end];
        let find = sqlx::query_as(find).bind(json!(subjects).to_string());
        bounds.into_iter().fold(find, sqlx::query::QueryAs::bind).fetch_all(self).await
    }

    async fn first_days(&mut self, subjects: &[i64]) -> sqlx::Result<Vec<(i64, Option<i32>)>> {
        let find =
            "SELECT value, (SELECT min(day) FROM click_days WHERE key = wanted.value) FROM json_each(?1) AS wanted";
        sqlx::query_as(find).bind(json!(subjects).to_string()).fetch_all(self).await
    }

    async fn stamp(&mut self, day: Day) -> sqlx::Result<i64> {
        sqlx::query_scalar(STAMP).bind(day.0).fetch_one(self).await
    }

    async fn sums(&mut self, (key, first, last, is_whole): Wanted, take: &mut SumRows<'_>) -> sqlx::Result<()> {
        let mut rows = sqlx::query_as(FIND).bind(key).bind(first).bind(last).bind(is_whole).fetch(self);
        while let Some(row) = rows.try_next().await? {
            take(row)?;
        }
        Ok(())
    }
}
