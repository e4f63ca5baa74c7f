//! Who can reach Stint's tables: the node's role must, and the roles of a public data API must not.
//!
//! Nothing here is prepared, so it works through any pooler.

use sqlx::postgres::PgRow;
use sqlx::{AssertSqlSafe, Executor as _, FromRow, PgConnection, Row as _};
use stint_model::health::warning::Warning;

use crate::migrations;

/// Finds Stint's tables that PostgREST's public roles on Supabase and Neon can access. Tables with row-level security
/// are skipped, because without a policy it denies all access.
const EXPOSED: &str = "
    SELECT string_agg(DISTINCT rolname::text, ', '), string_agg(DISTINCT full_name, ', ')
    FROM tables, pg_roles
    WHERE rolname IN ('anon', 'anonymous', 'authenticated') AND rolname <> current_user AND NOT relrowsecurity
      AND has_schema_privilege(pg_roles.oid, relnamespace, 'USAGE')
      AND has_table_privilege(pg_roles.oid, tables.oid, 'SELECT, INSERT, UPDATE, DELETE')";

/// Finds the table privileges that a node needs and the current role lacks. The append-only audit tables need no UPDATE
/// or DELETE.
const LACKING: &str = "
    SELECT string_agg(DISTINCT privilege, ', '), string_agg(DISTINCT full_name, ', '), quote_ident(current_user)
    FROM tables, unnest(ARRAY['SELECT', 'INSERT', 'UPDATE', 'DELETE']) AS privilege
    WHERE NOT has_table_privilege(tables.oid, privilege)
      AND (privilege IN ('SELECT', 'INSERT') OR relname NOT LIKE 'audit%')
      AND (privilege = 'SELECT' OR relname <> '_sqlx_migrations')";

const ELSEWHERE: &str = "
    SELECT relnamespace::regnamespace::text FROM pg_class
    WHERE relname IN ('links', 'lanes', '_sqlx_migrations') AND to_regclass('lanes') IS NULL
    GROUP BY relnamespace HAVING count(*) = 3 ORDER BY 1 LIMIT 1";

/// A warning with the cure, if strangers can read or change the tables through a service's data API.
pub(in crate::postgres) async fn exposure(connection: &mut PgConnection) -> Option<Warning> {
    let warning = |(roles, tables): (Option<String>, Option<String>)| {
        let (roles, tables) = roles.zip(tables)?;
        Some(Warning::new(
            "a data API such as Supabase's can let anybody read links and add API keys, because its roles can reach \
             Stint's tables",
            format!("run `REVOKE ALL ON {tables} FROM {roles}` as their owner"),
        ))
    };
    check(connection, EXPOSED, warning).await
}

/// A warning with the cure, if the connection's role lacks a privilege that nodes need.
pub(in crate::postgres) async fn lacking(connection: &mut PgConnection) -> Option<Warning> {
    let warning = |(privileges, tables, role): (Option<String>, Option<String>, String)| {
        let (privileges, tables) = privileges.zip(tables)?;
        Some(Warning::urgent(
            "the database role lacks privileges, so some requests will fail",
            format!("run `GRANT {privileges} ON {tables} TO {role}` as the owner of the tables"),
        ))
    };
    check(connection, LACKING, warning).await
}

/// Runs `query`, and passes its row to `warning`. If the query fails, returns a warning with the error.
async fn check<R: for<'r> FromRow<'r, PgRow>>(
    connection: &mut PgConnection,
    query: &str,
    warning: impl FnOnce(R) -> Option<Warning>,
) -> Option<Warning> {
    match connection.fetch_one(sqlx::raw_sql(about_tables(query))).await.and_then(|row| R::from_row(&row)) {
        Ok(row) => warning(row),
        Err(error) => Some(Warning::new(
            format!("the privileges on the database's tables can't be checked: {error}"),
            "check them yourself",
        )),
    }
}

/// If Stint's tables aren't on the connection's search path, returns another schema that has them.
pub(in crate::postgres) async fn tables_elsewhere(connection: &mut PgConnection) -> sqlx::Result<Option<String>> {
    connection.fetch_all(sqlx::raw_sql(ELSEWHERE)).await?.first().map(|row| row.try_get(0)).transpose()
}

/// Prefixes `query` with the CTE `tables`: the rows of `pg_class` for Stint's tables, without other tables in the same
/// schema.
pub(in crate::postgres) fn about_tables(query: &str) -> AssertSqlSafe<String> {
    let names = table_names().join(",");
    AssertSqlSafe(format!(
        "WITH tables AS (
             SELECT *, format('%s.%I', relnamespace::regnamespace, relname) AS full_name FROM pg_class
             WHERE oid IN (SELECT to_regclass(name) FROM unnest('{{{names}}}'::text[]) AS name)
         ) {query}"
    ))
}

fn table_names() -> Vec<String> {
    let migrations = migrations::postgres();
    let lines = migrations.iter().flat_map(|migration| migration.sql.as_str().lines());
    let created = lines.filter_map(|line| line.strip_prefix("CREATE TABLE ")?.split(' ').next());
    created.chain(["_sqlx_migrations"]).map(str::to_owned).collect()
}
