//! The cryptography of a node's TLS connections.

use std::sync::Arc;

use tokio_rustls::rustls::crypto::{CryptoProvider, ring};
use tokio_rustls::rustls::server::WantsServerCert;
use tokio_rustls::rustls::{ClientConfig, ConfigBuilder, RootCertStore, ServerConfig};

/// The algorithms of the crate `ring`, which the driver for Postgres and the allocators use too.
#[expect(deprecated, reason = "rustls prefers aws-lc for its post-quantum algorithms, but that is slow to compile")]
pub fn provider() -> CryptoProvider {
    ring::default_provider()
}

/// A client that trusts only `roots`, and has no certificate of its own.
pub fn client(roots: RootCertStore) -> ClientConfig {
    ClientConfig::builder_with_provider(Arc::new(provider()))
        .with_safe_default_protocol_versions()
        .expect("ring supports them")
        .with_root_certificates(roots)
        .with_no_client_auth()
}

/// A server that asks clients for no certificate.
pub fn server() -> ConfigBuilder<ServerConfig, WantsServerCert> {
    ServerConfig::builder_with_provider(Arc::new(provider()))
        .with_safe_default_protocol_versions()
        .expect("ring supports them")
        .with_no_client_auth()
}
