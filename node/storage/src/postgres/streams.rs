//! Reads long query results without starving other tasks on the same thread.

use futures_util::{Stream, TryStreamExt as _};

/// Returns the next row, and sometimes yields to other tasks. If Postgres is faster than the reader, the stream is
/// always ready and would never yield by itself.
pub(super) async fn next_row<R>(rows: &mut (impl Stream<Item = sqlx::Result<R>> + Unpin)) -> sqlx::Result<Option<R>> {
    tokio::task::coop::consume_budget().await;
    rows.try_next().await
}
