//! The statement that inserts new links, with everything that belongs to them.

use sqlx::postgres::PgArguments;
use sqlx::query::Query;
use sqlx::{PgConnection, Postgres};

use crate::link_row::{self, Cell, Cells};
use crate::new_links::{Inserts, starting_clicks};
use crate::postgres::row::{self, Statement, owner_id};

/// The number of the parameter for the first of [`link_row::columns`].
const FIRST_COLUMN: usize = 15;

static INSERT: Statement = Statement::new(|| statement(""));
/// The insert for aliases with unused parent paths. If another owner has created `shop` since the read, `shop/login`
/// must not be inserted. So the names in the last parameter, which were free, are inserted a second time if they exist
/// now. That fails like any other conflict.
static INSERT_BELOW: Statement = Statement::new(|| {
    let last = FIRST_COLUMN + link_row::columns().len();
    statement(&format!(
        "UNION ALL
         SELECT alias, key FROM unnest((SELECT ${last}::text[])) AS free (alias)
                CROSS JOIN LATERAL (SELECT key FROM aliases WHERE aliases.alias = free.alias OFFSET 0) AS taken"
    ))
});

/// Inserts everything or, if a unique key is taken, nothing. Each table gets its rows in the order of its unique key,
/// and every batch writes to the tables in the same order. So two batches can't wait for each other (a deadlock).
/// `more_aliases` adds rows for the table of aliases.
fn statement(more_aliases: &str) -> String {
    let [arrays, names, values] = arrays_and_values(FIRST_COLUMN);
    format!(
        "
    WITH input AS MATERIALIZED (
        SELECT * FROM unnest($9::bigint[], $10::bigint[], $11::integer[], $12::integer[], $13::bigint[], $14::bigint[],
                             {arrays})
             AS input (key, created_at, owner_id, nonce, hash, clicks, {names})
    ), reusable AS (
        INSERT INTO targets (hash, key) SELECT hash, key FROM input WHERE hash IS NOT NULL ORDER BY hash
    ), named AS (
        INSERT INTO aliases (alias, key) SELECT * FROM unnest($7::text[], $8::bigint[]) {more_aliases} ORDER BY 1
    ), tagged AS (
        INSERT INTO link_tags (owner_id, tag, created_at, key)
        SELECT owner_id, tag, created_at, key FROM input, unnest(string_to_array(tags, ',')) AS tag
    ), clicked AS (
        INSERT INTO click_totals AS held (key, clicks, owner_id, domain_id)
        SELECT key, clicks, CASE WHEN url IS NOT NULL THEN owner_id END, domain_id
        FROM input WHERE clicks IS NOT NULL ORDER BY key
        ON CONFLICT (key) DO UPDATE SET
            clicks = held.clicks + excluded.clicks, owner_id = excluded.owner_id, domain_id = excluded.domain_id
    ), requested AS (
        INSERT INTO idempotency (owner_id, idempotency_key, request_hash, link_key, created, created_at)
        SELECT * FROM unnest($1::integer[], $2::text[], $3::bytea[], $4::bigint[], $5::boolean[], $6::bigint[])
                      AS request (owner_id, idempotency_key)
        ORDER BY owner_id, idempotency_key
    )
    INSERT INTO links (key, created_at, owner_id, nonce, {names})
    SELECT key, created_at, owner_id, nonce, {values} FROM input ORDER BY key"
    )
}

/// Three SQL lists with an entry for each of [`link_row::columns`]: the array parameters (numbered from `first`), the
/// column names, and the expressions to store.
pub(super) fn arrays_and_values(first: usize) -> [String; 3] {
    let arrays = link_row::list(first, |number, _, cell| match cell {
        Cell::Integer(_) => format!("${number}::bigint[]"),
        Cell::Text(_) | Cell::Tags(_) => format!("${number}::text[]"),
    });
    let names = link_row::list(first, |_, name, _| name.to_owned());
    [arrays, names, link_row::list(first, |_, name, cell| row::stored(name, cell))]
}

/// Inserts new links and idempotency keys. Returns whether there were any.
pub(super) async fn run(connection: &mut PgConnection, inserts: &Inserts<'_>) -> Result<bool, sqlx::Error> {
    if inserts.links.is_empty() && inserts.requests.is_empty() {
        return Ok(false);
    }
    let links = || inserts.links.iter().map(|(new, _)| *new);
    let requests = || inserts.requests.iter();
    let free: Vec<&str> = inserts.free_parents.iter().map(|name| name.as_str()).collect();
    let query = sqlx::query(if free.is_empty() { INSERT.as_str() } else { INSERT_BELOW.as_str() })
        .bind(requests().map(|(new, ..)| owner_id(new.owner)).collect::<Vec<i32>>())
        .bind(requests().map(|(_, request, ..)| request.key.as_str()).collect::<Vec<&str>>())
        .bind(requests().map(|(_, request, ..)| request.request_hash).collect::<Vec<[u8; 32]>>())
        .bind(requests().map(|(_, _, link, _)| link.get()).collect::<Vec<i64>>())
        .bind(requests().map(|(.., created)| *created).collect::<Vec<bool>>())
        .bind(requests().map(|(new, ..)| new.requested_at.get()).collect::<Vec<i64>>())
        .bind(inserts.aliases.iter().map(|(alias, _)| alias.as_str()).collect::<Vec<&str>>())
        .bind(inserts.aliases.iter().map(|(_, key)| key.get()).collect::<Vec<i64>>())
        .bind(links().map(|new| new.key.get()).collect::<Vec<i64>>())
        .bind(links().map(|new| new.created_at.get()).collect::<Vec<i64>>())
        .bind(links().map(|new| owner_id(new.owner)).collect::<Vec<i32>>())
        .bind(column(links().map(|new| new.nonce)))
        .bind(column(inserts.links.iter().map(|(_, hash)| *hash)))
        .bind(column(links().map(starting_clicks)));
    let query = bind_columns(query, inserts);
    let query = if free.is_empty() { query } else { query.bind(free) };
    query.execute(connection).await.map(|_| true)
}

/// Binds one array for each of [`link_row::columns`], with the values of all new links.
pub(super) fn bind_columns<'q>(
    mut query: Query<'q, Postgres, PgArguments>,
    inserts: &Inserts<'_>,
) -> Query<'q, Postgres, PgArguments> {
    let rows: Vec<Cells<'_>> = inserts.links.iter().map(|(new, _)| link_row::of_new(new)).collect();
    for (index, (_, kind)) in link_row::columns().iter().enumerate() {
        let cells = rows.iter().map(|row| &row[index].1);
        query = match kind {
            Cell::Integer(_) => query.bind(column(cells.map(row::integer))),
            Cell::Text(_) | Cell::Tags(_) => query.bind(column(cells.map(row::text))),
        };
    }
    query
}

/// The values of a column that is often NULL. If all are NULL, the list is empty. `unnest` treats both in the same way,
/// and most batches have only such columns.
fn column<T>(values: impl Iterator<Item = Option<T>>) -> Vec<Option<T>> {
    let values: Vec<Option<T>> = values.collect();
    if values.iter().any(Option::is_some) { values } else { Vec::new() }
}
