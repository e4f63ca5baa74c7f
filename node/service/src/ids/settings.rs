//! Overwrites a setting in the allocators, such as a quota, without undoing a change that somebody else has made.

use std::fmt;

use parking_lot::Mutex;
use stint_idgen::allocator::{NamespaceName, Refusal, Reply, Setting};
use stint_model::ids::ports::id_source::IdError;
use stint_model::ports::coordination::Allocator;
use tokio::sync::oneshot;

/// How often a change may lose against those of other nodes.
const MAX_ATTEMPTS: usize = 100;

/// Writes settings of one kind.
///
/// Each commit takes only one command for a setting. So the changes that have lost take turns, and the first one
/// includes all that wait for the same setting.
#[derive(Debug, Default)]
pub struct SettingWriter {
    turn: tokio::sync::Mutex<()>,
    waiting: Mutex<Vec<Waiting>>,
}

/// Makes a new value of the current one. `None` if the change doesn't fit that value.
type Change = Box<dyn Fn(&Setting) -> Option<Setting> + Send + Sync>;

/// A change that waits for its turn. If it has no reply by then, it is written by itself.
struct Waiting {
    name: NamespaceName,
    change: Change,
    reply: oneshot::Sender<Reply>,
}

impl fmt::Debug for Waiting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.name.fmt(f)
    }
}

impl SettingWriter {
    /// Writes what `change` makes of the current value. `old` is the value that was read last. The reply may include
    /// concurrent changes.
    pub async fn change<E: From<IdError>>(
        &self,
        allocator: &dyn Allocator,
        mut old: Setting,
        change: impl Fn(&Setting) -> Result<Setting, E> + Clone + Send + Sync + 'static,
    ) -> Result<Reply, E> {
        let new = change(&old)?;
        if let Some(reply) = try_to_replace(allocator, &mut old, new).await? {
            return Ok(reply);
        }
        let (name, copy, (reply, mut replied)) = (old.name().clone(), change.clone(), oneshot::channel());
        self.waiting.lock().push(Waiting { name, change: Box::new(move |current| copy(current).ok()), reply });
        let _turn = self.turn.lock().await;
        replied.close();
        if let Ok(reply) = replied.try_recv() {
            return Ok(reply);
        }
        let mut others = Vec::new();
        for _ in 0..MAX_ATTEMPTS {
            let mut new = change(&old)?;
            others.extend(self.waiting.lock().extract_if(.., |it| it.name == *old.name() || it.reply.is_closed()));
            others.retain(|other| !other.reply.is_closed() && (other.change)(&new).map(|both| new = both).is_some());
            if let Some(reply) = try_to_replace(allocator, &mut old, new).await? {
                for other in others {
                    drop(other.reply.send(reply.clone()));
                }
                return Ok(reply);
            }
        }
        Err(IdError::Refused(Refusal::SettingChanged(old)).into())
    }

    /// Like [`Self::change`], for a value that doesn't depend on the current one.
    pub async fn set(&self, allocator: &dyn Allocator, old: Setting, new: Setting) -> Result<Reply, IdError> {
        self.change(allocator, old, move |_| Ok(new.clone())).await
    }
}

/// `None` if the setting has changed. `old` is then its current value.
async fn try_to_replace(allocator: &dyn Allocator, old: &mut Setting, new: Setting) -> Result<Option<Reply>, IdError> {
    match allocator.replace(old.clone(), new).await? {
        Reply::Refused(Refusal::SettingChanged(current)) => *old = current,
        Reply::Refused(refusal) => return Err(IdError::Refused(refusal)),
        reply => return Ok(Some(reply)),
    }
    Ok(None)
}
