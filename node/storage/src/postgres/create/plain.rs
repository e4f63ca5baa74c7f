//! Creates a batch of plain links with one statement: links that have no name, idempotency key or earlier clicks. Only
//! their targets can conflict, and the statement looks these up itself.

use sqlx::PgConnection;
use stint_model::links::ports::link_store::{CreateOutcome, NewLink};

use super::insert::{arrays_and_values, bind_columns};
use crate::new_links::{Existing, names_to_find, starting_clicks};
use crate::postgres::row::{Statement, owner_id};

/// Inserts plain links, or nothing if one of their targets already has a link. That is no error, so Postgres doesn't
/// log it. Tables and rows are written in the same order as in `insert.rs`, which prevents deadlocks between the two
/// statements.
static INSERT: Statement = Statement::new(|| {
    let [arrays, names, values] = arrays_and_values(5);
    format!(
        "
    WITH input AS MATERIALIZED (
        SELECT * FROM unnest($1::bigint[], $2::bigint[], $3::integer[], $4::bigint[], {arrays})
             AS input (key, created_at, owner_id, hash, {names})
        WHERE NOT EXISTS (
            SELECT FROM unnest((SELECT $4::bigint[])) AS wanted (hash)
                   CROSS JOIN LATERAL (SELECT FROM targets WHERE targets.hash = wanted.hash OFFSET 0) AS known)
    ), reusable AS (
        INSERT INTO targets (hash, key) SELECT hash, key FROM input WHERE hash IS NOT NULL ORDER BY hash
    ), tagged AS (
        INSERT INTO link_tags (owner_id, tag, created_at, key)
        SELECT owner_id, tag, created_at, key FROM input, unnest(string_to_array(tags, ',')) AS tag
    )
    INSERT INTO links (key, created_at, owner_id, {names})
    SELECT key, created_at, owner_id, {values} FROM input ORDER BY key"
    )
});

pub(super) fn is_plain(new: &NewLink) -> bool {
    let has_name = new.nonce.is_some() || !new.pointers.is_empty() || names_to_find(new).next().is_some();
    !has_name && new.idempotency.is_none() && starting_clicks(new).is_none()
}

/// Creates all links. If one of their targets already has a link, it creates none and returns `None`.
pub(super) async fn create(
    connection: &mut PgConnection,
    batch: &[NewLink],
) -> Result<Option<Vec<CreateOutcome>>, sqlx::Error> {
    let (outcomes, inserts) = Existing::default().decide(batch);
    let links = || inserts.links.iter().map(|(new, _)| *new);
    let query = sqlx::query(INSERT.as_str())
        .bind(links().map(|new| new.key.get()).collect::<Vec<i64>>())
        .bind(links().map(|new| new.created_at.get()).collect::<Vec<i64>>())
        .bind(links().map(|new| owner_id(new.owner)).collect::<Vec<i32>>())
        .bind(inserts.links.iter().map(|(_, hash)| *hash).collect::<Vec<Option<i64>>>());
    let inserted = bind_columns(query, &inserts).execute(connection).await?.rows_affected();
    Ok((inserted > 0).then_some(outcomes))
}
