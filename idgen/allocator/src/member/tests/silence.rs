//! A network on which a node can become silent: data to and from this node doesn't arrive, but causes no error either.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use async_trait::async_trait;
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::super::super::transport::{Connection, Dial, TcpDialer};

/// The connections that are permanently silent, by the address that opens them and the one that accepts them. `None`
/// stands for any address.
#[derive(Clone, Debug, Default)]
pub(super) struct Silence(Arc<Mutex<Vec<[Option<String>; 2]>>>);

/// Opens TCP connections for the node at `own`.
#[derive(Debug)]
pub(super) struct SilenceableDialer {
    pub(super) own: String,
    pub(super) silence: Silence,
}

/// Opens connections only to this address, and refuses all others.
#[derive(Debug)]
pub(super) struct ConfinedDialer(pub(super) String);

struct SilenceableStream {
    stream: Connection,
    ends: [String; 2],
    silence: Silence,
}

impl Silence {
    pub(super) fn add(&self, address: &str) {
        self.0.lock().extend([[Some(address.to_owned()), None], [None, Some(address.to_owned())]]);
    }

    /// Silences only the connections that `from` opens to `to`.
    pub(super) fn add_one_way(&self, from: &str, to: &str) {
        self.0.lock().push([Some(from.to_owned()), Some(to.to_owned())]);
    }

    fn affects(&self, ends: &[String; 2]) -> bool {
        let fits = |(end, wanted): (&String, &Option<String>)| wanted.as_ref().is_none_or(|wanted| wanted == end);
        self.0.lock().iter().any(|silent| ends.iter().zip(silent).all(fits))
    }
}

#[async_trait]
impl Dial for SilenceableDialer {
    async fn dial(&self, address: &str) -> io::Result<Connection> {
        let (ends, silence) = ([self.own.clone(), address.to_owned()], self.silence.clone());
        if silence.affects(&ends) {
            return std::future::pending().await;
        }
        let stream = TcpDialer.dial(address).await?;
        Ok(Box::new(SilenceableStream { stream, ends, silence }))
    }
}

#[async_trait]
impl Dial for ConfinedDialer {
    async fn dial(&self, address: &str) -> io::Result<Connection> {
        if address != self.0 {
            return Err(io::ErrorKind::ConnectionRefused.into());
        }
        TcpDialer.dial(address).await
    }
}

impl SilenceableStream {
    /// The stream, or `Pending` if it is silent. The task isn't woken again then, because the silence is permanent.
    fn heard(&mut self) -> Poll<Pin<&mut Connection>> {
        if self.silence.affects(&self.ends) { Poll::Pending } else { Poll::Ready(Pin::new(&mut self.stream)) }
    }
}

impl AsyncRead for SilenceableStream {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let Poll::Ready(stream) = self.heard() else { return Poll::Pending };
        stream.poll_read(cx, buf)
    }
}

impl AsyncWrite for SilenceableStream {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        let Poll::Ready(stream) = self.heard() else { return Poll::Pending };
        stream.poll_write(cx, buf)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let Poll::Ready(stream) = self.heard() else { return Poll::Pending };
        stream.poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
