//! Blocks all reads and writes until a server was found to contain this deployment's data. With a wrong code key, every
//! short URL would lead to another link.

use std::sync::atomic::Ordering;

use stint_model::health::deployment::DeploymentId;

use super::pool::Pool;
use super::status::NoPrimary;
use super::{MOVING, Servers, deployment_id};
use crate::postgres::schema::{SchemaError, check_schema};

/// Why the database can't be used, or can't be used yet.
#[derive(Debug, thiserror::Error)]
pub enum CheckError {
    #[error("no database server is available")]
    NoServer(#[source] NoPrimary),
    #[error(transparent)]
    Schema(#[from] SchemaError),
    #[error("the table `settings` can't be read")]
    Read(#[source] sqlx::Error),
    /// The database has only a part of its data so far.
    #[error("`stint move` has not finished: wait for it, or run it again")]
    Moving,
}

#[derive(Debug, thiserror::Error)]
#[error("the database was not checked yet; see /readyz")]
pub(super) struct NotAdmitted;

impl CheckError {
    /// Whether a server answered and rejected the node, so that waiting won't help.
    pub const fn is_refusal(&self) -> bool {
        match self {
            Self::NoServer(_) | Self::Read(_) | Self::Moving => false,
            Self::Schema(error) => !error.is_unreachable(),
        }
    }
}

impl Servers {
    /// Checks the schema on the primary or, if there is none, on a replica. Returns the fingerprint of the code key
    /// that the database was first used with, or `None` if it was never used.
    pub async fn check(&self) -> Result<Option<String>, CheckError> {
        let pool = self.any_pool()?;
        check_schema(&pool).await?;
        let mut db = pool.acquire().await.map_err(CheckError::Read)?;
        let stored = sqlx::query_scalar("SELECT value FROM settings WHERE name = 'code_key'");
        let stored: Option<String> = stored.fetch_optional(&mut *db).await.map_err(CheckError::Read)?;
        if stored.as_deref() == Some(MOVING) { Err(CheckError::Moving) } else { Ok(stored) }
    }

    /// The deployment's ID, from the primary or a replica. `None` until a node has used the primary.
    pub async fn deployment_id(&self) -> Result<Option<DeploymentId>, CheckError> {
        let mut db = self.any_pool()?.acquire().await.map_err(CheckError::Read)?;
        deployment_id::read(&mut db).await.map_err(CheckError::Read)
    }

    fn any_pool(&self) -> Result<Pool, CheckError> {
        let primary = self.tracker.primary().map(|primary| primary.pool.clone());
        let pool = primary.or_else(|| self.tracker.rotation().first().map(|replica| replica.pool.clone()));
        pool.ok_or_else(|| CheckError::NoServer(self.no_primary()))
    }

    /// Allows reads and writes from now on.
    pub fn admit(&self) {
        self.is_admitted.store(true, Ordering::Release);
    }

    /// Whether reads and writes are allowed.
    pub fn is_admitted(&self) -> bool {
        self.is_admitted.load(Ordering::Acquire)
    }
}
