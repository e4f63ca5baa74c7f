//! Lists links, and implements the rest of [`LinkStore`].

use std::time::Duration;

use std::future::Future;

use async_trait::async_trait;
use sqlx::Connection as _;
use stint_idgen::Key;
use stint_model::access::OwnerId;
use stint_model::links::alias::Alias;
use stint_model::links::link::Link;
use stint_model::links::ports::link_store::{
    CreateOutcome, EarlierRequest, Edit, EditRefusal, Editor, LinkStore, ListQuery, NewLink, ReplicaAnswer, Replicas,
    VisitOutcome,
};
use stint_model::links::short_domain::on_domain::OnDomain;
use stint_model::ports::store_error::StoreError;
use stint_model::values::timestamp::UnixMs;

use super::Connection;
use super::connection::ANSWERED_WITHIN;
use super::row::{self, owner_id, select_page};
use super::statements::within;
use super::{PgStore, failed};
use crate::new_links::{NO_REQUEST_HASH, earlier_request};
use crate::on_domain::{FEW, on_domain};
use crate::paging;

/// Deletes old idempotency keys. The limit keeps each transaction to some tens of milliseconds.
const FORGET: &str = "
    DELETE FROM idempotency WHERE (owner_id, idempotency_key) IN
        (SELECT owner_id, idempotency_key FROM idempotency WHERE created_at < $1 ORDER BY created_at LIMIT 10000)";

#[async_trait]
impl LinkStore for PgStore {
    async fn create(&self, links: Vec<NewLink>) -> Result<Vec<CreateOutcome>, StoreError> {
        self.create_batch(links).await
    }

    async fn note_requests(&self, owner: OwnerId, links: Vec<(String, Key)>, now: UnixMs) -> Result<(), StoreError> {
        // The order keeps two such statements from a deadlock.
        const NOTE: &str = "
            INSERT INTO idempotency (owner_id, idempotency_key, request_hash, link_key, created, created_at)
            SELECT $1, name, $2, key, true, $3 FROM unnest($4::text[], $5::bigint[]) AS noted (name, key) ORDER BY name
            ON CONFLICT (owner_id, idempotency_key)
            DO UPDATE SET link_key = excluded.link_key, created_at = excluded.created_at";
        let names: &Vec<&str> = &links.iter().map(|(name, _)| name.as_str()).collect();
        let keys: &Vec<i64> = &links.iter().map(|(_, key)| key.get()).collect();
        let note = |mut db: Connection| async move {
            let note = sqlx::query(NOTE).bind(owner_id(owner)).bind(NO_REQUEST_HASH).bind(now.get());
            note.bind(names).bind(keys).execute(&mut *db).await.map(drop)
        };
        self.run_repeatable("note idempotency keys", note).await
    }

    async fn find_requests(
        &self,
        owner: OwnerId,
        idempotency_keys: Vec<String>,
    ) -> Result<Vec<EarlierRequest>, StoreError> {
        let (operation, wanted) = ("find idempotency keys", &idempotency_keys);
        let find = |mut db: Connection| async move {
            let find = "SELECT idempotency_key, request_hash, link_key, created FROM idempotency
                        WHERE owner_id = $1 AND idempotency_key = ANY($2)";
            sqlx::query_as(find).bind(owner_id(owner)).bind(wanted).fetch_all(&mut *db).await
        };
        let found: Vec<(String, Vec<u8>, i64, bool)> = self.servers.read(operation, find).await?;
        if !found.is_empty() {
            // The caller reports these links as created, so wait until they are replicated.
            self.servers.confirm(&*self.servers.writable_primary()?).await.map_err(failed(operation))?;
        }
        found.into_iter().map(|(key, hash, link, created)| earlier_request(key, hash, link, created)).collect()
    }

    async fn find(&self, key: Key) -> Result<Option<Link>, StoreError> {
        self.links.on_primary(key).await
    }

    async fn find_on_replica(&self, key: Key, among: Replicas) -> ReplicaAnswer<Link> {
        self.links.on_replica(&key, among).await
    }

    async fn find_alias(&self, alias: &Alias) -> Result<Option<Key>, StoreError> {
        self.aliases.on_primary(alias.clone()).await
    }

    async fn find_alias_on_replica(&self, alias: &Alias, among: Replicas) -> ReplicaAnswer<Key> {
        self.aliases.on_replica(alias, among).await
    }

    async fn list(&self, query: ListQuery) -> Result<Vec<Link>, StoreError> {
        let query = &query;
        self.read_anywhere("list links", |db| list(db, query)).await
    }

    async fn edit_as(&self, by: Editor, key: Key, edit: Edit) -> Result<Result<Link, EditRefusal>, StoreError> {
        self.change(&by, key, edit).await
    }

    async fn count_visits(&self, keys: Vec<Key>) -> Result<Vec<VisitOutcome>, StoreError> {
        self.count_unlocked(keys).await
    }

    async fn count_locked_visits(
        &self,
        key: Key,
        visits: usize,
        patience: Duration,
    ) -> Result<Vec<VisitOutcome>, StoreError> {
        self.count_in_turn(key, visits, patience).await
    }

