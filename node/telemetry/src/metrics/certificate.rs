//! The certificate that a node presents to allocators and other nodes.

use super::Registry;

/// `stint_cluster_certificate_expiry_timestamp_seconds`: when the node's certificate expires, in Unix seconds.
pub fn set_certificate_expiry(registry: &Registry, expires_at: i64) {
    let help = "When this node's certificate for connections to allocators and nodes expires, in Unix seconds. It is \
                read at startup. Only with `cluster.tls`.";
    let gauge = registry.plain_gauge("stint_cluster_certificate_expiry_timestamp_seconds", help);
    #[expect(clippy::cast_precision_loss, reason = "seconds are exact in a double for 285 million years")]
    gauge.set(expires_at as f64);
}
