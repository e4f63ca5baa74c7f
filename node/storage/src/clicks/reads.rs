//! Reads the clicks of many *subjects*: links, or groups of links such as tags. Rows are added up as they arrive, so
//! their number costs no memory.

use std::collections::HashMap;

use async_trait::async_trait;
use stint_model::domain::statistics::period::{Day, Window};
use stint_model::domain::statistics::subject::Subject;
use stint_model::domain::statistics::tally::History;
use stint_model::ports::click_store::{HistoryQuery, HistoryRow, QuarterRange};
use stint_model::ports::link_store::StoreError;

use super::rows::numbers;
use super::sums::{self, SumRows, Wanted};

/// A callback that receives each row of a query.
pub(crate) type Rows<'a> = dyn FnMut(HistoryRow<'_>) -> Result<(), StoreError> + Send + 'a;

/// The statements that read clicks, on one connection.
#[async_trait]
pub(crate) trait ClickStatements: Send {
    /// Reads the rows of `query.subjects`.
    async fn rows(&mut self, query: &HistoryQuery, take: &mut Rows<'_>) -> sqlx::Result<()>;

    /// The clicks in `window` on each subject (a link or a group of links). Subjects are given by their numbers.
    async fn within(&mut self, subjects: &[i64], window: Window) -> sqlx::Result<Vec<(i64, i64)>>;

    /// Each subject (a link or a group of links), with the first day for which it has statistics.
    async fn first_days(&mut self, subjects: &[i64]) -> sqlx::Result<Vec<(i64, Option<i32>)>>;

    /// The day's stamp: a version that changes whenever a link's clicks of that day change.
    async fn stamp(&mut self, day: Day) -> sqlx::Result<i64>;

    /// Passes a tag's cached daily sums to `take`, unless they are outdated. See [`sums::FIND`].
    async fn sums(&mut self, wanted: Wanted, take: &mut SumRows<'_>) -> sqlx::Result<()>;
}

/// Reads the click history for `query`: from cached daily sums where they are valid, and otherwise from the links'
/// rows.
pub(crate) async fn history(db: &mut dyn ClickStatements, query: &HistoryQuery) -> sqlx::Result<History> {
    let mut history = query.builder();
    let summed = sums::add_valid(db, query, &mut history).await?;
    for rest in query.without(&summed) {
        db.rows(&rest, &mut |row| history.add(row)).await?;
    }
    Ok(history.finish())
}

/// How often people clicked each subject (a link or a group of links).
pub(crate) async fn clicks_of_each(
    db: &mut dyn ClickStatements,
    subjects: &[Subject],
    window: Window,
    campaign: Option<&str>,
) -> sqlx::Result<HashMap<Subject, u64>> {
    if campaign.is_none() {
        return db.within(&numbers(subjects), window).await.map(Subject::with_clicks);
    }
    let edges = window.edges().into_iter().filter(|quarters| !quarters.is_empty());
    let query = HistoryQuery {
        parts: edges.map(|quarters| QuarterRange { quarters, has_visitors: false, has_values: true }).collect(),
        campaign: campaign.map(str::to_owned),
        by_subject: Some(window),
        ..HistoryQuery::of_days(subjects.to_vec(), window.first, window.last)
    };
    Ok(history(db, &query).await?.by_subject)
}
