//! Requests ordered IDs through all faults, as several nodes would. Most come from the leader's window.

use std::time::Duration;

use stint_idgen::allocator::{Command, NamespaceName, NamespaceSpec, Reply};
use stint_model::ports::coordination::Allocator as _;
use stint_testbed::order::OrderHistory;
use tokio::task::JoinSet;

use crate::cluster::{Cluster, WINDOW};
use crate::pace::wait;

/// The pause between two requests of each client. The slow one still calls a leader that the fast one has left.
const PAUSES: [Duration; 2] = [Duration::from_millis(20), Duration::from_millis(900)];

/// The clients, and their answers.
#[derive(Debug)]
pub(crate) struct OrderedClients {
    pub(crate) history: OrderHistory,
    asking: JoinSet<()>,
}

impl OrderedClients {
    pub(crate) async fn start(cluster: &Cluster) -> anyhow::Result<Self> {
        let namespace: NamespaceName = "ordered".parse()?;
        let spec = NamespaceSpec::contiguous(0, 1 << 60, WINDOW);
        cluster.client().submit(Command::CreateOrderedNamespace { name: namespace.clone(), spec }).await?;
        let mut clients = Self { history: OrderHistory::default(), asking: JoinSet::new() };
        for pause in PAUSES {
            let (allocators, history) = (cluster.client(), clients.history.clone());
            let take = Command::Take { namespace: namespace.clone(), count: 1 };
            clients.asking.spawn(async move {
                loop {
                    let request = async {
                        let Ok(Reply::Taken(range)) = allocators.submit(take.clone()).await else { return None };
                        Some(range.start())
                    };
                    history.record(request).await;
                    wait(pause).await;
                }
            });
        }
        Ok(clients)
    }

    pub(crate) async fn stop(&mut self) {
        self.asking.shutdown().await;
    }
}
