//! The statements that each database provides for reading clicks and their cached sums.

use async_trait::async_trait;
use stint_model::links::ports::click_store::{HistoryQuery, HistoryRow};
use stint_model::links::statistics::period::{Day, Window};
use stint_model::ports::store_error::StoreError;

/// Which sums to read: the tag's key, the first day, the last day, and whether to read the counts too.
pub(crate) type Wanted = (i64, i32, i32, bool);
/// A row of `tag_sums`: `day`, `links`, `whole` and `quarters`.
pub(crate) type SumRow = (i32, Vec<u8>, Option<Vec<u8>>, Option<Vec<u8>>);
/// A callback that receives each row of `tag_sums` that a query finds.
pub(crate) type SumRows<'a> = dyn FnMut(SumRow) -> sqlx::Result<()> + Send + 'a;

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

    /// Passes a tag's cached daily sums to `take`, unless they are outdated.
    async fn sums(&mut self, wanted: Wanted, take: &mut SumRows<'_>) -> sqlx::Result<()>;
}
