//! The token in which the shorteners record how far the allocators had come.

use stint_model::ports::store_error::StoreError;

use super::Connection;
use super::PgStore;

const READ: &str = "SELECT value FROM settings WHERE name = 'witness'";
const REPLACE: &str = "INSERT INTO settings (name, value) VALUES ('witness', $2)
                       ON CONFLICT (name) DO UPDATE SET value = $2 WHERE settings.value = $1";

impl PgStore {
    /// The stored value of the header `Stint-Witness`. It is empty before the first one.
    ///
    /// # Errors
    /// If no server answers.
    pub async fn witness_token(&self) -> Result<String, StoreError> {
        let read = |mut db: Connection| async move { sqlx::query_scalar(READ).fetch_optional(&mut *db).await };
        Ok(self.read_anywhere("read the witness token", read).await?.unwrap_or_default())
    }

    /// Stores `new`, unless another node has replaced `old` meanwhile with a token that this one hasn't checked.
    /// Returns whether it has.
    ///
    /// # Errors
    /// If there is no primary.
    pub async fn replace_witness_token(&self, old: &str, new: &str) -> Result<bool, StoreError> {
        let replace =
            |mut db: Connection| async move { sqlx::query(REPLACE).bind(old).bind(new).execute(&mut *db).await };
        Ok(self.run_repeatable("store the witness token", replace).await?.rows_affected() == 1)
    }
}
