//! A real Redis Cluster: three primaries, and a replica of the first.

use crate::eventually;
use crate::redis::Redis;

/// The servers of a cluster.
#[derive(Debug)]
pub struct RedisCluster {
    /// The primaries, in the order of their hash slots.
    pub primaries: [Redis; 3],
    /// The replica of the first primary.
    pub replica: Redis,
}

impl RedisCluster {
    /// Starts the cluster. Returns when all servers know each other, and the replica is in sync.
    pub async fn start() -> Self {
        let cluster = Self { primaries: [(); 3].map(|()| Redis::in_cluster_mode()), replica: Redis::in_cluster_mode() };
        let shards = [("1", "0", "5460"), ("2", "5461", "10922"), ("3", "10923", "16383")];
        for (primary, (epoch, first, last)) in cluster.primaries.iter().zip(shards) {
            run(primary, &["CLUSTER", "SET-CONFIG-EPOCH", epoch]);
            run(primary, &["CLUSTER", "ADDSLOTSRANGE", first, last]);
            let bus = primary.ask(&["CONFIG", "GET", "cluster-port"]);
            let bus = bus.lines().last().unwrap_or_default();
            run(&cluster.replica, &["CLUSTER", "MEET", "127.0.0.1", &primary.port().to_string(), bus]);
        }
        cluster.all_say(&["CLUSTER", "INFO"], "cluster_state:ok").await;
        run(&cluster.replica, &["CLUSTER", "REPLICATE", &id(&cluster.primaries[0])]);
        says(&cluster.replica, &["INFO", "replication"], "master_link_status:up").await;
        cluster.all_say(&["CLUSTER", "SLOTS"], &id(&cluster.replica)).await;
        cluster
    }

    pub fn servers(&self) -> impl Iterator<Item = &Redis> {
        self.primaries.iter().chain([&self.replica])
    }

    /// Waits until the replica has all current keys, and then cuts off replication.
    pub async fn hold_replica_back(&self) {
        let has_all = || async { self.replica.ask(&["DBSIZE"]) == self.primaries[0].ask(&["DBSIZE"]) };
        eventually("the replica has all keys", has_all).await;
        run(&self.primaries[0], &["ACL", "SETUSER", "default", "-psync", "-sync"]);
        self.primaries[0].ask(&["CLIENT", "KILL", "TYPE", "replica"]);
    }

    /// The replica takes over, with whatever data it has. Its primary keeps running, as a replica.
    pub async fn promote_replica(&self) {
        run(&self.replica, &["CLUSTER", "FAILOVER", "TAKEOVER"]);
        self.all_say(&["CLUSTER", "REPLICAS", &id(&self.replica)], &id(&self.primaries[0])).await;
    }

    /// Begins to move a slot between two primaries. Its keys stay where they are, and new ones go to the target.
    pub fn begin_move(&self, slot: &str, from: usize, to: usize) {
        run(&self.primaries[to], &["CLUSTER", "SETSLOT", slot, "IMPORTING", &id(&self.primaries[from])]);
        run(&self.primaries[from], &["CLUSTER", "SETSLOT", slot, "MIGRATING", &id(&self.primaries[to])]);
    }

    /// Completes the slot migrations that [`Self::begin_move`] started.
    pub fn finish_moves(&self) {
        let address = format!("127.0.0.1:{}", self.primaries[0].port());
        let output = self.primaries[0].ask(&["--cluster", "fix", &address, "--cluster-yes"]);
        assert!(self.servers().all(|server| !server.ask(&["CLUSTER", "NODES"]).contains('[')), "{output}");
    }

    async fn all_say(&self, command: &[&str], words: &str) {
        for server in self.servers() {
            says(server, command, words).await;
        }
    }
}

fn id(server: &Redis) -> String {
    server.ask(&["CLUSTER", "MYID"])
}

fn run(server: &Redis, command: &[&str]) {
    assert_eq!(server.ask(command), "OK", "{command:?}");
}

async fn says(server: &Redis, command: &[&str], words: &str) {
    eventually(&format!("{command:?} has {words}"), || async { server.ask(command).contains(words) }).await;
}
