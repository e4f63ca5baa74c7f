//! Checks Redis when a node starts: whether it is reachable and accepts the node, and whether it may evict data that
//! Stint needs.

use redis::{ErrorKind, RedisError, Value};
use stint_model::health::warning::Warning;
use stint_model::ports::error_chain::Chain;

use super::RedisServer;

/// The result of the first check.
#[derive(Clone, Debug)]
pub enum StartupCheck {
    /// Redis is reachable and accepts the node.
    Answers {
        /// Redis's `maxmemory-policy`, if that policy also evicts keys without a TTL, such as the click stream and the
        /// ID counters.
        evicts_everything: Option<String>,
    },
    /// Redis can't be reached. The node continues without it until it can.
    Unreachable(RedisError),
}

/// Redis answers, but rejects the node. Waiting won't help.
#[derive(Clone, Debug, thiserror::Error)]
#[error("Redis at {server} refuses this node: {why}")]
pub struct RedisRefused {
    server: String,
    why: String,
}

impl RedisServer {
    /// Checks whether Redis answers, and what it evicts when its memory is full.
    ///
    /// # Errors
    /// [`RedisRefused`], one line for the operator.
    pub async fn startup_check(&self) -> Result<StartupCheck, RedisRefused> {
        self.shared.address.look_up().await;
        let looked = async {
            let mut connection = self.connection().await?;
            // INFO also shows the policy, and managed servers forbid CONFIG.
            let answers = match redis::cmd("INFO").arg("memory").query_async(&mut connection).await {
                // A cluster answers for each primary.
                Ok(Value::Map(primaries)) => primaries.into_iter().map(|(_, memory)| memory).collect(),
                memory => Vec::from_iter(memory),
            };
            Ok(answers.into_iter().find_map(|memory| evicting_policy(&redis::from_redis_value::<String>(memory).ok()?)))
        };
        match looked.await {
            Ok(evicts_everything) => Ok(StartupCheck::Answers { evicts_everything }),
            Err(error) => match refusal(&error) {
                Some(why) => Err(RedisRefused { server: self.shared.address.to_string(), why }),
                None => Ok(StartupCheck::Unreachable(error)),
            },
        }
    }
}

impl StartupCheck {
    /// What is wrong with a Redis that answers.
    pub fn warning(&self) -> Option<Warning> {
        let Self::Answers { evicts_everything: Some(policy) } = self else { return None };
        Some(Warning::new(
            format!("with {policy}, Redis may evict the click stream and the counters"),
            "set maxmemory-policy to volatile-lru",
        ))
    }

    /// Logs what an operator should know.
    pub fn log(&self) {
        match self {
            Self::Answers { .. } => {
                if let Some(warning) = self.warning() {
                    tracing::warn!("{warning}");
                }
            }
            Self::Unreachable(error) => {
                tracing::warn!(error = %Chain(error), "Redis can't be reached; starting without it");
            }
        }
    }
}

fn evicting_policy(memory: &str) -> Option<String> {
    let policy = memory.lines().find_map(|line| line.strip_prefix("maxmemory_policy:"))?.trim();
    policy.starts_with("allkeys-").then(|| policy.to_owned())
}

/// Why Redis rejects the node, if it does.
fn refusal(error: &RedisError) -> Option<String> {
    let text = Chain(error).to_string();
    // rustls's errors arrive inside I/O errors.
    let about_tls =
        ["invalid peer certificate", "received fatal alert", "received corrupt message", "peer is incompatible"];
    let why = match error.code() {
        Some("NOAUTH") => {
            "it requires a password (redis://user:password@host, or ?sentinel_password= for Sentinels)".to_owned()
        }
        Some("WRONGPASS") => "the user or the password is wrong".to_owned(),
        Some("NOPERM") => format!("the user lacks a permission: {text}"),
        _ if error.kind() == ErrorKind::AuthenticationFailed => format!("the user or the password is wrong ({text})"),
        _ if error.kind() == ErrorKind::InvalidClientConfig => text,
        _ if about_tls.iter().any(|about| text.contains(about)) => format!("TLS failed: {text}"),
        _ => return None,
    };
    Some(why)
}