    async fn forget_idempotency_before(&self, moment: UnixMs) -> Result<u64, StoreError> {
        let forget = |mut db: Connection| async move { sqlx::query(FORGET).bind(moment.get()).execute(&mut *db).await };
        Ok(self.run_repeatable("forget idempotency keys", forget).await?.rows_affected())
    }
}

impl PgStore {
    /// Reads from the primary, or from a replica if there is no primary.
    pub(super) async fn read_anywhere<T, F>(
        &self,
        operation: &'static str,
        work: impl Fn(Connection) -> F,
    ) -> Result<T, StoreError>
    where
        F: Future<Output = Result<T, sqlx::Error>>,
    {
        let error = match self.servers.read(operation, &work).await {
            Err(error) if error.retryable() => error,
            answer => return answer,
        };
        match self.servers.replica() {
            Some(replica) => {
                let reading = async { work(replica.acquire().await?).await };
                within(ANSWERED_WITHIN, reading).await.map_err(|_| error)
            }
            None => Err(error),
        }
    }
}

/// Reads one page of links. The statement is unnamed, so that Postgres plans it for this owner. A plan for an owner
/// with few links would sort all links of an owner with many. The transaction keeps a connection pooler from sending
/// parts of the statement to different servers.
async fn list(mut db: Connection, query: &ListQuery) -> Result<Vec<Link>, sqlx::Error> {
    let (mut created_at, key) =
        query.after.map_or((UnixMs::MAX.get(), i64::MAX), |after| (after.created_at.get(), after.key.get()));
    let mut transaction = db.begin().await?;
    let mut has_few_links = false;
    // The planner can't tell where a domain's links are among those with a tag, and would often sort all of them.
    if query.tag.is_some() && matches!(query.domain, OnDomain::Further(_)) {
        let left = format!(
            "SELECT count(*), max(created_at) FROM (
                 SELECT created_at FROM links WHERE owner_id = $1 AND url IS NOT NULL AND {} AND created_at <= $2
                 ORDER BY created_at DESC LIMIT {FEW}) AS newest",
            on_domain(query.domain)
        );
        let left = sqlx::query_as(sqlx::AssertSqlSafe(left)).persistent(false).bind(query.owner.map(owner_id));
        let (count, newest): (i64, Option<i64>) = left.bind(created_at).fetch_one(&mut *transaction).await?;
        has_few_links = count < FEW;
        created_at = created_at.min(newest.map_or(0, |newest| newest + 1));
    }
    let statement = sqlx::AssertSqlSafe(list_statement(query, has_few_links));
    let list = sqlx::query_as(statement).persistent(false).bind(query.owner.map(owner_id)).bind(&query.tag);
    let list = list.bind(created_at).bind(key).bind(i64::try_from(query.limit).unwrap_or(i64::MAX));
    let links = paging::read_links(list.fetch(&mut *transaction), row::link).await?;
    transaction.commit().await?;
    Ok(links)
}

/// The SQL for one page of links. All variants have the same parameters: owner, tag, the creation time and key of the
/// previous page's last link, and the limit.
pub(super) fn list_statement(query: &ListQuery, has_few_links: bool) -> String {
    let on_domain = on_domain(query.domain);
    select_page(&match (query.owner, &query.tag) {
        // Scans the domain's links. With EXISTS instead of the scalar subquery, the planner could scan the tag's index.
        (Some(_), Some(_)) if has_few_links => format!(
            "FROM links WHERE owner_id = $1 AND url IS NOT NULL AND (created_at, key) < ($3, $4) AND {on_domain}
               AND (SELECT true FROM link_tags AS tagged WHERE tagged.owner_id = $1 AND tagged.tag = $2
                      AND tagged.created_at = links.created_at AND tagged.key = links.key)
             ORDER BY created_at DESC, key DESC LIMIT $5"
        ),
        (Some(_), Some(_)) => format!(
            "FROM link_tags AS tagged JOIN links USING (key)
             WHERE tagged.owner_id = $1 AND tagged.tag = $2 AND (tagged.created_at, tagged.key) < ($3, $4)
               AND {on_domain}
             ORDER BY tagged.created_at DESC, tagged.key DESC LIMIT $5"
        ),
        (Some(_), None) => format!(
            "FROM links WHERE owner_id = $1 AND url IS NOT NULL AND (created_at, key) < ($3, $4) AND {on_domain}
             ORDER BY created_at DESC, key DESC LIMIT $5"
        ),
        (None, _) if query.deleted => format!("FROM links WHERE key < $4 AND {on_domain} ORDER BY key DESC LIMIT $5"),
        // NULLS LAST doesn't change the order. It makes the planner use the index over all owners' links.
        (None, _) => format!(
            "FROM links WHERE url IS NOT NULL AND (created_at, key) < ($3, $4) AND {on_domain}
             ORDER BY created_at DESC NULLS LAST, key DESC NULLS LAST LIMIT $5"
        ),
    })
}
