//! TLS handshakes with clients, for HTTPS and the Redis protocol.

use std::io;
use std::num::NonZero;
use std::sync::Arc;
use std::time::Duration;

use metrics::Counter;
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;
use tokio::sync::Semaphore;
use tokio::time::timeout;
use tokio_rustls::LazyConfigAcceptor;
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::rustls::server::Acceptor;
use tokio_rustls::server::TlsStream;

/// The first byte of every TLS connection.
const HANDSHAKE_RECORD: u8 = 22;
/// How long a client without TLS has to read its error. Closing a socket with unread data would reset the connection.
const LINGER: Duration = Duration::from_millis(500);
/// How many signatures another task may have to wait for.
const SIGNATURES_PER_CORE: usize = 2;

/// The server's side of a port's handshakes.
#[derive(Debug)]
pub struct Handshakes {
    config: Arc<ServerConfig>,
    /// An RSA signature takes a millisecond or more. If thousands of clients reconnect at once, they queue here, and not
    /// in the runtime ahead of Raft's heartbeats. No permit is held while a client is awaited.
    signatures: Semaphore,
    failures: Counter,
}

impl Handshakes {
    pub fn new(config: ServerConfig, failures: Counter) -> Self {
        let cores = std::thread::available_parallelism().map_or(1, NonZero::get);
        Self { config: Arc::new(config), signatures: Semaphore::new(cores * SIGNATURES_PER_CORE), failures }
    }

    /// Returns the connection if its handshake succeeds in time. A client without TLS is sent `plain_error`. Failures
    /// are only counted, because scanners would fill the log.
    pub(crate) async fn accept(
        &self,
        stream: TcpStream,
        within: Duration,
        plain_error: &str,
    ) -> Option<Box<TlsStream<TcpStream>>> {
        // Boxed, so that the tasks of connections without TLS stay small.
        let Ok(Ok(stream)) = timeout(within, Box::pin(self.shake_hands(stream, plain_error))).await else {
            self.failures.increment(1);
            return None;
        };
        Some(stream)
    }

    async fn shake_hands(&self, mut stream: TcpStream, plain_error: &str) -> io::Result<Box<TlsStream<TcpStream>>> {
        let mut first = [0];
        stream.peek(&mut first).await?;
        if first != [HANDSHAKE_RECORD] {
            stream.write_all(plain_error.as_bytes()).await?;
            stream.shutdown().await?;
            timeout(LINGER, tokio::io::copy(&mut stream, &mut tokio::io::sink())).await??;
            return Err(io::ErrorKind::InvalidData.into());
        }
        let hello = LazyConfigAcceptor::new(Acceptor::default(), stream).await?;
        let permit = self.signatures.acquire().await;
        let signed = hello.into_stream(Arc::clone(&self.config));
        tokio::task::yield_now().await;
        drop(permit);
        signed.await.map(Box::new)
    }
}
