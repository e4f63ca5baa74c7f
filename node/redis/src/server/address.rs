//! The address of Redis: one server, a cluster, or the primary that the Sentinels name, with credentials and TLS.
//!
//! This doesn't use `redis::sentinel`. Its time limits are fixed, and so long that one silent Sentinel uses up a whole
//! attempt to connect. It also needs more permissions on the Sentinels than the one command that is sent here.

use std::fmt;
use std::net::IpAddr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use redis::aio::MultiplexedConnection;
use redis::cluster::ClusterClientBuilder;
use redis::io::tcp::TcpSettings;
use redis::{
    AsyncConnectionConfig, Client, ConnectionAddr, ErrorKind, IntoConnectionInfo, RedisConnectionInfo, RedisError,
    TlsCertificates, Value,
};
use stint_config::RedisUrl;
use stint_ports::names;
use tokio::time::timeout;

use super::resolver::Resolver;

/// How long one Sentinel may take to answer before the next one is asked.
const SENTINEL_TIMEOUT: Duration = Duration::from_millis(200);

/// Where to connect.
#[derive(Debug)]
pub(super) struct Address {
    /// The servers or Sentinels in the URL.
    nodes: Vec<(String, u16)>,
    /// The servers through which a cluster can be reached. The first one is tried next.
    seeds: Mutex<Vec<(String, u16)>>,
    sentinel: Option<Sentinel>,
    login: RedisConnectionInfo,
    has_tls: bool,
    /// Trusted roots in PEM format, instead of the system's.
    roots: Option<Vec<u8>>,
}

#[derive(Debug)]
struct Sentinel {
    service: String,
    login: RedisConnectionInfo,
    /// The Sentinel that answered last. It is asked first.
    first: AtomicUsize,
}

impl Address {
    /// # Errors
    /// [`RedisError`], if the database number is invalid, or `ca_file` can't be read.
    pub(super) fn new(url: &RedisUrl) -> Result<Self, RedisError> {
        let roots = match url.option("ca_file") {
            Some(path) => Some(std::fs::read(&path).map_err(|error| {
                RedisError::from((ErrorKind::InvalidClientConfig, "ca_file can't be read", format!("{path}: {error}")))
            })?),
            None => None,
        };
        let sentinel = url.service.clone().map(|service| {
            let mut login = RedisConnectionInfo::default();
            if let Some(user) = url.option("sentinel_user") {
                login = login.set_username(user);
            }
            if let Some(password) = url.option("sentinel_password") {
                login = login.set_password(password);
            }
            Sentinel { service, login, first: AtomicUsize::new(0) }
        });
        let login = url.settings.clone().into_connection_info()?.redis_settings().clone();
        let seeds = Mutex::new(url.nodes.clone());
        Ok(Self { nodes: url.nodes.clone(), seeds, sentinel, login, has_tls: url.has_tls, roots })
    }

    /// Resolves the host names in the URL in advance, because the first DNS lookup can outlast the timeout for
    /// connecting.
    pub(super) async fn look_up(&self) {
        join_all(self.nodes.iter().map(|(host, port)| names::resolve(host, *port))).await;
    }

    pub(super) const fn names_several_servers(&self) -> bool {
        self.sentinel.is_none() && self.nodes.len() > 1
    }

    /// Notes the primaries of a cluster, so that it can be reached while the servers in the URL are down.
    pub(super) fn remember(&self, primaries: Vec<(String, u16)>) {
        let mut seeds = self.seeds.lock();
        seeds.truncate(1);
        for server in self.nodes.iter().cloned().chain(primaries) {
            if !seeds.contains(&server) {
                seeds.push(server);
            }
        }
    }

    /// Makes the next attempt begin with another server of the cluster.
    pub(super) fn try_another(&self) {
        self.seeds.lock().rotate_left(1);
    }

    /// A builder for a Redis Cluster client that discovers the cluster through `seed`.
    pub(super) fn cluster_client(&self, seed: &Client) -> ClusterClientBuilder {
        let builder = ClusterClientBuilder::new([seed.get_connection_info().clone()]);
        let builder = builder.async_dns_resolver(Resolver).tcp_settings(TcpSettings::default().set_nodelay(true));
        self.certificates().into_iter().fold(builder, ClusterClientBuilder::certs)
    }

    /// The host names in the URL, if it asks for TLS.
    pub(super) fn tls_names(&self) -> Vec<&str> {
        self.nodes
            .iter()
            .map(|(host, _)| &**host)
            .filter(|host| self.has_tls && host.parse::<IpAddr>().is_err())
            .collect()
    }

    fn certificates(&self) -> Option<TlsCertificates> {
        let roots = self.roots.clone().filter(|_| self.has_tls)?;
        Some(TlsCertificates { client_tls: None, root_cert: Some(roots) })
    }

