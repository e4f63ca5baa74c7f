//! `stint migrate`: brings the schema of the database up to date.

use stint_config::{Config, DatabaseUrl};
use stint_storage::postgres::{MigrateReport, migrate_primary};

/// Migrates the database. Any of the configured servers may be the primary.
///
/// # Errors
/// One line that says what is wrong with the database.
pub async fn migrate_database(config: &Config, say: &(dyn Fn(&str) + Sync)) -> anyhow::Result<MigrateReport> {
    let urls: Vec<&str> = config.database.primary_urls.iter().map(DatabaseUrl::expose).collect();
    anyhow::ensure!(!urls.is_empty(), "there is no database: set DATABASE_URL");
    Ok(migrate_primary(&urls, say).await?)
}
