//! Two name servers for the run's own network, which the system's resolver asks. The first one can fall silent.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tokio::net::UdpSocket;
use tokio::task::JoinSet;

use crate::network::{Network, run};

const HOSTS: [u8; 2] = [2, 3];
/// The length of a DNS message's header.
const HEADER: usize = 12;

/// The running servers. They answer `10.77.0.11.test` with the address 10.77.0.11.
#[derive(Debug, Default)]
pub(crate) struct NameServers {
    first_is_silent: Arc<AtomicBool>,
    serving: JoinSet<()>,
}

impl NameServers {
    /// Starts the name servers, if the run has its own network and mounts.
    pub(crate) async fn start(network: &Network, dir: &Path) -> anyhow::Result<Self> {
        let mut servers = Self::default();
        if !network.is_separate() {
            return Ok(servers);
        }
        let addresses = HOSTS.map(|host| network.address(host));
        for (address, is_silent) in addresses.iter().zip([Arc::clone(&servers.first_is_silent), Arc::default()]) {
            run(&format!("ip addr add {address}/24 dev bridge")).await?;
            servers.serving.spawn(serve(UdpSocket::bind((address.as_str(), 53)).await?, is_silent));
        }
        let ([first, second], file) = (addresses, dir.join("resolv.conf"));
        std::fs::write(&file, format!("nameserver {first}\nnameserver {second}\noptions timeout:2\n"))?;
        // With systemd-resolved, the system's file is a link into `/run`, which is empty here.
        if let Ok(target) = std::fs::read_link("/etc/resolv.conf").map(|target| Path::new("/etc").join(target))
            && !target.exists()
        {
            run(&format!("install -D /dev/null {}", target.display())).await?;
        }
        run(&format!("mount --bind {} /etc/resolv.conf", file.display())).await?;
        Ok(servers)
    }

    /// Makes the first name server drop queries, so that each lookup takes 2 s.
    pub(crate) fn silence_first(&self, is_silent: bool) {
        self.first_is_silent.store(is_silent, Ordering::Relaxed);
    }
}

async fn serve(socket: UdpSocket, is_silent: Arc<AtomicBool>) {
    let mut query = [0; 512];
    while let Ok((length, from)) = socket.recv_from(&mut query).await {
        if let Some(answer) = answer(&query[..length]).filter(|_| !is_silent.load(Ordering::Relaxed)) {
            let _ = socket.send_to(&answer, from).await;
        }
    }
}

/// The query, marked as an answer. A question for an IPv4 address also gets a record (RFC 1035).
fn answer(query: &[u8]) -> Option<Vec<u8>> {
    // Split the name at the labels' length bytes, which are never ASCII digits here.
    let labels = query.get(HEADER..)?.split(|byte| !byte.is_ascii_digit());
    let address: Vec<u8> = labels.filter_map(|label| str::from_utf8(label).ok()?.parse().ok()).collect();
    let mut answer = query.to_vec();
    answer[2..4].copy_from_slice(&[0x81, 0x80]);
    if query.ends_with(&[0, 1, 0, 1]) && address.len() == 4 {
        answer[7] = 1;
        // The question's name, type A, class IN, no time to live, and four bytes.
        answer.extend([0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4].into_iter().chain(address));
    }
    Some(answer)
}
