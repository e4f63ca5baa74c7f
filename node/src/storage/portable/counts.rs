//! Counts the links of an owner.

use super::{Statements, number};
use crate::domain::access::OwnerId;
use crate::ports::link_store::StoreError;

/// Counts up to `most` links that aren't deleted, in the index `links_by_owner`.
pub(in crate::storage) async fn count_links(
    database: &impl Statements,
    owner: OwnerId,
    most: u32,
) -> Result<u64, StoreError> {
    let count = "SELECT count(*) FROM (SELECT 1 FROM links WHERE owner_id = $1 AND url IS NOT NULL LIMIT $2) AS found";
    let rows: Vec<(i64,)> = database.read("count links", count, &[number(owner.0), number(most)]).await?;
    Ok(rows.first().map_or(0, |(count,)| count.unsigned_abs()))
}
