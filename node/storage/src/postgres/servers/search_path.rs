//! The search path that a URL asks for. It is sent when a connection starts, and then checked: a connection pooler may
//! drop it, and Postgres silently skips a schema that doesn't exist. Either would lead to other tables.

use sqlx::{Executor as _, PgConnection, Row as _};

use super::probe_error::ProbeError;
use crate::postgres::schema::tables_elsewhere;

const CURRENT: &str = "SELECT current_setting('search_path'), current_schema()::text";

/// A list of schemas, as `SET search_path` takes it.
pub(super) struct SearchPath {
    text: String,
    /// The schema in which tables are created.
    first: String,
}

impl SearchPath {
    pub(super) fn new(text: &str) -> Self {
        let first = match text.trim_start().strip_prefix('"') {
            Some(quoted) => quoted.replace("\"\"", "\0").split('"').next().unwrap_or_default().replace('\0', "\""),
            None => text.split(',').next().unwrap_or_default().trim().to_ascii_lowercase(),
        };
        Self { text: text.to_owned(), first }
    }

    /// The search path to send when connecting. `None` if it begins with `public`: that is the default, and many such
    /// URLs lead through PgBouncer, which refuses any search path.
    pub(super) fn to_send(&self) -> Option<&str> {
        (self.first != "public").then_some(&self.text)
    }

    /// Checks that the connection to `server` uses this path, and that the path doesn't hide existing links.
    pub(super) async fn check(&self, connection: &mut PgConnection, server: &str) -> Result<(), ProbeError> {
        let failed = |error| ProbeError::of(server, &error);
        let row = connection.fetch_one(sqlx::raw_sql(CURRENT)).await.map_err(failed)?;
        let setting: String = row.try_get(0).map_err(failed)?;
        let current: Option<String> = row.try_get(1).map_err(failed)?;
        let first = &self.first;
        let has_arrived = setting == self.text;
        let (reason, remedy) = if current.as_ref() == Some(first) || (first == "$user" && has_arrived) {
            let Some(other) = tables_elsewhere(connection).await.map_err(failed)? else { return Ok(()) };
            (
                format!("the URL names the schema {first}, but Stint's tables are in the schema {other}"),
                "correct or remove the parameter; for a second deployment, use ALTER ROLE … SET search_path instead",
            )
        } else if has_arrived {
            (
                format!("the schema {first} in the URL doesn't exist, or the role may not use it"),
                "run CREATE SCHEMA, and GRANT USAGE on it",
            )
        } else {
            (
                format!("the URL names the schema {first}, but the connection has the search path {setting}"),
                "remove the parameter, and use ALTER ROLE … SET search_path, which also works through a pooler",
            )
        };
        Err(ProbeError::refused(server, reason, remedy))
    }
}
