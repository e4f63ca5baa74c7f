//! The network between the nodes: each node has a host on one bridge, with its own packet filter. If network namespaces
//! aren't available, the nodes use loopback addresses instead, and no connection can be cut.

use std::time::Duration;

use anyhow::Context as _;
use tokio::process::Command;

use crate::sandbox::ENDS_WITH_ITS_PARENT;

/// How long a system command may take.
const DONE_WITHIN: Duration = Duration::from_secs(10);

/// The number of the host from which the run is observed.
const WATCHER: u8 = 1;

/// Which direction of a node's traffic is cut.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cut {
    Both,
    Receiving,
    Sending,
}

/// The virtual network that connects the nodes.
#[derive(Clone, Debug)]
pub(crate) struct Network {
    separate: bool,
    prefix: String,
}

impl Network {
    /// Creates a host for each number. They have network namespaces only if `separate` is set.
    pub(crate) async fn build(separate: bool, hosts: impl Iterator<Item = u8>) -> anyhow::Result<Self> {
        if !separate {
            // All of 127.0.0.0/8 is on loopback. A different network for each run prevents conflicts between
            // simultaneous runs.
            return Ok(Self { separate, prefix: format!("127.{}.0", 20 + std::process::id() % 200) });
        }
        let network = Self { separate, prefix: "10.77.0".to_owned() };
        // `/run` is private to this run, so the names below can't conflict with others.
        run("mount -t tmpfs tmpfs /run").await?;
        run("ip link set lo up").await?;
        run("ip link add bridge type bridge").await?;
        run("ip link set bridge up").await?;
        run(&format!("ip addr add {}/24 dev bridge", network.address(WATCHER))).await?;
        for host in hosts {
            run(&format!("ip netns add h{host}")).await?;
            run(&format!("ip link add port{host} type veth peer name eth0 netns h{host}")).await?;
            run(&format!("ip link set port{host} master bridge up")).await?;
            let inside = network.command_prefix(host).join(" ");
            run(&format!("{inside} ip addr add {}/24 dev eth0", network.address(host))).await?;
            run(&format!("{inside} ip link set eth0 up")).await?;
            run(&format!("{inside} ip link set lo up")).await?;
        }
        Ok(network)
    }

    /// Whether nodes can be cut off, and small disks can be mounted.
    pub(crate) const fn is_separate(&self) -> bool {
        self.separate
    }

    pub(crate) fn address(&self, host: u8) -> String {
        format!("{}.{host}", self.prefix)
    }

    /// The name of a host, or its address if the run has no name servers.
    pub(crate) fn name(&self, host: u8) -> String {
        self.address(host) + if self.separate { ".test" } else { "" }
    }

    /// A command prefix that runs a program in a host's network, and kills it when this process exits.
    pub(crate) fn command_prefix(&self, host: u8) -> Vec<String> {
        let mut words: Vec<String> = ENDS_WITH_ITS_PARENT.map(str::to_owned).into();
        if self.separate {
            words.extend(["nsenter".to_owned(), format!("--net=/run/netns/h{host}"), "--".to_owned()]);
        }
        words
    }

    /// Drops everything that a host sends, receives, or both. Neither side gets an error.
    pub(crate) async fn cut(&self, host: u8, cut: Cut) -> anyhow::Result<()> {
        let mut rules = vec!["add table inet cut".to_owned()];
        for (hook, side, cuts) in [("input", "iif", Cut::Receiving), ("output", "oif", Cut::Sending)] {
            if cut == cuts || cut == Cut::Both {
                rules.push(format!("add chain inet cut {hook} {{ type filter hook {hook} priority 0; policy drop; }}"));
                // A host's traffic to itself isn't dropped.
                rules.push(format!("add rule inet cut {hook} {side} lo accept"));
            }
        }
        self.filter(host, rules.join("\n")).await
    }

    /// Removes the cut.
    pub(crate) async fn heal(&self, host: u8) -> anyhow::Result<()> {
        self.filter(host, "delete table inet cut".to_owned()).await
    }

    async fn filter(&self, host: u8, rules: String) -> anyhow::Result<()> {
        let mut words = self.command_prefix(host);
        words.extend(["nft".to_owned(), rules]);
        finish(&words, None).await.map(drop)
    }
}

/// Runs a system command and waits for its end.
pub(crate) async fn run(line: &str) -> anyhow::Result<()> {
    let words: Vec<String> = line.split_whitespace().map(str::to_owned).collect();
    finish(&words, None).await
}

/// Runs a command and waits for its end, with one more environment variable.
pub(crate) async fn finish(words: &[String], variable: Option<(String, String)>) -> anyhow::Result<()> {
    let line = words.join(" ");
    let command = Command::new(&words[0]).args(&words[1..]).envs(variable).kill_on_drop(true).output();
    let output = tokio::time::timeout(DONE_WITHIN, command).await.with_context(|| format!("{line}: timed out"))?;
    let output = output.with_context(|| line.clone())?;
    let said = String::from_utf8_lossy(&output.stderr);
    anyhow::ensure!(output.status.success(), "{line}: {}", said.trim());
    Ok(())
}
