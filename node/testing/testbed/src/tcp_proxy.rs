//! A TCP proxy in front of a server. A test can cut, restore, silence, delay and throttle its connections, and move
//! it to another server, like a host name.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, AtomicU32, AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

/// How many reads of one connection can be on their way in each direction.
const IN_FLIGHT: usize = 256;
/// The most bytes that arrive together while the bandwidth is limited.
const PACKET: usize = 4 << 10;

/// A proxy that listens on its own port and forwards to a server.
pub struct TcpProxy {
    address: SocketAddr,
    /// A counter that rises with each `cut` and `restore`. It is odd while connections are cut.
    cuts: Arc<watch::Sender<u64>>,
    to_server: Arc<Direction>,
    to_client: Arc<Direction>,
    accepted: Arc<AtomicU64>,
    target: Arc<AtomicU16>,
    /// The connections whose traffic is dropped, by the source port that the server sees.
    silent: Arc<Mutex<Vec<u16>>>,
    /// The task that forwards connections. Dropping the proxy aborts it.
    _carrying: JoinSet<()>,
}

/// One direction of the link. All connections share its bandwidth, and wait in one queue, as in a router.
#[derive(Default)]
struct Direction {
    delay_ms: AtomicU64,
    /// 0 means unlimited.
    bytes_per_second: AtomicU32,
    /// When the queue will be empty.
    free_at: Mutex<Option<Instant>>,
}

impl Direction {
    fn delay(&self) -> Duration {
        Duration::from_millis(self.delay_ms.load(Ordering::Relaxed))
    }

    fn bandwidth(&self) -> Option<u32> {
        Some(self.bytes_per_second.load(Ordering::Relaxed)).filter(|rate| *rate > 0)
    }

    /// Queues bytes that are sent at `now`, and returns when they arrive.
    fn arrival(&self, now: Instant, bytes: usize) -> Instant {
        let Some(rate) = self.bandwidth() else { return now + self.delay() };
        let mut free_at = self.free_at.lock();
        let sent = free_at.map_or(now, |free| free.max(now)) + Duration::from_secs(bytes as u64) / rate;
        *free_at.insert(sent) + self.delay()
    }
}

impl TcpProxy {
    /// A proxy for the server on this port of loopback.
    pub async fn to(port: u16) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("loopback has free ports");
        let address = listener.local_addr().expect("it listens");
        let cuts = Arc::new(watch::Sender::new(0));
        let noting = Arc::clone(&cuts);
        let (to_server, to_client) = (Arc::<Direction>::default(), Arc::<Direction>::default());
        let (there, back) = (Arc::clone(&to_server), Arc::clone(&to_client));
        let (target, silent) = (Arc::new(AtomicU16::new(port)), Arc::new(Mutex::new(Vec::new())));
        let (port, silenced) = (Arc::clone(&target), Arc::clone(&silent));
        let accepted = Arc::new(AtomicU64::new(0));
        let counting = Arc::clone(&accepted);
        let mut carrying = JoinSet::new();
        carrying.spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((near, _)) = listener.accept().await {
                counting.fetch_add(1, Ordering::Relaxed);
                let cut = noting.subscribe();
                if *cut.borrow() % 2 == 1 {
                    continue;
                }
                let Ok(far) = TcpStream::connect(("127.0.0.1", port.load(Ordering::Relaxed))).await else { continue };
                let (from, silenced) = (far.local_addr().expect("it is connected").port(), Arc::clone(&silenced));
                let is_silent = move || silenced.lock().contains(&from);
                // With Nagle's algorithm, the second of two small messages would wait for 40 ms.
                let _ = (near.set_nodelay(true), far.set_nodelay(true));
                let (near, far) = (near.into_split(), far.into_split());
                connections.spawn(carry(near.0, far.1, cut.clone(), Arc::clone(&there), is_silent.clone()));
                connections.spawn(carry(far.0, near.1, cut, Arc::clone(&back), is_silent));
            }
        });
        Self { address, cuts, to_server, to_client, accepted, target, silent, _carrying: carrying }
    }

    pub const fn port(&self) -> u16 {
        self.address.port()
    }

    /// How many connections clients have opened so far.
    pub fn connections(&self) -> u64 {
        self.accepted.load(Ordering::Relaxed)
    }

    /// Closes all connections. New connections are closed too, until [`Self::restore`].
    pub fn cut(&self) {
        self.cuts.send_modify(|cuts| *cuts |= 1);
    }

    /// Allows connections again.
    pub fn restore(&self) {
        self.cuts.send_modify(|cuts| *cuts = (*cuts + 1) & !1);
    }

    /// Sends new connections to the server on this port. The open ones stay.
    pub fn move_to(&self, port: u16) {
        self.target.store(port, Ordering::Relaxed);
    }

    /// Drops everything on the connections that the server sees from these ports, but leaves them open.
    pub fn silence(&self, ports: impl IntoIterator<Item = u16>) {
        self.silent.lock().extend(ports);
    }

    /// Adds `delay` to each round trip, as distance does. Messages that are sent together arrive together, and a new
    /// connection needs one more round trip, for TCP's handshake.
    pub fn slow_down(&self, delay: Duration) {
        self.to_server.delay_ms.store(u64::try_from(delay.as_millis()).expect("it is short"), Ordering::Relaxed);
    }

    /// Limits the bandwidth of each direction, for all connections together.
    pub fn throttle(&self, bytes_per_second: u32) {
        for direction in [&self.to_server, &self.to_client] {
            direction.bytes_per_second.store(bytes_per_second, Ordering::Relaxed);
        }
    }
}

async fn carry(
    mut from: OwnedReadHalf,
    mut to: OwnedWriteHalf,
    mut cut: watch::Receiver<u64>,
    direction: Arc<Direction>,
    is_silent: impl Fn() -> bool,
) {
    let began = *cut.borrow();
    let connected_at = Instant::now() + direction.delay();
    let (sent, mut in_flight) = mpsc::channel(IN_FLIGHT);
    let reading = async move {
        let mut bytes = vec![0; 64 << 10];
        while let Ok(read @ 1..) = from.read(&mut bytes).await {
            for part in bytes[..read].chunks(direction.bandwidth().map_or(read, |_| PACKET)) {
                let arrival = direction.arrival(Instant::now().max(connected_at), part.len());
                if !is_silent() && sent.send((arrival, part.to_vec())).await.is_err() {
                    return;
                }
            }
        }
    };
    let writing = async move {
        while let Some((arrival, bytes)) = in_flight.recv().await {
            // Even a timer that is due waits for the next millisecond.
            if arrival > Instant::now() {
                sleep_until(arrival).await;
            }
            if to.write_all(&bytes).await.is_err() {
                return;
            }
        }
    };
    tokio::select! {
        _ = async { tokio::join!(reading, writing) } => {}
        _ = cut.wait_for(|cuts| *cuts != began) => {}
    }
}
