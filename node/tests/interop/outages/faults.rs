//! Breaks a fleet, and repairs it.

use serde_json::json;

use crate::support::fleet::Fleet;
use crate::support::{Client, Postgres};

/// Only root could give Postgres a small disk. So writes to links get the error that Postgres has for a full one.
const FILL_DISK: &str = "
    CREATE FUNCTION full_disk() RETURNS trigger LANGUAGE plpgsql AS
        $$ BEGIN RAISE disk_full USING MESSAGE = 'could not extend file: No space left on device'; END $$;
    CREATE TRIGGER full_disk BEFORE INSERT OR UPDATE ON links EXECUTE FUNCTION full_disk()";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fault {
    None,
    RedisDown,
    OneReplicaDown,
    BothReplicasDown,
    PrimaryDown,
    NoDatabase,
    ReadOnly,
    DiskFull,
    Locked,
    FewConnections,
    NoConnection,
    WrongSecret,
    OneAllocatorDown,
    AllocatorsDown,
    IdsUsedUp,
}

impl Fault {
    pub(super) const fn settings(self) -> &'static [(&'static str, &'static str)] {
        match self {
            Self::WrongSecret => &[("STINT_CLUSTER_SECRET", "the-secret-of-another-cluster")],
            Self::IdsUsedUp => &[("STINT_IDS__MIN_BLOCK", "10"), ("STINT_IDS__MAX_BLOCK", "10")],
            _ => &[],
        }
    }

    fn stopped_databases(self, fleet: &Fleet) -> Vec<&Postgres> {
        let all = [&fleet.primary, &fleet.replicas[0], &fleet.replicas[1]];
        match self {
            Self::PrimaryDown => all[..1].into(),
            Self::OneReplicaDown => all[2..].into(),
            Self::BothReplicasDown => all[1..].into(),
            Self::NoDatabase => all.into(),
            _ => Vec::new(),
        }
    }

    const fn stopped_allocators(self) -> &'static [u64] {
        match self {
            Self::OneAllocatorDown => &[1],
            Self::AllocatorsDown | Self::IdsUsedUp => &[1, 2, 3],
            _ => &[],
        }
    }

    /// Settings of the primary: the name, the value during the fault, and the one after it.
    const fn of_primary(self) -> &'static [[&'static str; 3]] {
        match self {
            Self::ReadOnly => &[["default_transaction_read_only", "on", "off"]],
            Self::FewConnections => &[["max_connections", "12", "50"]],
            Self::NoConnection => &[["max_connections", "12", "50"], ["superuser_reserved_connections", "11", "3"]],
            _ => &[],
        }
    }

    pub(super) async fn begin(self, fleet: &mut Fleet, client: &Client) {
        self.stopped_databases(fleet).into_iter().for_each(Postgres::crash);
        restart(&fleet.primary, self.of_primary().iter().map(|[name, during, _]| (*name, *during)));
        for number in self.stopped_allocators() {
            fleet.allocators.take(*number).kill().await;
        }
        match self {
            Self::RedisDown => fleet.redis.kill(),
            Self::DiskFull => {
                fleet.primary.execute_on("stint", FILL_DISK);
                assert!(!try_create(client).await);
            }
            Self::Locked => {
                // A trigger holds up each write, as the lock of another program would.
                fleet.primary.execute_on("stint", &FILL_DISK.replace("RAISE", "PERFORM pg_sleep(60); RAISE"));
                assert!(!try_create(client).await);
            }
            Self::IdsUsedUp => {
                while try_create(client).await {}
                while client.post("/api/v1/ids", &json!({ "namespace": "orders" })).await.status == 200 {}
            }
            _ => {}
        }
    }

    pub(super) async fn end(self, fleet: &mut Fleet) {
        self.stopped_databases(fleet).into_iter().for_each(Postgres::launch);
        restart(&fleet.primary, self.of_primary().iter().map(|[name, _, after]| (*name, *after)));
        for number in self.stopped_allocators() {
            fleet.allocators.start(*number, &[]).await;
        }
        match self {
            Self::RedisDown => fleet.redis.launch(),
            Self::DiskFull | Self::Locked => drop(fleet.primary.execute_on("stint", "DROP FUNCTION full_disk CASCADE")),
            _ => {}
        }
    }
}

/// Restarts a server with these settings, if there are any.
fn restart<'a>(server: &Postgres, settings: impl ExactSizeIterator<Item = (&'a str, &'a str)>) {
    if settings.len() > 0 {
        server.crash();
        settings.for_each(|(name, value)| server.configure(&format!("{name} = {value}\n")));
        server.launch();
    }
}

pub(super) async fn try_create(client: &Client) -> bool {
    client.try_create(&json!({ "url": "https://example.com/new", "reuse": false })).await.status == 201
}
