//! Looks up host names, so that a slow or failing name server doesn't stop new connections.
//!
//! If one of two name servers doesn't answer, each lookup takes seconds, which is longer than any attempt to connect.
//! So a lookup continues when its caller gives up, and while one is slow, callers get the addresses of the previous
//! one.
//!
//! If a lookup fails, only connections to allocators use the previous addresses. An allocator refuses calls that are
//! meant for another one, whereas a Postgres or Redis whose name was retired may still accept writes.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs as _};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::{Instant, timeout, timeout_at};

/// After this time, a lookup counts as slow.
const SLOW_AFTER: Duration = Duration::from_millis(50);
/// How long a slow lookup is remembered. A resolver that alternates between its servers is slow only every other time.
const REMEMBERED_FOR: Duration = Duration::from_mins(1);

/// The hosts of the servers to which this process connects.
static HOSTS: Mutex<BTreeMap<String, Host>> = Mutex::new(BTreeMap::new());

type Outcome = Result<Vec<SocketAddr>, Arc<io::Error>>;

#[derive(Default)]
struct Host {
    /// The result of the last lookup that succeeded.
    addresses: Option<Vec<SocketAddr>>,
    running: Option<Lookup>,
    /// When the last slow lookup began and ended.
    last_slow: Option<(Instant, Instant)>,
    /// How long the last connection to an allocator on this host took to open.
    connect_time: Option<Duration>,
}

#[derive(Clone)]
struct Lookup {
    began: Instant,
    outcome: watch::Receiver<Option<Outcome>>,
}

/// Resolves a host name. Once a lookup has succeeded, its cached addresses are returned whenever a new lookup is slow.
///
/// # Errors
/// Those of the resolver.
pub async fn resolve(host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
    if let Ok(address) = host.parse::<IpAddr>() {
        return Ok(vec![SocketAddr::new(address, port)]);
    }
    let (Lookup { began, mut outcome }, known) = join_lookup(host)?;
    let fresh = async {
        let outcome = outcome.wait_for(Option::is_some).await.map_err(io::Error::other)?.clone();
        outcome.expect("it was waited for").map_err(|error| io::Error::new(error.kind(), error))
    };
    let addresses = match known {
        Some(known) => timeout_at(began + SLOW_AFTER, fresh).await.unwrap_or(Ok(known))?,
        None => fresh.await?,
    };
    Ok(with_port(addresses, port))
}

fn with_port(mut addresses: Vec<SocketAddr>, port: u16) -> Vec<SocketAddr> {
    for address in &mut addresses {
        address.set_port(port);
    }
    addresses
}

/// Like [`resolve`], for an address of the form `host:port`.
///
/// # Errors
/// Those of the resolver, or if there is no port.
pub async fn resolve_address(address: &str) -> io::Result<Vec<SocketAddr>> {
    let (host, port) = host_and_port(address)?;
    resolve(host, port).await
}

/// Connects to the allocator at `host:port`. If the lookup fails, tries the addresses of the last one that succeeded.
///
/// # Errors
/// Those of the resolver or the connection.
pub async fn connect(address: &str) -> io::Result<TcpStream> {
    let (host, port) = host_and_port(address)?;
    let addresses = match resolve(host, port).await {
        Ok(addresses) => addresses,
        Err(error) => return connect_as_before(host, port).await.ok_or(error),
    };
    let began = Instant::now();
    let stream = TcpStream::connect(&*addresses).await?;
    if let Some(host) = HOSTS.lock().get_mut(host) {
        host.connect_time = Some(began.elapsed());
    }
    Ok(stream)
}

async fn connect_as_before(host: &str, port: u16) -> Option<TcpStream> {
    let (known, usual) = HOSTS.lock().get(host).map(|host| (host.addresses.clone(), host.connect_time))?;
    // A container that stops loses its name, and its address goes silent. Waiting there would delay the failover.
    let patience = usual.map_or(Duration::MAX, |usual| SLOW_AFTER + 3 * usual);
    timeout(patience, TcpStream::connect(&*with_port(known?, port))).await.ok()?.ok()
}

