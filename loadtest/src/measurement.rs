//! Measures the servers while they are under load: their memory, and how long their reserved IDs last.

use reqwest::{Client, Url};

use crate::targets;
use crate::verify::metrics::Snapshot;

/// The name of the metric for a process's memory in Prometheus clients.
const MEMORY: &str = "process_resident_memory_bytes";

/// One measurement of the servers.
#[derive(Debug, Default)]
pub(crate) struct Measurement {
    /// The servers' metrics. `None` if any server didn't answer.
    servers: Option<Snapshot>,
    /// The total resident memory of the processes in `--server-pid`, in bytes.
    processes: Option<f64>,
}

impl Measurement {
    /// Scrapes the metrics `pages`, and reads the memory of the processes `pids`.
    pub(crate) async fn now(client: &Client, pages: &[Url], pids: &[u32]) -> Self {
        let memories: Option<Vec<f64>> = pids.iter().map(|&pid| memory_of(pid)).collect();
        let processes = memories.filter(|memories| !memories.is_empty()).map(|memories| memories.iter().sum());
        Self { servers: targets::scrape(client, pages).await.ok(), processes }
    }

    /// The memory of all servers, in total.
    pub(crate) fn resident_bytes(&self) -> Option<f64> {
        let counted = |servers: &Snapshot| servers.lowest(MEMORY, &[]).map(|_| servers.sum(MEMORY, &[]));
        self.processes.or_else(|| self.servers.as_ref().and_then(counted))
    }

    /// How long the IDs reserved for new links will last at the current rate: the minimum over all servers.
    pub(crate) fn headroom_seconds(&self) -> Option<f64> {
        self.servers.as_ref()?.lowest("stint_id_headroom_seconds", &[("namespace", "links")])
    }
}

/// `VmRSS` from Linux, which is in KiB.
fn memory_of(pid: u32) -> Option<f64> {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
    let kib: f64 = line.trim().strip_suffix("kB")?.trim().parse().ok()?;
    Some(kib * 1024.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn memory_is_known_for_this_process_but_not_for_process_0() {
        assert!(memory_of(std::process::id()).is_some_and(|bytes| bytes > 1e5));
        assert_eq!(memory_of(0), None);
    }

    #[test]
    fn memory_is_summed_and_the_least_headroom_counts() {
        let page = |memory: u32, headroom: u32| {
            let text = format!("{MEMORY} {memory}\nstint_id_headroom_seconds{{namespace=\"links\"}} {headroom}\n");
            Snapshot::parse(&text).unwrap()
        };
        let mut servers = page(10, 600);
        servers.add(page(20, 300));
        let measurement = Measurement { servers: Some(servers), processes: None };
        assert_eq!((measurement.resident_bytes(), measurement.headroom_seconds()), (Some(30.0), Some(300.0)));
        assert_eq!(Measurement { processes: Some(5.0), ..measurement }.resident_bytes(), Some(5.0));
        assert_eq!((Measurement::default().resident_bytes(), Measurement::default().headroom_seconds()), (None, None));
    }
}
