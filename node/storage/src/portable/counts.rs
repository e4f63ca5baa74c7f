//! Counts the links of an owner, and finds their tags.

use stint_model::access::OwnerId;
use stint_model::ports::store_error::StoreError;

use super::{Statements, number};

/// Counts up to `most` links that aren't deleted, in the index `links_by_owner`.
pub(crate) async fn count_links(database: &impl Statements, owner: OwnerId, most: u32) -> Result<u64, StoreError> {
    let count = "SELECT count(*) FROM (SELECT 1 FROM links WHERE owner_id = $1 AND url IS NOT NULL LIMIT $2) AS found";
    let rows: Vec<(i64,)> = database.read("count links", count, &[number(owner.0), number(most)]).await?;
    Ok(rows.first().map_or(0, |(count,)| count.unsigned_abs()))
}

/// Finds up to `most` of an owner's tags. Each tag costs one index lookup, however many links have it.
pub(crate) async fn tags_in_use(
    database: &impl Statements,
    owner: OwnerId,
    most: usize,
) -> Result<Vec<String>, StoreError> {
    let find = "
        WITH RECURSIVE found (tag) AS (
            SELECT (SELECT tag FROM link_tags WHERE owner_id = $1 ORDER BY tag LIMIT 1)
            UNION ALL
            SELECT (SELECT tag FROM link_tags WHERE owner_id = $1 AND tag > found.tag ORDER BY tag LIMIT 1)
            FROM found WHERE found.tag IS NOT NULL
        )
        SELECT tag FROM found WHERE tag IS NOT NULL LIMIT $2";
    let rows: Vec<(String,)> = database.read("list tags", find, &[number(owner.0), number(most)]).await?;
    Ok(rows.into_iter().map(|(tag,)| tag).collect())
}
