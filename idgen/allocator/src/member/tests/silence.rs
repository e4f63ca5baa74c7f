//! A network on which a node can become silent: data to and from this node doesn't arrive, but causes no error either.

use std::collections::BTreeSet;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use async_trait::async_trait;
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::super::super::transport::{Connection, Dial, TcpDialer};

/// The addresses that are permanently silent.
#[derive(Clone, Debug, Default)]
pub(super) struct Silence(Arc<Mutex<BTreeSet<String>>>);

/// Opens TCP connections for the node at `own`.
#[derive(Debug)]
pub(super) struct SilenceableDialer {
    pub(super) own: String,
    pub(super) silence: Silence,
}

struct SilenceableStream {
    stream: Connection,
    ends: [String; 2],
    silence: Silence,
}

impl Silence {
    pub(super) fn add(&self, address: &str) {
        self.0.lock().insert(address.to_owned());
    }

    fn affects(&self, ends: &[String; 2]) -> bool {
        let silent = self.0.lock();
        ends.iter().any(|end| silent.contains(end))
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
