//! Reads everything that a batch of new links may conflict with.

use sqlx::PgConnection;
use stint_model::access::OwnerId;
use stint_model::links::alias::Alias;
use stint_model::links::link::Link;
use stint_model::links::ports::link_store::NewLink;
use stint_model::ports::store_error::StoreError;

use super::Earlier;
use crate::new_links::{Existing, earlier_request, keys_to_find, names_to_find, reusable_hash};
use crate::postgres::row::{LinkRow, Statement, decode_error, owner_id, select_links};

/// Finds links by their target (`$1`), alias (`$2`), idempotency key (`$3`, `$4`) and key (`$5`).
///
/// Postgres plans this only once for each connection. If it knew the number of values, which the `SELECT` in `unnest`
/// hides, it would plan each batch again, which takes longer than finding the links. `OFFSET 0` makes it look up each
/// value by itself, for which it always has an index.
static FIND: Statement = Statement::new(|| {
    select_links(
        ", links.nonce, found.hash, found.request, found.request_hash, found.created, found.name, found.requester
         FROM (
             SELECT key, hash, NULL::text AS request, NULL::bytea AS request_hash, NULL::boolean AS created,
                    NULL::text AS name, NULL::integer AS requester
             FROM unnest((SELECT $1::bigint[])) AS wanted (hash)
                  CROSS JOIN LATERAL (SELECT key FROM targets WHERE targets.hash = wanted.hash OFFSET 0) AS target
             UNION ALL
             SELECT key, NULL, NULL, NULL, NULL, alias, NULL
             FROM unnest((SELECT $2::text[])) AS wanted (alias)
                  CROSS JOIN LATERAL (SELECT key FROM aliases WHERE aliases.alias = wanted.alias OFFSET 0) AS named
             UNION ALL
             SELECT link_key, NULL, request, request_hash, created, NULL, wanted.owner_id
             FROM unnest((SELECT $3::integer[]), (SELECT $4::text[])) AS wanted (owner_id, request)
                  CROSS JOIN LATERAL (SELECT link_key, request_hash, created FROM idempotency
                                      WHERE idempotency.owner_id = wanted.owner_id AND idempotency_key = request
                                      OFFSET 0) AS earlier
             UNION ALL
             SELECT key, NULL, NULL, NULL, NULL, NULL, NULL FROM unnest((SELECT $5::bigint[])) AS wanted (key)
         ) AS found CROSS JOIN LATERAL (SELECT * FROM links WHERE links.key = found.key OFFSET 0) AS links",
    )
});

/// A link, and for which target, alias or earlier request it was found.
#[derive(sqlx_macros::FromRow)]
struct FoundRow {
    #[sqlx(flatten)]
    link: LinkRow,
    nonce: Option<i32>,
    hash: Option<i64>,
    request: Option<String>,
    request_hash: Option<Vec<u8>>,
    created: Option<bool>,
    name: Option<String>,
    /// The owner that made the request. The link may have been handed to another owner since.
    requester: Option<i32>,
}

/// Finds what the links may conflict with. In the first attempt, generated keys aren't looked up, because they are
/// hardly ever taken. If one is, the insert fails.
pub(super) async fn find(
    connection: &mut PgConnection,
    batch: &[NewLink],
    earlier: Earlier,
) -> Result<Existing, sqlx::Error> {
    // Sorted, because lookups in index order are faster. Equal targets are looked up once.
    let mut targets: Vec<i64> = batch.iter().filter_map(reusable_hash).collect();
    targets.sort_unstable();
    targets.dedup();
    let names: Vec<_> = batch.iter().flat_map(names_to_find).collect();
    let aliases: Vec<&str> = names.iter().map(|name| name.as_str()).collect();
    let request = batch.iter().filter_map(|new| Some((owner_id(new.owner), new.idempotency.as_ref()?.key.as_str())));
    let (owners, requests): (Vec<i32>, Vec<&str>) = request.unzip();
    let is_looked_up = |new: &&NewLink| earlier > Earlier::None || new.nonce.is_some() || new.is_existing;
    let keys: Vec<i64> = batch.iter().filter(is_looked_up).flat_map(keys_to_find).collect();
    let mut existing = Existing::default();
    if targets.is_empty() && aliases.is_empty() && requests.is_empty() && keys.is_empty() {
        return Ok(existing);
    }
    let query = sqlx::query_as(FIND.as_str()).bind(targets).bind(aliases).bind(owners).bind(requests).bind(keys);
    let found: Vec<FoundRow> = query.fetch_all(connection).await?;
    for row in found {
        add(&mut existing, row, earlier).map_err(decode_error)?;
    }
    Ok(existing)
}

fn add(existing: &mut Existing, row: FoundRow, earlier: Earlier) -> Result<(), StoreError> {
    let FoundRow { link, nonce, hash, request, request_hash, created, name, requester } = row;
    let link = Link::try_from(link)?;
    if let Some(name) = name {
        existing.add_alias(Alias::from_stored(name), link.key);
    }
    if let Some(hash) = hash {
        existing.add_target(hash, link.key);
    }
    if let (Some(request), Some(hash), Some(created), Some(owner)) = (request, request_hash, created, requester) {
        existing.add_request(OwnerId(owner.into()), earlier_request(request, hash, link.key.get(), created)?);
    }
    if earlier == Earlier::InDoubt {
        existing.add_doubt(link.key, nonce);
    }
    existing.add_link(link);
    Ok(())
}
