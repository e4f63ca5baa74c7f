//! Takes blocks of link keys from a counter in Postgres. One row of the table `lanes` is both the counter and the
//! record of how far the keys are used.

use std::sync::Arc;

use async_trait::async_trait;
use stint_idgen::{IdRange, Lane};
use stint_model::ids::ports::block_store::{BlockStore, POSTGRES_SOURCE};

use crate::buffer::{BlockSource, Ended, NoBlock};

/// Gets blocks of link keys by incrementing a counter in Postgres.
#[derive(Debug)]
pub(super) struct PostgresBlocks {
    store: Arc<dyn BlockStore>,
}

impl PostgresBlocks {
    pub(super) const fn new(store: Arc<dyn BlockStore>) -> Self {
        Self { store }
    }
}

#[async_trait]
impl BlockSource for PostgresBlocks {
    async fn take(&mut self, want: u64) -> Result<IdRange, NoBlock> {
        if let Some(block) = self.store.take_block(Lane::Postgres, POSTGRES_SOURCE, want).await? {
            return Ok(block);
        }
        // No block: the counter's row doesn't exist yet, or belongs to another ID source.
        let known = self.store.claim_lane(Lane::Postgres, POSTGRES_SOURCE).await?;
        let block = match known.source.as_str() {
            POSTGRES_SOURCE => self.store.take_block(Lane::Postgres, POSTGRES_SOURCE, want).await?,
            _ => None,
        };
        block.ok_or(NoBlock::Ended(Ended::LaneTaken))
    }
}
