//! The alert for the certificate with which a node calls the allocators.

use stint_testbed::prometheus::Prometheus;

use crate::support::cluster_tls::{secured, serve};
use crate::support::eventually;

#[tokio::test]
async fn an_expired_certificate_fires_its_alert() {
    let (cluster, authority) = secured().await;
    let expired = authority.certify(&authority, &cluster, "expired", "127.0.0.1", 2001);
    let shortener = serve(&cluster, 1, &expired).await;
    let address = shortener.admin.trim_start_matches("http://").trim_end_matches("/metrics").to_owned();
    let prometheus = Prometheus::start(&[("stint-shortener", vec![address])]).await;
    eventually("the alert for the certificate fires", || async {
        prometheus.firing().await.iter().any(|(name, _)| name == "StintClusterCertificateEnds")
    })
    .await;
}
