//! Loads the certificates for HTTPS, the Redis port and the cluster again when their files change.
//!
//! **Invariant: a certificate in use is replaced only by one that is complete, fits its key and is valid now.** At the
//! start, there is no other, so an expired one is used and reported.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Read as _};
use std::path::PathBuf;
use std::sync::Arc;

use anyhow::{Context as _, anyhow, ensure};
use stint_allocator::transport::{Certificate, CertificateSlot, Tls, tidy_pem};
use stint_config::{PortConfig, TlsConfig};
use stint_model::domain::certificate::{ServedCertificate, TlsPort};
use stint_model::domain::timestamp::UnixMs;
use stint_model::ports::clock::Clock;
use stint_tasks::lifecycle::Tasks;
use stint_tasks::watched_files::WatchedFiles;
use stint_telemetry::metrics::Registry;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::{self, ServerConfig};

/// A chain has a few kilobytes, and a bundle of all public authorities about 220.
const MAX_FILE_BYTES: u64 = 1 << 20;
/// Clients refuse a larger handshake.
const MAX_CHAIN_BYTES: usize = 64 << 10;

/// A certificate in use, and its files.
pub(super) struct WatchedCertificate {
    port: TlsPort,
    /// The chain, the key, and for the cluster the authorities.
    paths: Vec<PathBuf>,
    presenter: Presenter,
    refusal: Option<String>,
    authorities_differ: bool,
}

enum Presenter {
    Port(Arc<CertificateSlot>),
    Cluster { tls: Tls, own_address: Box<dyn Fn() -> Option<String> + Send + Sync> },
}

impl WatchedCertificate {
    /// Reads the certificate of a port for clients, if it has one. Also returns a server that presents it.
    pub(super) fn of_port(port: TlsPort, config: &PortConfig) -> anyhow::Result<Option<(Self, ServerConfig)>> {
        let (Some(_), Some(cert), Some(key)) = (config.listen, &config.cert, &config.key) else { return Ok(None) };
        let paths = vec![PathBuf::from(cert), PathBuf::from(key)];
        let slot = Arc::new(CertificateSlot::new(parse(port, &paths, &[read(cert), read(key)])?));
        let mut server = stint_config::tls::server().with_cert_resolver(slot.clone());
        if port == TlsPort::Https {
            server.alpn_protocols = vec![b"http/1.1".to_vec(), b"http/1.0".to_vec()];
        }
        Ok(Some((Self::new(port, paths, Presenter::Port(slot)), server)))
    }

    /// The certificate of `tls`. On a member, `own_address` returns the address at which the others call it.
    pub(super) fn of_cluster(
        config: &TlsConfig,
        tls: Tls,
        own_address: impl Fn() -> Option<String> + Send + Sync + 'static,
    ) -> Self {
        let paths = [&config.cert, &config.key, &config.ca].into_iter().flatten().map(PathBuf::from).collect();
        Self::new(TlsPort::Cluster, paths, Presenter::Cluster { tls, own_address: Box::new(own_address) })
    }

    const fn new(port: TlsPort, paths: Vec<PathBuf>, presenter: Presenter) -> Self {
        Self { port, paths, presenter, refusal: None, authorities_differ: false }
    }

    pub(super) fn status(&self, clock: &dyn Clock) -> ServedCertificate {
        let current = self.current();
        ServedCertificate {
            port: self.port,
            valid_from: moment(current.validity().start),
            expires_at: moment(current.validity().end),
            lifetime: current.lifetime(),
            checked_at: UnixMs::from_clock(clock.unix_ms()),
            refusal: self.refusal.clone(),
            authorities_differ: self.authorities_differ,
        }
    }

    /// Publishes the certificate's state, and follows its files until `tasks` stop.
    pub(super) fn watch(mut self, tasks: &Tasks, registry: &Registry, clock: Arc<dyn Clock>) {
        if let Err(error) = check_dates(&self.current(), &*clock) {
            tracing::warn!("{}.cert: {error}, so new connections fail", self.port.section());
        }
        registry.set_certificate(self.status(&*clock));
        let registry = registry.clone();
        let mut files = WatchedFiles::new(self.paths.clone(), MAX_FILE_BYTES + 1);
        tasks.start_endless("certificate", async move {
            loop {
                // Refused files are tried again, because they may have become valid.
                if let Some(settled) = files.read().await
                    && (settled.is_new || self.refusal.is_some())
                {
                    self.apply(&settled.contents, &*clock);
                }
                registry.set_certificate(self.status(&*clock));
            }
        });
    }

    fn current(&self) -> Certificate {
        match &self.presenter {
            Presenter::Port(slot) => slot.get(),
            Presenter::Cluster { tls, .. } => tls.certificate(),
        }
    }

