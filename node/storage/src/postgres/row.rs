//! What is special about rows of `links` in Postgres: statements name their columns, owners have 32 bits, and tags are
//! an array.

use std::borrow::Cow;
use std::sync::LazyLock;

use stint_model::access::OwnerId;
use stint_model::links::link::Link;
use stint_model::links::ports::link_search::PAGE_BYTES;
use stint_model::ports::store_error::StoreError;
use stint_model::values::label::Tags;

use crate::link_row::{self, BOOKKEEPING, Cell, Row, StoredTags};

/// A statement that is built from the list of columns when it is first used.
pub(super) type Statement = LazyLock<String>;

/// One row of `links`.
pub(super) type LinkRow = Row<i32, Vec<String>>;

impl StoredTags for Vec<String> {
    fn read(self) -> Result<Tags, StoreError> {
        Ok(Tags::from_stored(self))
    }
}

/// A query for rows of `links`: `select_links("FROM links WHERE …")`. It names the columns, because a statement with
/// `*` would fail after a newer migration has added one.
pub(super) fn select_links(rest: &str) -> String {
    let names = BOOKKEEPING.into_iter().chain(link_row::columns().map(|(name, _)| name));
    format!("SELECT {} {rest}", names.map(|name| format!("links.{name}")).collect::<Vec<_>>().join(", "))
}

/// Like [`select_links`], but omits the rows that certainly don't fit into a page of [`PAGE_BYTES`]. A link's weight is
/// at least half the length of `url` and `options`. Postgres knows these lengths without reading long values.
pub(super) fn select_page(rest: &str) -> String {
    let (sorted, limit) = (select_links(rest), 2 * PAGE_BYTES);
    format!(
        "SELECT * FROM (
             SELECT *, sum(coalesce(octet_length(url), 0) + coalesce(octet_length(options), 0)) OVER (
                 ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING) AS bytes_before
             FROM ({sorted}) AS sorted) AS counted WHERE coalesce(bytes_before, 0) < {limit}"
    )
}

/// Converts a row to a link, with an error of the driver's type.
pub(super) fn link(row: LinkRow) -> Result<Link, sqlx::Error> {
    Link::try_from(row).map_err(decode_error)
}

/// Wraps a [`StoreError`] in a sqlx error. `postgres::failed` unwraps it again.
pub(crate) fn decode_error(error: StoreError) -> sqlx::Error {
    sqlx::Error::Decode(Box::new(error))
}

/// The owner's number as it is stored. The database has no numbers above 2^31, so a larger one belongs to no owner.
pub(super) fn owner_id(owner: OwnerId) -> i32 {
    i32::try_from(owner.0).unwrap_or(-1)
}

/// The SQL parameter for an integer cell.
pub(super) const fn integer(cell: &Cell<'_>) -> Option<i64> {
    if let Cell::Integer(number) = cell { *number } else { None }
}

/// The SQL parameter for a cell with text or tags. Tags are separated by commas, which no tag contains.
pub(super) fn text<'a>(cell: &'a Cell<'_>) -> Option<Cow<'a, str>> {
    match cell {
        Cell::Integer(_) => None,
        Cell::Text(text) => text.as_deref().map(Cow::Borrowed),
        Cell::Tags(tags) => tags.map(|tags| tags.iter().collect::<Vec<_>>().join(",").into()),
    }
}

/// The SQL expression that converts a parameter to its column's type. Comma-separated tags become an array.
pub(super) fn stored(parameter: &str, cell: &Cell<'_>) -> String {
    if let Cell::Tags(_) = cell { format!("string_to_array({parameter}, ',')") } else { parameter.to_owned() }
}
