//! Finds sequences that are behind the rows of their tables. Logical replication copies only the rows, so after a move,
//! new rows get numbers that are taken or out of order.

use sqlx::{FromRow as _, PgConnection};
use stint_model::health::warning::Warning;

use crate::postgres::connection::fetch_unless_locked;

/// Each table with an identity column, that column, and the number before its sequence's first.
const SEQUENCES: [(&str, &str, u8); 7] = [
    ("api_keys", "id", 0),
    ("audit_events", "id", 0),
    ("changes", "seq", 0),
    ("click_queue", "id", 0),
    ("owners", "id", 1),
    ("people", "id", 0),
    ("search_queue", "id", 0),
];

/// A warning with the cure, if a sequence is behind. Sequences that the role may not read are skipped. Fails with
/// [`sqlx::Error::Database`] if a table is locked or missing.
pub(super) async fn check(connection: &mut PgConnection) -> sqlx::Result<Option<Warning>> {
    let (mut tables, mut cures) = (Vec::new(), Vec::new());
    for row in fetch_unless_locked(connection, &SEQUENCES.map(select_if_behind).join(" UNION ALL ")).await? {
        let (table, sequence, highest, may_select) = <(String, String, String, bool)>::from_row(&row)?;
        // After `RESTART WITH`, a sequence has no last value until it is used. Only its own row has the next value.
        let is_ahead = format!("SELECT FROM {sequence} WHERE last_value > ({highest})");
        if !may_select || fetch_unless_locked(connection, &is_ahead).await?.is_empty() {
            tables.push(table);
            cures.push(format!("SELECT setval('{}', ({highest}));", sequence.replace('\'', "''")));
        }
    }
    Ok((!tables.is_empty()).then(|| {
        Warning::new(
            format!("sequences seem to be behind the rows of {}, which can make writes fail", tables.join(", ")),
            format!("run `{}` as the owner of the tables", cures.join(" ")),
        )
    }))
}

/// Selects the table, its sequence, a query for its highest number, and whether the sequence's row may be read. The
/// sequence is read after the statement's snapshot is taken, so a concurrent insert causes no false alarm.
fn select_if_behind((table, column, before_first): (&str, &str, u8)) -> String {
    format!(
        "SELECT '{table}', sequence, format('SELECT max({column}) FROM %I.{table}', (parse_ident(sequence))[1]),
                has_sequence_privilege(sequence, 'SELECT')
         FROM pg_get_serial_sequence('{table}', '{column}') AS sequence
         WHERE (SELECT min({column}) FROM {table} WHERE {column} > (
             SELECT coalesce(pg_sequence_last_value(sequence::regclass), {before_first})
             WHERE has_sequence_privilege(sequence, 'USAGE, SELECT')
         )) IS NOT NULL"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_identity_column_is_listed() {
        let migrations = crate::migrations::postgres();
        let tables = migrations.iter().flat_map(|migration| migration.sql.as_str().split("CREATE TABLE ").skip(1));
        let mut names: Vec<_> =
            tables.filter(|sql| sql.contains("AS IDENTITY")).filter_map(|sql| sql.split(' ').next()).collect();
        names.sort_unstable();
        assert_eq!(names, SEQUENCES.map(|(table, ..)| table));
    }
}
