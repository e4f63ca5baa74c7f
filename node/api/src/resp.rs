//! The port for the Redis protocol (RESP), on which `INCR` issues IDs.
//!
//! A connection reads some commands, answers them in order, and reads more only after the client has taken the answers.
//! So it needs a fixed amount of memory, apart from an open transaction, which has its own limits.

mod answer;
mod command;
mod pipeline;
mod request;
mod seeds;
mod session;
mod transaction;

use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::poll_immediate;
use stint_telemetry::metrics::RespMetrics;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tokio_util::sync::CancellationToken;

pub use self::session::Commands;
use self::session::Session;
pub use self::transaction::TransactionMemory;
use crate::http::server::LostConnections;
use crate::problem::SLOW;
use crate::tls::Handshakes;

/// How many bytes a connection reads at once, and how many it collects before it writes.
const BUFFER: usize = 4096;
/// The pause after a connection could not be accepted. The usual cause is too many open files.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(50);
/// How long a connection that is being closed waits for its client to close the other side.
const LINGER: Duration = Duration::from_millis(500);

/// What all connections share.
pub struct RespServer {
    /// The use cases, limits and metrics that commands need.
    pub commands: Commands,
    /// Set if clients must use TLS.
    pub tls: Option<Handshakes>,
    /// The maximum number of open connections. Further connections are closed at once.
    pub max_connections: usize,
    pub lost: LostConnections,
    /// The timeout for authenticating, and for each write to the client.
    pub timeout: Duration,
    /// How long a stop may take.
    pub deadline: Duration,
    /// Cancelled when the server must stop.
    pub stopping: CancellationToken,
}

impl RespServer {
    /// Serves connections until the node stops. Commands that were read by then are still answered.
    pub async fn serve(self, listener: TcpListener) {
        let (server, mut connections) = (Arc::new(self), JoinSet::new());
        let mut reporting = pin!(server.lost.report());
        loop {
            tokio::select! {
                accepted = listener.accept() => match accepted {
                    Ok((stream, peer)) if connections.len() < server.max_connections => {
                        connections.spawn(Arc::clone(&server).connect(stream, peer));
                    }
                    Ok(_) => server.lost.note_over_limit(),
                    Err(error) if error.kind() == io::ErrorKind::ConnectionAborted => {}
                    Err(error) => {
                        server.lost.note_not_accepted(&error);
                        sleep(ACCEPT_RETRY_DELAY).await;
                    }
                },
                // Reap finished tasks. A connection's error doesn't affect the server.
                Some(_) = connections.join_next() => {}
                never = &mut reporting => match never {},
                () = server.stopping.cancelled() => break,
            }
        }
        drop(listener);
        while connections.join_next().await.is_some() {}
    }

    async fn connect(self: Arc<Self>, stream: TcpStream, peer: SocketAddr) -> io::Result<()> {
        stream.set_nodelay(true)?;
        // There is no idle timeout, because clients pool connections. TCP keepalive detects dead peers.
        rustix::net::sockopt::set_socket_keepalive(&stream, true)?;
        let session = Session::new(&self.commands, peer.ip());
        let Some(tls) = &self.tls else { return self.converse(stream, session).await };
        let handshake = tls.accept(stream, self.timeout, "-ERR this port needs TLS: use rediss://\r\n");
        match self.stopping.run_until_cancelled(handshake).await.flatten() {
            Some(stream) => self.converse(stream, session).await,
            None => Ok(()),
        }
    }

    async fn converse(
        &self,
        mut stream: impl AsyncRead + AsyncWrite + Unpin,
        mut session: Session<'_>,
    ) -> io::Result<()> {
        let (mut input, mut output) = (Vec::with_capacity(BUFFER), Vec::new());
        let too_late = sleep_until(Instant::now() + self.timeout);
        let stopping = self.stopping.cancelled();
        tokio::pin!(too_late, stopping);
        let mut is_sent_away = false;
        while session.is_open() {
            let sampled = if input.is_empty() { None } else { RespMetrics::start_sample() };
            let (used, waited) = timed(pin!(answer(&mut session, &input, &mut output))).await;
            input.drain(..used);
            let has_failed = session.take_failure();
            // A command that has failed is counted and logged already.
            if let Some(waited) = waited.filter(|_| !has_failed) {
                // The answers are still sent, because the client may have closed only its own side.
                session.note_wait(waited, waited >= SLOW && has_closed(&mut stream, &mut input));
            }
            if !output.is_empty() {
                if let Some(began) = sampled {
                    self.commands.metrics.duration.record(began.elapsed());
                }
                let write = async {
                    stream.write_all(&output).await?;
                    stream.flush().await
                };
                timeout(self.timeout, write).await??;
                output.clear();
                continue;
            }
            is_sent_away = session.should_reconnect();
            if is_sent_away {
                break;
            }
            tokio::select! {
                biased;
                () = &mut stopping => break,
                () = &mut too_late, if !session.is_signed_in() => break,
                read = stream.read_buf(&mut input) => if read? == 0 { break },
            }
        }
        timeout(self.timeout, stream.shutdown()).await??;
        // If a socket is closed while its client still sends, the kernel resets the connection, and drops the answers
        // that it hasn't sent yet. A client whose last command is `QUIT` has finished, and frees its place at once.
        if self.stopping.is_cancelled() || is_sent_away || !input.is_empty() {
            timeout(LINGER.min(self.deadline), tokio::io::copy(&mut stream, &mut tokio::io::sink())).await??;
        }
        Ok(())
    }
}

/// The result of `work`, and how long it took if it had to wait. Answers from memory don't read the clock.
async fn timed(mut work: impl Future<Output = usize> + Unpin) -> (usize, Option<Duration>) {
    if let Some(done) = poll_immediate(&mut work).await {
        return (done, None);
    }
    let began = Instant::now();
    (work.await, Some(began.elapsed()))
}

/// Whether the client has closed the connection. Commands that it has sent before are added to `input`. If they fill
/// the buffer, the client is taken to be there.
fn has_closed(stream: &mut (impl AsyncRead + Unpin), input: &mut Vec<u8>) -> bool {
    while input.len() < BUFFER {
        match stream.read_buf(input).now_or_never() {
            Some(Ok(1..)) => {}
            end => return end.is_some(),
        }
    }
    false
}

/// Answers complete commands until `output` is full. Returns how many bytes of `input` they took.
async fn answer(session: &mut Session<'_>, input: &[u8], output: &mut Vec<u8>) -> usize {
    let mut used = 0;
    while session.is_open() && output.len() < BUFFER {
        if session.is_executing() {
            session.execute_next(output).await;
            continue;
        }
        match request::parse(&input[used..]) {
            Ok(Some(request)) => {
                used += request.bytes.len();
                match session.answer_run(&request, &input[used..], output) {
                    Some(repeated) => used += repeated,
                    None => session.answer(&request, &input[used..], output).await,
                }
            }
            Ok(None) => break,
            Err(reason) => session.close(reason, output),
        }
    }
    used
}