    /// A client of the server, or of the primary that a Sentinel names.
    ///
    /// # Errors
    /// [`RedisError`], if no Sentinel names one.
    pub(super) async fn client(&self) -> Result<Client, RedisError> {
        let Some(sentinel) = &self.sentinel else { return self.client_of(&self.seeds.lock()[0], &self.login) };
        let first = sentinel.first.load(Ordering::Relaxed);
        let mut failed = RedisError::from((ErrorKind::EmptySentinelList, "no Sentinel was asked"));
        for attempt in 0..self.nodes.len() {
            let at = (first + attempt) % self.nodes.len();
            match timeout(SENTINEL_TIMEOUT, self.ask(&self.nodes[at], sentinel)).await {
                Ok(Ok(primary)) => {
                    sentinel.first.store(at, Ordering::Relaxed);
                    return self.client_of(&primary, &self.login);
                }
                Ok(Err(error)) => failed = error,
                Err(_) => failed = super::too_late(),
            }
        }
        Err(failed)
    }

    /// Checks that the server is a primary. During a failover, a Sentinel may briefly name a replica.
    ///
    /// # Errors
    /// [`RedisError`], if the server isn't a primary.
    pub(super) async fn check_role(&self, connection: &mut MultiplexedConnection) -> Result<(), RedisError> {
        if self.sentinel.is_none() {
            return Ok(());
        }
        let role: Vec<Value> = redis::cmd("ROLE").query_async(connection).await?;
        let role: String = role.into_iter().next().map(redis::from_redis_value).transpose()?.unwrap_or_default();
        if role == "master" {
            Ok(())
        } else {
            Err((ErrorKind::Io, "Sentinel has named a replica as the primary").into())
        }
    }

    async fn ask(&self, node: &(String, u16), sentinel: &Sentinel) -> Result<(String, u16), RedisError> {
        let config = AsyncConnectionConfig::new()
            .set_dns_resolver(Resolver)
            .set_connection_timeout(Some(SENTINEL_TIMEOUT))
            .set_response_timeout(Some(SENTINEL_TIMEOUT));
        let client = self.client_of(node, &sentinel.login)?;
        let mut connection = client.get_multiplexed_async_connection_with_config(&config).await?;
        let mut command = redis::cmd("SENTINEL");
        command.arg("get-master-addr-by-name").arg(&sentinel.service);
        let primary: Option<(String, u16)> = command.query_async(&mut connection).await?;
        primary.ok_or_else(|| (ErrorKind::MasterNameNotFoundBySentinel, "the Sentinel has no such service").into())
    }

    fn client_of(&self, (host, port): &(String, u16), login: &RedisConnectionInfo) -> Result<Client, RedisError> {
        let (host, port) = (host.clone(), *port);
        let addr = if self.has_tls {
            ConnectionAddr::TcpTls { host, port, insecure: false, tls_params: None }
        } else {
            ConnectionAddr::Tcp(host, port)
        };
        let info = addr
            .into_connection_info()?
            // CLIENT SETINFO would need a permission that Redis before 7.2 can't grant.
            .set_redis_settings(login.clone().set_skip_set_lib_name())
            .set_tcp_settings(TcpSettings::default().set_nodelay(true));
        match self.certificates() {
            Some(certificates) => Client::build_with_tls(info, certificates),
            None => Client::open(info),
        }
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let shown = |(host, port): &(String, u16)| {
            if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
        };
        let nodes: Vec<_> = self.nodes.iter().map(shown).collect();
        f.write_str(&nodes.join(","))?;
        self.sentinel.as_ref().map_or(Ok(()), |sentinel| write!(f, "/{}", sentinel.service))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(url: &str) -> Result<Address, String> {
        let url = url.parse::<RedisUrl>().map_err(|error| error.to_string())?;
        Address::new(&url).map_err(|error| error.to_string())
    }

    #[test]
    fn urls_of_one_server_and_of_sentinels_are_read() {
        for (url, shown, db, user, password) in [
            ("redis://localhost", "localhost:6379", 0, None, None),
            ("rediss://u:p%40x@[::1]:6380/2", "[::1]:6380", 2, Some("u"), Some("p@x")),
            ("redis://:secret@h/1", "h:6379", 1, None, Some("secret")),
            ("redis+sentinel://a,b:1/main", "a:26379,b:1/main", 0, None, None),
            ("rediss+sentinel://u:p@a:5,b/main/3?sentinel_password=q", "a:5,b:26379/main", 3, Some("u"), Some("p")),
        ] {
            let address = address(url).unwrap();
            assert_eq!(address.to_string(), shown, "{url}");
            assert_eq!(address.login.db(), db, "{url}");
            assert_eq!((address.login.username(), address.login.password()), (user, password), "{url}");
            assert_eq!(address.has_tls, url.starts_with("rediss"), "{url}");
        }
        let address = address("redis+sentinel://a/main?sentinel_user=s&sentinel_password=q%26").unwrap();
        let login = address.sentinel.unwrap().login;
        assert_eq!((login.username(), login.password()), (Some("s"), Some("q&")));
    }

    #[test]
    fn errors_about_invalid_urls_do_not_contain_the_password() {
        for url in [
            "redis:",
            "http://:secret@h",
            "redis://:secret@h:port",
            "redis://:secret@h/x",
            "redis+sentinel://:secret@h",
            "redis+sentinel://:secret@h/",
            "rediss://:secret@h?ca_file=/nowhere/ca.pem",
        ] {
            let error = address(url).unwrap_err();
            assert!(!error.contains("secret"), "{url}: {error}");
        }
    }
}
