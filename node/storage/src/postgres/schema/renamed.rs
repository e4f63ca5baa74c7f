//! Recognizes an index that was renamed, or rebuilt under another name, by its definition.

use std::collections::BTreeSet;

use sqlx::{FromRow as _, PgConnection};

use crate::postgres::connection::fetch_unless_locked;

/// What an index contains, whatever its name is. Postgres prints a definition with other parentheses and casts than the
/// migration has, so these don't count. Neither do storage options, such as `fillfactor`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Definition {
    is_unique: bool,
    /// Such as `btree`.
    method: String,
    /// The names, numbers and operators of its columns and its condition.
    words: Vec<String>,
}

/// A valid index of the database.
#[derive(Clone)]
pub(super) struct Index {
    pub(super) table: String,
    /// As SQL, so quoted if necessary.
    pub(super) name: String,
    pub(super) definition: Definition,
    /// Whether it belongs to a `UNIQUE` constraint.
    is_constraint: bool,
}

impl Index {
    /// What follows `PRIMARY KEY` to make one from this index. That of a constraint can't be used again.
    pub(super) fn as_primary_key(&self) -> String {
        if self.is_constraint {
            format!("({})", self.definition.words.join(", "))
        } else {
            format!("USING INDEX {}", self.name)
        }
    }
}

impl Definition {
    /// Reads a statement `CREATE INDEX`.
    pub(super) fn of(statement: &str) -> Self {
        const CASTS: [&str; 2] = ["bigint", "integer"];
        let statement = statement.to_lowercase().replace('-', " - ").replace(char::is_whitespace, " ");
        let (head, rest) = statement.split_once('(').unwrap_or_default();
        let (columns, options) = rest.split_once(" with (").unwrap_or((rest, ""));
        let (_, condition) = options.split_once(')').unwrap_or_default();
        let words = [columns, condition].into_iter().flat_map(|text| text.split([' ', '(', ')', ',', ':']));
        let without_schema = words.filter_map(|word| word.rsplit('.').next());
        let words = without_schema.filter(|word| !word.is_empty() && !CASTS.contains(word));
        Self {
            is_unique: head.contains(" unique "),
            method: head.split_once(" using ").map_or("btree", |(_, method)| method.trim()).to_owned(),
            words: words.map(str::to_owned).collect(),
        }
    }

    /// The name that Postgres gives this index if it belongs to a `UNIQUE` constraint.
    pub(super) fn constraint_name(&self, table: &str) -> Option<String> {
        self.is_unique.then(|| format!("{table}_{}_key", self.words.join("_")))
    }
}

/// The valid indexes of some of Stint's tables, except for their primary keys.
pub(super) async fn indexes_of(connection: &mut PgConnection, tables: BTreeSet<&str>) -> sqlx::Result<Vec<Index>> {
    let query = format!(
        "SELECT of_table, indexrelid::regclass::text, pg_get_indexdef(indexrelid),
                EXISTS (SELECT FROM pg_constraint WHERE conindid = indexrelid AND contype = 'u')
         FROM unnest('{{{}}}'::text[]) AS of_table JOIN pg_index ON indrelid = to_regclass(of_table)
         WHERE indisvalid AND NOT indisprimary",
        Vec::from_iter(tables).join(",")
    );
    let mut indexes = Vec::new();
    for row in fetch_unless_locked(connection, &query).await? {
        let (table, name, statement, is_constraint) = <(String, String, String, bool)>::from_row(&row)?;
        indexes.push(Index { table, name, definition: Definition::of(&statement), is_constraint });
    }
    Ok(indexes)
}
