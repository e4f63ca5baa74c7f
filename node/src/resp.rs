//! The port for the Redis protocol (RESP), on which `INCR` issues IDs.
//!
//! A connection needs a fixed amount of memory: it reads some commands, answers them in order, and reads more only after
//! the client has taken the answers.

mod session;

use std::io;
use std::net::SocketAddr;
use std::num::NonZeroU8;
use std::sync::Arc;
use std::time::Duration;

use redis_protocol::resp2::decode::decode_range;
use redis_protocol::resp2::types::RangeFrame;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;

pub use self::session::Commands;
use self::session::Session;

/// The longest command, in bytes.
const MAX_COMMAND: usize = 1024;
/// How many bytes a connection reads at once, and how many it collects before it writes.
const BUFFER: usize = 4096;
/// The pause after a connection could not be accepted. The usual cause is too many open files.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(50);

/// What all connections share.
pub struct RespServer {
    /// What the commands use.
    pub commands: Commands,
    /// Set if clients must use TLS.
    pub tls: Option<TlsAcceptor>,
    /// Open connections; one more is closed at once.
    pub max_connections: usize,
    /// How long a client may take to sign in, and to take an answer.
    pub timeout: Duration,
    /// Cancelled when the server must stop.
    pub stopping: CancellationToken,
}

/// A command's name and arguments, and how many bytes they took.
type Parsed<'a> = (Vec<&'a str>, usize);

impl RespServer {
    /// Serves connections until the node stops. Commands that were read by then are still answered.
    pub async fn serve(self, listener: TcpListener) {
        let (server, mut connections) = (Arc::new(self), JoinSet::new());
        loop {
            tokio::select! {
                accepted = listener.accept() => match accepted {
                    Ok((stream, peer)) if connections.len() < server.max_connections => {
                        connections.spawn(Arc::clone(&server).connect(stream, peer));
                    }
                    Ok(_) => tracing::debug!("a connection was refused: the limit http.max_connections is reached"),
                    Err(_) => sleep(ACCEPT_RETRY_DELAY).await,
                },
                // An error only ends its connection.
                Some(_) = connections.join_next() => {}
                () = server.stopping.cancelled() => break,
            }
        }
        drop(listener);
        while connections.join_next().await.is_some() {}
    }

    async fn connect(self: Arc<Self>, stream: TcpStream, peer: SocketAddr) -> io::Result<()> {
        stream.set_nodelay(true)?;
        // Clients keep idle connections in pools. Only those whose machine has vanished are closed.
        rustix::net::sockopt::set_socket_keepalive(&stream, true)?;
        let session = Session::new(&self.commands, peer.ip());
        let Some(tls) = &self.tls else { return self.converse(stream, session).await };
        match self.stopping.run_until_cancelled(timeout(self.timeout, tls.accept(stream))).await {
            Some(stream) => self.converse(stream??, session).await,
            None => Ok(()),
        }
    }

    async fn converse(
        &self,
        mut stream: impl AsyncRead + AsyncWrite + Unpin,
        mut session: Session<'_>,
    ) -> io::Result<()> {
        let (mut input, mut output) = (Vec::with_capacity(BUFFER), String::new());
        let too_late = sleep_until(Instant::now() + self.timeout);
        let stopping = self.stopping.cancelled();
        tokio::pin!(too_late, stopping);
        while session.is_open() {
            let used = answer(&mut session, &input, &mut output).await;
            input.drain(..used);
            if !output.is_empty() {
                let write = async {
                    stream.write_all(output.as_bytes()).await?;
                    stream.flush().await
                };
                timeout(self.timeout, write).await??;
                output.clear();
                continue;
            }
            tokio::select! {
                biased;
                () = &mut stopping => break,
                () = &mut too_late, if !session.is_signed_in() => break,
                read = stream.read_buf(&mut input) => if read? == 0 { break },
            }
        }
        timeout(self.timeout, stream.shutdown()).await?
    }
}

/// Answers complete commands until `output` is full. Returns how many bytes of `input` they took.
async fn answer(session: &mut Session<'_>, input: &[u8], output: &mut String) -> usize {
    let mut used = 0;
    while session.is_open() && output.len() < BUFFER && used < input.len() {
        match parse(&input[used..]) {
            Ok(Some((words, length))) => {
                session.answer(&words, output).await;
                used += length;
            }
            Ok(None) => break,
            Err(reason) => session.close(reason, output),
        }
    }
    used
}

/// Parses the first command. `None` if it isn't complete yet.
fn parse(input: &[u8]) -> Result<Option<Parsed<'_>>, &'static str> {
    const MALFORMED: &str = "Protocol error: send each command as an array of bulk strings, as Redis clients do";
    const TOO_LONG: &str = "Protocol error: a command can have at most 1024 bytes";
    // The parser would recurse into nested arrays, and reserve memory for each. So it gets one word at a time.
    let input = &input[..input.len().min(MAX_COMMAND)];
    let incomplete = if input.len() < MAX_COMMAND { Ok(None) } else { Err(TOO_LONG) };
    let rest = input.strip_prefix(b"*").ok_or(MALFORMED)?;
    let Some(digits) = rest.windows(2).position(|pair| pair == b"\r\n") else { return incomplete };
    let count: NonZeroU8 = str::from_utf8(&rest[..digits]).ok().and_then(|text| text.parse().ok()).ok_or(MALFORMED)?;
    let (mut words, mut rest) = (Vec::new(), &rest[digits + 2..]);
    for _ in 0..count.get() {
        if rest.starts_with(b"*") {
            return Err(MALFORMED);
        }
        let Some((frame, length)) = decode_range(rest).map_err(|_| MALFORMED)? else { return incomplete };
        let RangeFrame::BulkString((start, end)) = frame else { return Err(MALFORMED) };
        // No valid argument has other bytes.
        words.push(str::from_utf8(&rest[start..end]).unwrap_or("\u{fffd}"));
        rest = &rest[length..];
    }
    Ok(Some((words, input.len() - rest.len())))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_command_is_parsed_once_it_is_complete() {
        let input = b"*2\r\n$4\r\nINCR\r\n$1\r\na\r\n*1";
        assert!((1..21).all(|end| parse(&input[..end]) == Ok(None)));
        assert_eq!(parse(input), Ok(Some((vec!["INCR", "a"], 21))));
    }

    #[test]
    fn huge_and_deeply_nested_commands_are_refused() {
        for part in
            ["*1\r\n", "*9223372036854775807\r\n", "*1\r\n$9223372036854775807\r\n", "*-2\r\n", "GET / HTTP/1.1\r\n"]
        {
            assert!(parse(part.repeat(100_000).as_bytes()).is_err(), "{part:?}");
        }
    }

    proptest! {
        #[test]
        fn no_input_makes_the_parser_panic(input in r"([*$:+-]-?[0-9]{0,20}\r\n|[a-z]{0,3}\r?\n){1,8}") {
            if let Ok(Some((words, length))) = parse(input.as_bytes()) {
                prop_assert!(!words.is_empty() && length <= input.len());
            }
        }
    }
}
