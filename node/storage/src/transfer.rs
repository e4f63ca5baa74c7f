//! Carries the tables of `stint dev` from SQLite to Postgres, for `stint move`.
//!
//! **Invariant: no table or column is left behind in silence.** A column moves if both databases have it, with a type
//! that [`text`] can write. Every table, and every other column, must be named here. Otherwise the move is refused, and
//! its tests fail.

mod source;
mod text;

use std::collections::BTreeMap;

pub use self::source::Source;
pub use self::text::Digest;
use self::text::Kind;

/// What it means if a table of the target has rows before the move.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Rows {
    /// The rows are real data: the database is in use, and the move is refused.
    Data,
    /// The move may delete the rows. Nodes write them even without any links, for example for a request of an unknown
    /// code.
    Leftovers,
}

/// The tables that are copied. Each comes after those that it refers to.
pub(crate) const COPIED: [(&str, Rows); 32] = [
    ("owners", Rows::Data),
    ("people", Rows::Data),
    ("api_keys", Rows::Data),
    ("memberships", Rows::Data),
    ("invitations", Rows::Data),
    ("links", Rows::Data),
    ("aliases", Rows::Data),
    ("targets", Rows::Data),
    ("link_tags", Rows::Data),
    ("link_history", Rows::Data),
    ("link_bin", Rows::Data),
    ("former_owners", Rows::Data),
    ("idempotency", Rows::Data),
    ("click_totals", Rows::Leftovers),
    ("click_days", Rows::Leftovers),
    ("click_quarters", Rows::Leftovers),
    ("click_leaders", Rows::Leftovers),
    ("summed_links", Rows::Leftovers),
    ("summed_days", Rows::Leftovers),
    ("click_chunks", Rows::Leftovers),
    ("click_queue", Rows::Leftovers),
    ("click_resets", Rows::Leftovers),
    ("unfinished_resets", Rows::Leftovers),
    ("visitor_salts", Rows::Leftovers),
    ("shared_statistics", Rows::Data),
    ("team_colors", Rows::Data),
    ("default_domains", Rows::Data),
    ("domains", Rows::Data),
    ("short_domains", Rows::Data),
    ("reports", Rows::Data),
    ("audit_events", Rows::Data),
    ("audit_outcomes", Rows::Data),
];

/// The tables that aren't copied, because they describe the database itself. The move writes new rows for them in
/// Postgres.
const WRITTEN_ANEW: [&str; 3] = ["_sqlx_migrations", "lanes", "settings"];

/// Name prefixes of tables that aren't copied: SQLite's own tables, the search index, and the cached sums of tags. In
/// Postgres, a trigger queues the copied links, and nodes index them and add up their clicks.
const DERIVED: [&str; 5] = ["sqlite_", "link_search", "search_queue", "tag_sums", "click_day_stamps"];

/// The rows of `settings` in SQLite that aren't copied. The move writes `code_key` itself, and Postgres doesn't need
/// the other values.
const SETTINGS: [&str; 3] = ["code_key", "domains_version", "write_probe"];

/// Columns that only Postgres has. They stay empty: `nonce` only matters while the request that creates the link runs.
const LEFT_EMPTY: [(&str, &str); 1] = [("links", "nonce")];

/// The names and types of each table's columns in Postgres.
pub(crate) type Schema = BTreeMap<String, Vec<(String, String)>>;

/// A table that was read once, and is ready to be copied.
#[derive(Debug)]
pub struct Table {
    pub name: &'static str,
    columns: Vec<(String, Kind)>,
    /// The count and hash of the rows, to verify the copy in Postgres.
    pub digest: Digest,
    /// For each column, the number of rows in which NUL characters or invalid UTF-8 are replaced for Postgres.
    pub repaired: BTreeMap<String, u64>,
}

/// Why the tables can't be moved.
#[derive(Debug, thiserror::Error)]
pub enum TransferError {
    #[error("stint.db can't be read")]
    Source(#[source] sqlx::Error),
    #[error("a statement in the Postgres database failed")]
    Target(#[source] sqlx::Error),
    #[error("this version of `stint move` doesn't know {0}, and would lose it")]
    Unknown(String),
    #[error("stint.db is damaged: the column {table}.{column} has a value that Stint never writes")]
    Damaged { table: &'static str, column: String },
    #[error("the database {database} {why}")]
    Refused { database: String, why: String },
    #[error("the table {table} in Postgres differs from that in stint.db (it has {found} rows, of {expected})")]
    Differs { table: &'static str, found: u64, expected: u64 },
}

impl Table {
    /// Matches the columns of both databases.
    fn plan(name: &'static str, in_source: &[String], schema: &Schema) -> Result<Self, TransferError> {
        let unknown = |column: &str| TransferError::Unknown(format!("the column {name}.{column}"));
        let in_target = schema.get(name).map_or(&[][..], Vec::as_slice);
        if let Some(lost) = in_source.iter().find(|column| in_target.iter().all(|(other, _)| other != *column)) {
            return Err(unknown(lost));
        }
        let mut columns = Vec::new();
        for (column, kind) in in_target.iter().filter(|(column, _)| !LEFT_EMPTY.contains(&(name, column.as_str()))) {
            let kind = Kind::of(kind).filter(|_| in_source.contains(column)).ok_or_else(|| unknown(column))?;
            columns.push((column.clone(), kind));
        }
        Ok(Self { name, columns, digest: Digest::default(), repaired: BTreeMap::new() })
    }

    pub const fn rows(&self) -> u64 {
        self.digest.rows
    }

    /// The names of the columns, for a statement.
    pub(crate) fn column_list(&self) -> String {
        self.columns.iter().map(|(name, _)| format!("\"{name}\"")).collect::<Vec<_>>().join(", ")
    }
}

/// The `FROM` clause for the rows to copy. It excludes the built-in owners, which the migrations create in both
/// databases.
pub(crate) fn own_rows(table: &str) -> String {
    if table == "owners" { "FROM owners WHERE id > 1".to_owned() } else { format!("FROM {table}") }
}

fn is_known_table(name: &str) -> bool {
    COPIED.iter().any(|(copied, _)| *copied == name)
        || WRITTEN_ANEW.contains(&name)
        || DERIVED.iter().any(|start| name.starts_with(start))
}
