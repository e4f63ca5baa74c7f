//! Converts the values of columns that are the same in both databases.

use stint_idgen::Key;
use stint_model::ports::store_error::StoreError;
use stint_model::values::timestamp::UnixMs;

/// Converts a stored key.
pub(super) fn key(key: i64) -> Result<Key, StoreError> {
    Key::new(key).ok_or(StoreError::Corrupt { what: "links.key" })
}

/// Converts a stored time.
pub(super) fn moment(ms: i64) -> Result<UnixMs, StoreError> {
    UnixMs::new(ms).map_err(|_| StoreError::Corrupt { what: "a timestamp in Unix milliseconds" })
}
