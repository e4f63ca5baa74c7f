//! Reads long results without keeping a thread from other requests.

use futures_util::{Stream, TryStreamExt as _};

/// The next row. If Postgres is faster than its reader, one is always there, so this lets other tasks run now and then.
pub(super) async fn next_row<R>(rows: &mut (impl Stream<Item = sqlx::Result<R>> + Unpin)) -> sqlx::Result<Option<R>> {
    tokio::task::coop::consume_budget().await;
    rows.try_next().await
}
