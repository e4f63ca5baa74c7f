//! Keeps deployments apart that share a Redis.
//!
//! **Invariant: only the deployment that `st:owner` names uses the keys without a deployment ID.** Older releases use
//! only those keys, so the first deployment keeps its waiting clicks through an upgrade. A Redis that was emptied can
//! get another owner. So a node asks again before it trusts the cache, and before it adds or takes clicks.

use redis::{ErrorKind, RedisError};
use stint_model::health::deployment::DeploymentId;

use super::{RedisServer, Refusal};

const OWNER: &str = "st:owner";
/// In Redis Cluster, the key that names the first deployment. It shares the click stream's hash slot, so that a shard
/// can't lose only one of the two.
const OWNER_IN_CLUSTER: &str = "st:owner{stint:clicks}";

/// How a deployment's Redis keys are named, so that several deployments can share a Redis.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeySpace {
    /// The first deployment on a Redis has plain keys, such as `stint:clicks`.
    First,
    /// Other deployments have their ID in their keys, such as `stint:3f9c01d27a55:clicks`.
    Further(DeploymentId),
}

impl KeySpace {
    /// This deployment's Redis key for `name`. A deployment ID goes after the first colon, so that one ACL pattern
    /// matches the keys of all deployments.
    pub fn key(self, name: impl Into<Vec<u8>>) -> Vec<u8> {
        let mut key = name.into();
        if let Self::Further(id) = self {
            let at = key.iter().position(|byte| *byte == b':').unwrap_or(key.len());
            key.splice(at..at, format!(":{id}").bytes());
        }
        key
    }
}

impl RedisServer {
    /// Sets the deployment that this node belongs to. Until then, the node stores nothing in Redis. Later calls are
    /// ignored.
    pub fn set_deployment(&self, id: DeploymentId) {
        self.shared.deployment.get_or_init(|| id);
    }

    pub fn deployment(&self) -> Result<DeploymentId, RedisError> {
        Ok(*self.shared.deployment.get().ok_or((ErrorKind::Client, "the database was not checked yet"))?)
    }

    /// How this deployment's keys are named. The answer is cached until the next reconnect.
    pub async fn key_space(&self) -> Result<KeySpace, RedisError> {
        let known = *self.shared.key_space.read();
        match known {
            Some((space, generation)) if generation == self.generation() => Ok(space),
            _ => self.claim_key_space().await,
        }
    }

    /// Asks Redis which deployment owns the keys without a deployment ID, and claims them if none does.
    pub async fn claim_key_space(&self) -> Result<KeySpace, RedisError> {
        let id = self.deployment()?;
        let (mut connection, generation) = self.connection_with_generation().await?;
        let key = if connection.has_slots() { OWNER_IN_CLUSTER } else { OWNER };
        let ask = async {
            let owner: Option<Vec<u8>> = redis::cmd("GET").arg(key).query_async(&mut connection).await?;
            if owner.is_some() {
                return Ok(owner);
            }
            redis::cmd("SET").arg(key).arg(id.to_string()).arg("NX").exec_async(&mut connection).await?;
            redis::cmd("GET").arg(key).query_async(&mut connection).await
        };
        let space = match ask.await.inspect_err(|error| self.report_failure_of(generation, error)) {
            Ok(Some(owner)) if owner == id.to_string().as_bytes() => KeySpace::First,
            Ok(_) => KeySpace::Further(id),
            // Redis is too full to store the claim, perhaps with clicks that an older release left under the plain
            // keys. Use those keys, so that counting the clicks frees memory.
            Err(error) if Refusal::of(&error) == Some(Refusal::Full) => KeySpace::First,
            Err(error) => return Err(error),
        };
        let before = self.shared.key_space.write().replace((space, generation));
        if before.is_some_and(|(before, _)| before != space) {
            // Interrupts a blocking read of the click stream under its previous key.
            self.shared.state.send_modify(|_| {});
        }
        if space != KeySpace::First && before.is_none_or(|(before, _)| before != space) {
            tracing::info!(
                "another deployment uses this Redis too, so the keys of this one begin with st:{id}: and stint:{id}:"
            );
        }
        Ok(space)
    }
}
