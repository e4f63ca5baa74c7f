//! Overwrites a setting in the allocators, such as a quota, without undoing a change that somebody else has made.

use stint_idgen::allocator::{Refusal, Reply, Setting};
use stint_model::ports::coordination::Allocator;
use stint_model::ports::id_source::IdError;
use tokio::sync::Mutex;

/// How often a change may lose against those of other nodes.
const MAX_ATTEMPTS: usize = 100;

/// Writes settings.
#[derive(Debug, Default)]
pub struct SettingWriter {
    /// Only one of the concurrent changes of a setting wins, so this node retries one at a time.
    retrying: Mutex<()>,
}

impl SettingWriter {
    /// Writes what `change` makes of the current value. `old` is the value that was read last.
    pub async fn change<E: From<IdError>>(
        &self,
        allocator: &dyn Allocator,
        mut old: Setting,
        change: impl Fn(&Setting) -> Result<Setting, E>,
    ) -> Result<Reply, E> {
        let mut retrying = None;
        for _ in 0..MAX_ATTEMPTS {
            let new = change(&old)?;
            old = match allocator.replace(old, new).await.map_err(IdError::from)? {
                Reply::Refused(Refusal::SettingChanged(current)) => current,
                Reply::Refused(refusal) => return Err(IdError::Refused(refusal).into()),
                reply => return Ok(reply),
            };
            if retrying.is_none() {
                retrying = Some(self.retrying.lock().await);
            }
        }
        Err(IdError::Refused(Refusal::SettingChanged(old)).into())
    }

    /// Like [`Self::change`], for a value that doesn't depend on the current one.
    pub async fn set(&self, allocator: &dyn Allocator, old: Setting, new: Setting) -> Result<Reply, IdError> {
        self.change(allocator, old, |_| Ok(new.clone())).await
    }
}