    /// Loads the files if they are good, and logs each new problem once.
    fn apply(&mut self, contents: &[io::Result<Vec<u8>>], clock: &dyn Clock) {
        let refusal = self.renew(contents, clock).err().map(|error| format!("{error:#}"));
        if let Some(error) = &refusal
            && refusal != self.refusal
        {
            tracing::error!(port = self.port.label(), %error, "the new certificate is refused; the previous one stays");
        }
        self.refusal = refusal;
        if let Presenter::Cluster { tls, .. } = &self.presenter {
            let differ = !certificates_in(&contents[2]).is_ok_and(|found| as_set(&found) == as_set(tls.authorities()));
            if differ && !self.authorities_differ {
                tracing::warn!("the file in cluster.tls.ca has changed; it takes effect at the next start");
            }
            self.authorities_differ = differ;
        }
    }

    fn renew(&self, contents: &[io::Result<Vec<u8>>], clock: &dyn Clock) -> anyhow::Result<()> {
        let new = parse(self.port, &self.paths, contents)?;
        if new.chain() == self.current().chain() {
            return Ok(());
        }
        check_dates(&new, clock)?;
        ensure!(!new.lacks_intermediate_of(&self.current()), "the file lacks the intermediate certificate");
        let expires = moment(new.validity().end);
        match &self.presenter {
            Presenter::Port(slot) => slot.set(new),
            Presenter::Cluster { tls, own_address } => tls
                .replace(new, own_address().as_deref())
                .context("peers with the authorities in use would refuse the certificate")?,
        }
        tracing::info!(port = self.port.label(), %expires, "loaded a new certificate");
        Ok(())
    }
}

/// Parses the contents of the chain's file and of the key's.
fn parse(port: TlsPort, paths: &[PathBuf], contents: &[io::Result<Vec<u8>>]) -> anyhow::Result<Certificate> {
    let section = port.section();
    let cert = paths[0].display();
    let chain = certificates_in(&contents[0])
        .with_context(|| format!("can't read a certificate from {cert} ({section}.cert)"))?;
    // The error omits the path, because somebody may have put the private key itself into the setting.
    let key = key_in(&contents[1]).with_context(|| format!("can't read a private key from the file {section}.key"))?;
    ensure!(
        chain.iter().map(|it| it.len()).sum::<usize>() <= MAX_CHAIN_BYTES,
        "the chain in {cert} is larger than 64 KiB"
    );
    Certificate::new(chain, key).map_err(|error| match error.downcast_ref() {
        Some(rustls::Error::InconsistentKeys(_)) => {
            anyhow!("{cert} ({section}.cert) has no certificate for the key in {section}.key; it must come first")
        }
        _ => anyhow!(
            "{cert} ({section}.cert) and {section}.key can't be used ({error}); the key must be RSA with 2,048 to 4,096 \
             bits, P-256, P-384 or Ed25519"
        ),
    })
}

fn certificates_in(content: &io::Result<Vec<u8>>) -> anyhow::Result<Vec<CertificateDer<'static>>> {
    const DAMAGED: &str = "the file is cut off or damaged";
    let text = pem(content)?;
    let last_line = text.trim_end().lines().next_back().unwrap_or_default();
    ensure!(last_line.is_empty() || !"-----BEGIN ".starts_with(last_line), DAMAGED);
    let found = CertificateDer::pem_slice_iter(text.as_bytes()).collect::<Result<Vec<_>, _>>().ok().context(DAMAGED)?;
    ensure!(!found.is_empty(), "the file has none in the PEM format");
    Ok(found)
}

fn key_in(content: &io::Result<Vec<u8>>) -> anyhow::Result<PrivateKeyDer<'static>> {
    PrivateKeyDer::from_pem_slice(pem(content)?.as_bytes())
        .ok()
        .context("it must be complete, in the PEM format, and without a passphrase")
}

fn pem(content: &io::Result<Vec<u8>>) -> anyhow::Result<String> {
    let bytes = content.as_ref().map_err(|error| anyhow!("{error}"))?;
    ensure!(bytes.len() as u64 <= MAX_FILE_BYTES, "the file is larger than 1 MiB");
    Ok(tidy_pem(bytes))
}

fn read(path: &str) -> io::Result<Vec<u8>> {
    let mut content = Vec::new();
    File::open(path)?.take(MAX_FILE_BYTES + 1).read_to_end(&mut content)?;
    Ok(content)
}

fn as_set<'a>(certificates: &'a [CertificateDer<'static>]) -> BTreeSet<&'a [u8]> {
    certificates.iter().map(AsRef::as_ref).collect()
}

fn check_dates(certificate: &Certificate, clock: &dyn Clock) -> anyhow::Result<()> {
    let now = UnixMs::from_clock(clock.unix_ms());
    let start = moment(certificate.validity().start);
    let end = moment(certificate.validity().end);
    ensure!(now < end, "the certificate expired at {end}");
    ensure!(now >= start, "the certificate isn't valid until {start}");
    Ok(())
}

fn moment(unix_seconds: i64) -> UnixMs {
    UnixMs::from_clock(unix_seconds.unsigned_abs() * 1000)
}
