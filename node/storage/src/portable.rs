//! The statements that are the same in SQLite and Postgres: those for API keys, people, domains, reports and the audit
//! log, and counting links.

mod abuse;
mod audit;
pub(super) mod counts;
mod keys;
mod people;
pub(super) mod records;
mod shared_stats;
pub(super) mod short_domains;
mod teams;

use std::sync::Arc;

use sqlx::FromRow;
use sqlx::postgres::PgRow;
use sqlx::query::QueryAs;
use sqlx::sqlite::SqliteRow;
use sqlx::{Database, Encode, Type};
use stint_model::access::ports::audit_store::AuditStore;
use stint_model::access::ports::key_store::KeyStore;
use stint_model::access::ports::people_store::PeopleStore;
use stint_model::links::ports::abuse_store::AbuseStore;
use stint_model::links::ports::link_search::LinkSearch;
use stint_model::links::ports::link_store::LinkStore;
use stint_model::links::ports::record_store::RecordStore;
use stint_model::links::ports::shared_stats::SharedStatsStore;
use stint_model::links::ports::short_domain_store::ShortDomainStore;
use stint_model::ports::store_error::StoreError;

/// Everything that a database stores, except clicks.
#[derive(Clone, Debug)]
pub struct Stores {
    pub links: Arc<dyn LinkStore>,
    pub search: Arc<dyn LinkSearch>,
    pub records: Arc<dyn RecordStore>,
    pub keys: Arc<dyn KeyStore>,
    pub people: Arc<dyn PeopleStore>,
    pub abuse: Arc<dyn AbuseStore>,
    pub audit: Arc<dyn AuditStore>,
    pub domains: Arc<dyn ShortDomainStore>,
    pub shared_stats: Arc<dyn SharedStatsStore>,
}

impl Stores {
    pub(crate) fn of<S: Statements + LinkStore + LinkSearch + Clone>(database: &S) -> Self {
        let portable = Arc::new(Portable(database.clone()));
        Self {
            links: Arc::new(database.clone()),
            search: Arc::new(database.clone()),
            records: portable.clone(),
            keys: portable.clone(),
            people: portable.clone(),
            abuse: portable.clone(),
            audit: portable.clone(),
            domains: portable.clone(),
            shared_stats: portable,
        }
    }
}

/// Implements storage traits with SQL that works in both SQLite and Postgres. `S` is the database.
#[derive(Debug)]
struct Portable<S>(S);

/// The value of a parameter, such as `$1`.
#[derive(Clone, Copy, Debug)]
pub(super) enum Value<'a> {
    Number(Option<i64>),
    Text(Option<&'a str>),
    Bytes(&'a [u8]),
    Flag(bool),
}

/// A row that both databases can return.
pub(super) trait Row: for<'r> FromRow<'r, PgRow> + for<'r> FromRow<'r, SqliteRow> + Send + Unpin {}

impl<R: for<'r> FromRow<'r, PgRow> + for<'r> FromRow<'r, SqliteRow> + Send + Unpin> Row for R {}

/// A database that runs single statements. `operation` names them in errors.
pub(super) trait Statements: Send + Sync + std::fmt::Debug + 'static {
    /// Runs a query. While there is no primary, a replica answers it.
    fn read<R: Row>(
        &self,
        operation: &'static str,
        sql: &'static str,
        values: &[Value<'_>],
    ) -> impl Future<Output = Result<Vec<R>, StoreError>> + Send;

    /// Runs a query that no replica may answer.
    fn read_latest<R: Row>(
        &self,
        operation: &'static str,
        sql: &'static str,
        values: &[Value<'_>],
    ) -> impl Future<Output = Result<Vec<R>, StoreError>> + Send {
        self.read(operation, sql, values)
    }

    /// Fails if [`Self::read`] would ask a server that a failover has left behind.
    fn check_is_current(&self) -> Result<(), StoreError> {
        Ok(())
    }

    /// Runs a statement at most once, and commits it. Returns the first row of its result.
    fn write<R: Row>(
        &self,
        operation: &'static str,
        sql: &'static str,
        values: &[Value<'_>],
    ) -> impl Future<Output = Result<Option<R>, StoreError>> + Send;
}

/// A statement with these parameters.
pub(super) fn bind<'a, D: Database, R>(sql: &'static str, values: &[Value<'a>]) -> QueryAs<'a, D, R, D::Arguments>
where
    R: for<'r> FromRow<'r, D::Row>,
    Option<i64>: Encode<'a, D> + Type<D>,
    Option<&'a str>: Encode<'a, D> + Type<D>,
    &'a [u8]: Encode<'a, D> + Type<D>,
    bool: Encode<'a, D> + Type<D>,
{
    values.iter().fold(sqlx::query_as(sql), |query, value| match *value {
        Value::Number(number) => query.bind(number),
        Value::Text(text) => query.bind(text),
        Value::Bytes(bytes) => query.bind(bytes),
        Value::Flag(flag) => query.bind(flag),
    })
}

/// A number as a parameter.
pub(super) fn number(number: impl TryInto<i64>) -> Value<'static> {
    Value::Number(Some(number.try_into().unwrap_or(i64::MAX)))
}

/// A text as a parameter.
pub(super) const fn text(text: &str) -> Value<'_> {
    Value::Text(Some(text))
}
