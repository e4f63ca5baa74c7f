//! The TLS certificates that a process presents, and its failed handshakes.

use std::collections::BTreeMap;
use std::sync::Arc;

use metrics::Counter;
use parking_lot::Mutex;
use stint_model::health::certificate::{ServedCertificate, TlsPort};
use stint_model::values::timestamp::UnixMs;

use super::Registry;

pub(super) type Certificates = Arc<Mutex<BTreeMap<TlsPort, ServedCertificate>>>;

impl Registry {
    /// Publishes the state of a port's certificate, as metrics and for the diagnosis.
    pub fn set_certificate(&self, certificate: ServedCertificate) {
        let set = |name, help, value: f64| {
            self.describe_gauge(name, help);
            self.gauge(name, &[("port", certificate.port.label())]).set(value);
        };
        let expiry = certificate.expires_at.since(UnixMs::from_clock(0)).as_secs_f64();
        set(
            "stint_tls_certificate_expiry_timestamp_seconds",
            "When the certificate in use expires, in Unix seconds. The port is `https`, `resp` or `cluster`.",
            expiry,
        );
        set(
            "stint_tls_certificate_lifetime_seconds",
            "The time from the beginning to the end of the certificate in use.",
            certificate.lifetime.as_secs_f64(),
        );
        set(
            "stint_tls_certificate_refused",
            "1 while the certificate's files can't be loaded, so that the previous certificate stays in use.",
            certificate.refusal.is_some().into(),
        );
        if certificate.port == TlsPort::Cluster {
            let help = "When this node's certificate for connections to allocators and nodes expires, in Unix seconds. \
                        Only with `cluster.tls`.";
            self.plain_gauge("stint_cluster_certificate_expiry_timestamp_seconds", help).set(expiry);
        }
        self.certificates.lock().insert(certificate.port, certificate);
    }

    /// The last published state of each port's certificate.
    pub fn certificates(&self) -> Vec<ServedCertificate> {
        self.certificates.lock().values().cloned().collect()
    }

    /// `stint_tls_handshake_failures_total{port}`.
    pub fn failed_handshakes(&self, port: TlsPort) -> Counter {
        self.describe_counter(
            "stint_tls_handshake_failures_total",
            "Connections to the port `https` or `resp` that ended without a TLS handshake. Scanners and TCP health \
             checks cause them too, so they raise no alert.",
        );
        self.counter("stint_tls_handshake_failures_total", &[("port", port.label())])
    }
}
