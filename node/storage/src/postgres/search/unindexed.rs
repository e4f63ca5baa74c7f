//! Reads the links that wait for the search index. Only the node can decide whether one matches, but sending a link to
//! the node costs several times as much as prefiltering it in Postgres. So links that certainly don't match stay in the
//! database.

use stint_idgen::Key;
use stint_model::links::ports::link_search::{Clues, EachLink};

use super::index::WAITING;
use crate::link_row::{self, Cell};
use crate::postgres::Connection;
use crate::postgres::row::{self, Statement, select_links};
use crate::postgres::streams::next_row;

/// Selects the unindexed links that may match a search: their key is in `$4`, or their columns contain `$5` or `$6`.
/// Escapes, Punycode and letters outside ASCII are searched in another form than they are stored in, so links with them
/// are sent too. `encode` writes such letters with backslashes.
static POSSIBLE: Statement = Statement::new(|| {
    let texts = link_row::columns().into_iter().filter(|(_, cell)| !matches!(cell, Cell::Integer(_)));
    let texts = texts.map(|(name, _)| format!("links.{name}")).collect::<Vec<_>>().join(", ");
    select_links(&format!(
        r#"FROM (
             SELECT links.*, lower(encode(convert_to(concat({texts}), 'UTF8'), 'escape') COLLATE "C") AS text
             FROM unnest($1::bigint[], $2::bigint[]) AS range (first_key, last_key)
             JOIN links ON links.key BETWEEN range.first_key AND range.last_key
             WHERE $3::integer IS NULL OR links.owner_id = $3 OFFSET 0) AS links
           WHERE key = ANY($4) OR strpos(text, $5) > 0 OR strpos(text, $6) > 0 OR strpos(text, '%') > 0
              OR strpos(text, E'\\') > 0 OR strpos(text, 'xn--') > 0"#
    ))
});

/// Passes the next batch of unindexed links that may match to `each`. Returns the queue position to continue from.
pub(super) async fn read(
    mut db: Connection,
    owner: Option<i32>,
    clues: &Clues<'_>,
    after: i64,
    each: &EachLink<'_>,
) -> sqlx::Result<Option<i64>> {
    let waiting: Vec<(i64, i64, i64)> = sqlx::query_as(WAITING).bind(after).fetch_all(&mut *db).await?;
    let keys = waiting.iter().flat_map(|(_, first, last)| *first..=*last);
    let by_code: Vec<i64> = keys.filter(|key| Key::new(*key).is_some_and(clues.are_in_code)).collect();
    let (ids, first, last): (Vec<i64>, Vec<i64>, Vec<i64>) = waiting.into_iter().collect();
    if !ids.is_empty() {
        let possible = sqlx::query_as(POSSIBLE.as_str()).bind(first).bind(last).bind(owner).bind(by_code);
        let mut rows = possible.bind(clues.parts[0]).bind(clues.parts[1]).fetch(&mut *db);
        while let Some(row) = next_row(&mut rows).await? {
            each(row::link(row)?);
        }
    }
    Ok(ids.into_iter().max())
}