fn host_and_port(address: &str) -> io::Result<(&str, u16)> {
    let parts = address.rsplit_once(':').and_then(|(host, port)| Some((host, port.parse().ok()?)));
    let (host, port) = parts.ok_or_else(|| io::Error::new(io::ErrorKind::InvalidInput, "the address has no port"))?;
    Ok((host.trim_matches(['[', ']']), port))
}

/// How long lookups of this host take, if they have been slow lately. For libraries that look up names by themselves.
pub fn slowness(host: &str) -> Option<Duration> {
    let hosts = HOSTS.lock();
    let Host { running, last_slow, .. } = hosts.get(host)?;
    let so_far = running.as_ref().map(|lookup| lookup.began.elapsed()).filter(|time| *time >= SLOW_AFTER);
    let lately = last_slow.filter(|(_, ended)| ended.elapsed() < REMEMBERED_FOR);
    so_far.max(lately.map(|(began, ended)| ended - began))
}

/// The running lookup of a host or a new one, and the host's last addresses.
fn join_lookup(name: &str) -> io::Result<(Lookup, Option<Vec<SocketAddr>>)> {
    let mut hosts = HOSTS.lock();
    let host = hosts.entry(name.to_owned()).or_default();
    if let Some(running) = &host.running {
        return Ok((running.clone(), host.addresses.clone()));
    }
    let (sender, outcome) = watch::channel(None);
    let (name, began) = (name.to_owned(), Instant::now());
    // Not `spawn_blocking`, because tokio would wait for a slow lookup when the process stops.
    std::thread::Builder::new().name("stint-lookup".into()).spawn(move || sender.send(Some(look_up(&name, began))))?;
    Ok((host.running.insert(Lookup { began, outcome }).clone(), host.addresses.clone()))
}

fn look_up(name: &str, began: Instant) -> Outcome {
    let outcome: Outcome = (name, 0).to_socket_addrs().map(Iterator::collect).map_err(Arc::new);
    let (mut hosts, took) = (HOSTS.lock(), began.elapsed());
    let host = hosts.entry(name.to_owned()).or_default();
    host.running = None;
    host.addresses = outcome.clone().ok().or(host.addresses.take());
    if took >= SLOW_AFTER {
        let previous = host.last_slow.replace((began, began + took));
        if took.as_secs() > 0 && previous.is_none_or(|(_, ended)| ended.elapsed() > REMEMBERED_FOR) {
            // Operators' log filters know this module by its path in `stint_allocator`.
            tracing::warn!(
                target: "stint_allocator::transport::names",
                host = name,
                ?took,
                "looking up a name is slow: check the name servers in /etc/resolv.conf"
            );
        }
    }
    outcome
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    /// A server on 127.0.0.1, whose `host` had the address `known` at its last lookup.
    async fn server(host: &str, known: &str) -> (TcpListener, String) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        HOSTS.lock().entry(host.to_owned()).or_default().addresses = Some(vec![known.parse().unwrap()]);
        let address = format!("{host}:{}", listener.local_addr().unwrap().port());
        (listener, address)
    }

    #[tokio::test]
    async fn after_a_failed_lookup_only_allocators_are_called_at_their_last_address() {
        // The lookup of this name fails without a name server.
        let (_listener, address) = server("retired\0", "127.0.0.1:0").await;
        // On a busy machine, a lookup can be slow.
        let fails = async {
            while resolve_address(&address).await.is_ok() {
                tokio::task::yield_now().await;
            }
        };
        timeout(Duration::from_secs(10), fails).await.unwrap();
        connect(&address).await.unwrap();
    }

    #[tokio::test]
    async fn an_allocator_that_has_moved_is_found() {
        let (_listener, address) = server("localhost", "127.0.0.2:0").await;
        timeout(Duration::from_secs(10), async { while connect(&address).await.is_err() {} }).await.unwrap();
    }
}
