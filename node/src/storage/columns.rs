//! Converts the values of columns that are the same in both databases.

use stint_idgen::Key;

use crate::domain::disabled::Disabled;
use crate::domain::sparse::{Fields, Sparse};
use crate::domain::timestamp::UnixMs;
use crate::ports::link_store::StoreError;

/// Converts a stored key.
pub(super) fn key(key: i64) -> Result<Key, StoreError> {
    Key::new(key).ok_or(StoreError::Corrupt { what: "links.key" })
}

/// Converts a stored time.
pub(super) fn moment(ms: i64) -> Result<UnixMs, StoreError> {
    UnixMs::new(ms).map_err(|_| StoreError::Corrupt { what: "a timestamp in Unix milliseconds" })
}

/// Converts the column `disabled`.
pub(super) fn read_disabled(text: &str) -> Result<Disabled, StoreError> {
    Disabled::from_stored(text).ok_or(StoreError::Corrupt { what: "links.disabled" })
}

/// Converts a column with a JSON object.
pub(super) fn read_fields<T: Fields>(json: Option<&str>) -> Result<Sparse<T>, StoreError> {
    Sparse::from_stored(json).ok_or(StoreError::Corrupt { what: "links.options or links.naming" })
}
