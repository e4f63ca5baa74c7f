//! Connections between nodes. Traits open and accept them, so that a simulated network can replace TCP.

mod certificate;
pub(crate) mod mismatch;
mod tls;

use std::fmt::Debug;
use std::future::Future;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use async_trait::async_trait;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

pub use certificate::{Certificate, CertificateSlot, tidy_pem};
pub use stint_ports::names;
pub use tls::{Tls, TlsError, TlsFiles};

/// Both directions of one connection.
pub trait Duplex: AsyncRead + AsyncWrite + Send + Unpin + 'static {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin + 'static> Duplex for T {}

/// One connection.
pub type Connection = Box<dyn Duplex>;

/// Opens connections.
#[async_trait]
pub trait Dial: Debug + Send + Sync + 'static {
    /// Opens a connection to `address`, which is `host:port`.
    ///
    /// # Errors
    /// Any network error, for example if the name doesn't resolve or nothing listens on the port.
    async fn dial(&self, address: &str) -> io::Result<Connection>;

    /// Resolves the host name in `address` in advance. The first DNS lookup can take longer than the connect timeout.
    async fn prepare(&self, _address: &str) {}
}

/// Accepts connections.
#[async_trait]
pub trait Listen: Debug + Send + 'static {
    /// Waits for the next connection. Also returns the client's address.
    ///
    /// # Errors
    /// Any network error. The next call may succeed.
    async fn accept(&mut self) -> io::Result<(Connection, SocketAddr)>;
}

/// TCP, with small writes sent immediately.
#[derive(Clone, Copy, Debug)]
pub struct TcpDialer;

#[async_trait]
impl Dial for TcpDialer {
    async fn dial(&self, address: &str) -> io::Result<Connection> {
        let stream = names::connect(address).await?;
        stream.set_nodelay(true)?;
        Ok(Box::new(stream))
    }

    async fn prepare(&self, address: &str) {
        // `dial` reports the error.
        let _ = names::resolve_address(address).await;
    }
}

#[async_trait]
impl Listen for TcpListener {
    async fn accept(&mut self) -> io::Result<(Connection, SocketAddr)> {
        let (stream, from) = Self::accept(self).await?;
        stream.set_nodelay(true)?;
        Ok((Box::new(stream), from))
    }
}

/// The tasks that serve connections. Each ends with its connection, and all can be stopped together.
#[derive(Clone, Debug, Default)]
pub struct Connections {
    tracker: TaskTracker,
    stop: CancellationToken,
    pub(crate) round_trip: RoundTrip,
}

/// The longest usual round trip between the processes of a cluster.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct RoundTrip(Duration);

impl RoundTrip {
    /// The round trip for which the timeouts in this crate are written.
    const NEARBY: Duration = Duration::from_millis(50);

    /// Stretches a timeout for a longer round trip. It never gets shorter.
    pub(crate) fn scale(self, timeout: Duration) -> Duration {
        timeout.mul_f64(self.0.div_duration_f64(Self::NEARBY).max(1.0))
    }

    /// By how much [`Self::scale`] stretches a timeout, rounded up.
    pub(crate) fn whole_factor(self) -> u32 {
        u32::try_from(self.allowed().as_millis().div_ceil(Self::NEARBY.as_millis())).unwrap_or(u32::MAX)
    }

    /// The round trip that the stretched timeouts fit.
    pub(crate) fn allowed(self) -> Duration {
        self.0.max(Self::NEARBY)
    }
}

impl Connections {
    /// Connections between distant machines. Above 50 ms, the timeouts of members and clients grow with the round trip.
    pub fn with_round_trip(round_trip: Duration) -> Self {
        Self { round_trip: RoundTrip(round_trip), ..Self::default() }
    }

    /// Runs `serving` until it ends or all connections are closed.
    #[expect(clippy::disallowed_methods, reason = "a connection may end at any time, and is tracked here")]
    pub(super) fn spawn(&self, serving: impl Future<Output = ()> + Send + 'static) {
        let stop = self.stop.clone();
        tokio::spawn(self.tracker.track_future(async move {
            tokio::select! {
                () = serving => {}
                () = stop.cancelled() => {}
            }
        }));
    }

    /// Cancelled when all connections must end.
    pub(super) const fn stopping(&self) -> &CancellationToken {
        &self.stop
    }

    /// Closes all connections and waits until their tasks have ended.
    pub async fn close(&self) {
        self.stop.cancel();
        self.tracker.close();
        self.tracker.wait().await;
    }
}
