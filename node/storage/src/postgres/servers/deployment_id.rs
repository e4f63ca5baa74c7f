//! The row of `settings` with the deployment's ID. The row also records the system identifier and the OID of `lanes`,
//! and the ID is valid only while both match.
//!
//! **Invariant: a copy from a dump keeps the ID only if it is adopted in place of the original.**

use sqlx::PgConnection;
use stint_model::health::deployment::DeploymentId;

use super::restores::marks_table;

/// Stores a new random deployment ID if the database has none, or is a copy. A copy that replaces the original (`$1`)
/// keeps the original's ID.
const ASSIGN: &str = concat!(
    "INSERT INTO settings (name, value) VALUES ('deployment', right(gen_random_uuid()::text, 12) || ' ' || ",
    marks_table!(),
    ") ON CONFLICT (name) DO UPDATE
     SET value = CASE WHEN $1 THEN left(settings.value, 12) || substr(excluded.value, 13) ELSE excluded.value END
     WHERE substr(settings.value, 13) <> substr(excluded.value, 13)"
);

const READ: &str = concat!(
    "SELECT left(value, 12) FROM settings WHERE name = 'deployment' AND split_part(value, ' ', 2) = ",
    marks_table!()
);

/// Gives the database a deployment ID, unless it has a valid one.
pub(super) async fn assign(transaction: &mut PgConnection, is_adopted: bool) -> sqlx::Result<()> {
    sqlx::query(ASSIGN).persistent(false).bind(is_adopted).execute(transaction).await.map(drop)
}

/// Reads the deployment ID. `None` until a node has used the primary, which assigns the ID.
pub(super) async fn read(connection: &mut PgConnection) -> sqlx::Result<Option<DeploymentId>> {
    let digits: Option<String> = sqlx::query_scalar(READ).fetch_optional(connection).await?;
    Ok(digits.and_then(|digits| u64::from_str_radix(&digits, 16).ok()).map(DeploymentId))
}
