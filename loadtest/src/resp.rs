//! Requests for IDs on the Redis port.

use std::fmt;
use std::path::Path;

use anyhow::{Context, bail, ensure};
use redis::aio::MultiplexedConnection;
use redis::{AsyncConnectionConfig, Client, Cmd, IntoConnectionInfo, RedisError, TlsCertificates, Value};
use reqwest::Url;

use crate::verify::fault::{Fault, Kind};
use crate::wire::{TIMEOUT, chain};

/// The problems that the Redis port reports with `ERR`, and that have the status 429 or 5xx in HTTP. Those with 503 are
/// reported with `LOADING`.
const TEMPORARY_PROBLEMS: [&str; 3] = ["rate-limited:", "internal:", "database-refused:"];

/// The Redis port of one node.
#[derive(Clone)]
pub(crate) struct Port(Client);

/// A user's connection to the Redis port. It is opened again after a lost answer.
#[derive(Clone, Debug, Default)]
pub(crate) struct Connection(Option<MultiplexedConnection>);

impl Port {
    /// The port at `url`. The API key is the password, unless the URL has one.
    pub(crate) fn new(url: &Url, key: Option<&str>, ca_file: Option<&Path>) -> anyhow::Result<Self> {
        let mut info = url.as_str().into_connection_info()?;
        if let (None, Some(key)) = (info.redis_settings().password(), key) {
            let settings = info.redis_settings().clone().set_password(key);
            info = info.set_redis_settings(settings);
        }
        if url.scheme() == "redis" {
            return Ok(Self(Client::open(info)?));
        }
        // The redis crate uses the process's provider. If there is one already, it stays.
        let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
        let root_cert = ca_file.map(std::fs::read).transpose().context("--ca-file can't be read")?;
        Ok(Self(Client::build_with_tls(info, TlsCertificates { client_tls: None, root_cert })?))
    }

    /// Checks that the port answers, and that this client may use the namespace. `name` is the port's, for errors.
    pub(crate) async fn check(&self, name: &str, namespace: &str) -> anyhow::Result<()> {
        let exists =
            async { redis::cmd("EXISTS").arg(namespace).query_async::<bool>(&mut self.connect().await?).await };
        let error: RedisError = match exists.await {
            Ok(exists) => {
                ensure!(exists, "{name} has no namespace `{namespace}`: create it, or add a --target that can");
                return Ok(());
            }
            Err(error) => error,
        };
        let cause = one_line(&error);
        if error.kind() == redis::ErrorKind::AuthenticationFailed || error.code() == Some("NOAUTH") {
            bail!("{name} needs an API key that it knows: check --key-file, --key or STINT_KEY ({cause})");
        }
        ensure!(error.code().is_none(), "{name} can't be used: {cause}");
        ensure!(
            !cause.contains("certificate"),
            "the certificate of {name} isn't trusted: set --ca-file to its CA certificate ({cause})"
        );
        bail!("no response from {name}: check that it is the Redis port, with rediss:// only for TLS ({cause})")
    }

    async fn connect(&self) -> Result<MultiplexedConnection, RedisError> {
        let config = AsyncConnectionConfig::new().set_connection_timeout(Some(TIMEOUT));
        self.0.get_multiplexed_async_connection_with_config(&config.set_response_timeout(Some(TIMEOUT))).await
    }
}

/// Leaves out the password.
impl fmt::Debug for Port {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Port({})", self.0.get_connection_info().addr())
    }
}

impl Connection {
    /// Connects in advance. If that fails, the first command tries again, and reports the error.
    pub(crate) async fn open(&mut self, port: &Port) {
        self.0 = port.connect().await.ok();
    }

    /// Draws `count` consecutive IDs, and returns the last one.
    pub(crate) async fn increment(&mut self, port: &Port, namespace: &str, count: u64) -> Result<u64, Fault> {
        let failure = |error: RedisError| {
            // An answer that breaks the protocol is wrong, so `--max-failed` must not excuse it as missing.
            let kind = if error.kind() == redis::ErrorKind::Parse { Kind::Malformed } else { Kind::NoAnswer };
            Fault::new(kind, one_line(&error))
        };
        let mut connection = match self.0.take() {
            Some(connection) => connection,
            None => port.connect().await.map_err(failure)?,
        };
        let answer = connection.send_packed_command(&increment(namespace, count)).await.map_err(failure)?;
        self.0 = Some(connection);
        last_id(&answer)
    }
}

/// An error with its sources. Those of the protocol's parser have several lines.
fn one_line(error: &RedisError) -> String {
    chain(error).split_whitespace().collect::<Vec<_>>().join(" ")
}

fn increment(namespace: &str, count: u64) -> Cmd {
    let mut command = redis::cmd(if count == 1 { "INCR" } else { "INCRBY" });
    command.arg(namespace).arg(Some(count).filter(|&count| count > 1));
    command
}

fn last_id(answer: &Value) -> Result<u64, Fault> {
    match answer {
        Value::Int(id @ 0..) => Ok(id.unsigned_abs()),
        Value::ServerError(error) => {
            let detail = error.details().unwrap_or_default();
            let is_temporary = error.code() == "LOADING" || TEMPORARY_PROBLEMS.iter().any(|it| detail.starts_with(it));
            let kind = if is_temporary { Kind::Unavailable } else { Kind::Refused };
            Err(Fault::new(kind, format!("{} {detail:.200}", error.code())))
        }
        other => Err(Fault::new(Kind::Malformed, format!("expected an ID, got {:.80}", format!("{other:?}")))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_errors_that_would_be_429_or_5xx_in_http_can_be_excused() {
        let answer = |line: &str| last_id(&redis::parse_redis_value(format!("{line}\r\n").as_bytes()).unwrap());
        assert_eq!(answer(":9223372036854775807"), Ok((1 << 63) - 1));
        for line in ["-LOADING unavailable: no leader", "-ERR rate-limited: wait", "-ERR internal: see the log"] {
            assert!(answer(line).unwrap_err().is_excusable(), "{line}");
        }
        for line in ["-ERR quota-reached: no more", "-NOPERM forbidden: no", ":-1", "+OK"] {
            assert!(!answer(line).unwrap_err().is_excusable(), "{line}");
        }
    }
}
