//! Connects to the allocators, for clients and for members of the group.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use stint_allocator::remote::{RemoteAllocator, RemoteOptions};
use stint_allocator::rpc::ClusterSecret;
use stint_allocator::transport::{Connections, Dial, TcpDialer, Tls, TlsError, TlsFiles};
use stint_config::ClusterConfig;
use stint_model::health::certificate::TlsPort;

use super::certificates::explain;

/// How long a command may take in total, over all allocators that it tries.
const PATIENCE: Duration = Duration::from_secs(5);

/// A client of the configured allocators, with its secret and certificates. It connects when it is first used, so
/// unreachable allocators are not an error here.
///
/// # Errors
/// One line: certificates that can't be used.
pub fn allocators_client(cluster: &ClusterConfig) -> anyhow::Result<Arc<RemoteAllocator>> {
    Ok(client_with(cluster, certificates(cluster)?))
}

/// Creates a client of the allocators, like [`allocators_client`], with certificates that are already loaded.
pub(super) fn client_with(cluster: &ClusterConfig, tls: Option<Tls>) -> Arc<RemoteAllocator> {
    let options = RemoteOptions {
        addresses: cluster.allocators.iter().map(ToString::to_string).collect(),
        secret: secret(cluster),
        cluster_id: cluster.id.clone(),
        patience: PATIENCE,
    };
    Arc::new(RemoteAllocator::new(options, &dialer(tls), &Connections::with_round_trip(cluster.round_trip.get())))
}

/// The cluster secret that authenticates RPC calls, together with the previous secret during a rotation.
pub(super) fn secret(cluster: &ClusterConfig) -> Option<ClusterSecret> {
    let secrets = cluster.secret.iter().chain(&cluster.previous_secret);
    secrets.map(|secret| ClusterSecret::of(secret.expose())).reduce(ClusterSecret::replacing)
}

/// Loads the TLS certificates for connections to the allocators. `None` if TLS isn't configured.
pub(super) fn certificates(cluster: &ClusterConfig) -> anyhow::Result<Option<Tls>> {
    let (Some(cert), Some(key), Some(ca)) = (&cluster.tls.cert, &cluster.tls.key, &cluster.tls.ca) else {
        return Ok(None);
    };
    let [certificate, key, authorities] = [cert, key, ca].map(PathBuf::from);
    Tls::load(&TlsFiles { certificate, key, authorities }).map(Some).map_err(|error| match error {
        TlsError::Unusable { path, source } => explain(TlsPort::Cluster, &path, &*source),
        other @ TlsError::File { .. } => other.into(),
    })
}

/// The address at which the other members call this one, if `cluster.peers` names it.
pub(super) fn configured_address(cluster: &ClusterConfig) -> Option<String> {
    cluster.peers.iter().find(|peer| peer.node_id == cluster.node_id).map(|peer| peer.address.to_string())
}

/// Connects over TCP, with TLS if there are certificates.
pub(super) fn dialer(tls: Option<Tls>) -> Arc<dyn Dial> {
    let tcp = Arc::new(TcpDialer);
    match tls {
        Some(tls) => tls.dialer(tcp),
        None => tcp,
    }
}
