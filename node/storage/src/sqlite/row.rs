//! What is special about rows of `links` in SQLite: tags are a JSON array.

use std::borrow::Cow;

use serde_json::Value;
use stint_model::links::link::Link;
use stint_model::ports::store_error::StoreError;
use stint_model::values::label::Tags;

use crate::link_row::{Cell, Cells, Row, StoredTags};

/// One row of `links`.
pub(super) type LinkRow = Row<i64, String>;

impl StoredTags for String {
    fn read(self) -> Result<Tags, StoreError> {
        serde_json::from_str(&self).map(Tags::from_stored).map_err(|_| StoreError::Corrupt { what: "links.tags" })
    }
}

/// Converts a row to a link, with an error of the driver's type.
pub(super) fn link(row: LinkRow) -> sqlx::Result<Link> {
    Link::try_from(row).map_err(|error| sqlx::Error::Decode(Box::new(error)))
}

/// The values of a row as JSON, from which a statement takes them with `->>`.
pub(super) fn values(cells: Cells<'_>) -> impl Iterator<Item = Value> {
    cells.into_iter().map(|(_, cell)| match cell {
        Cell::Integer(number) => number.into(),
        Cell::Text(text) => text.map(Cow::into_owned).into(),
        Cell::Tags(tags) => tags.map(|tags| tags.iter().collect::<Value>().to_string()).into(),
    })
}
