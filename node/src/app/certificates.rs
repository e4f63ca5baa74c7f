//! Loads the certificates for HTTPS, the Redis port and the cluster again when their files change.
//!
//! **Invariant: a certificate in use is replaced only by one that is complete, fits its key, is valid now, and doesn't
//! cut off all clients.** At the start, there is no other, so an expired one is used and reported.

mod files;

use std::collections::BTreeSet;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use anyhow::{Context as _, ensure};
use stint_allocator::transport::{Certificate, CertificateSlot, Tls};
use stint_config::{PortConfig, TlsConfig};
use stint_model::health::certificate::{AuthoritiesChange, ServedCertificate, TlsPort};
use stint_model::ports::clock::Clock;
use stint_model::values::timestamp::UnixMs;
use stint_tasks::lifecycle::Tasks;
use stint_tasks::watched_files::WatchedFiles;
use stint_telemetry::metrics::Registry;
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::rustls::pki_types::CertificateDer;

pub(super) use self::files::explain;
use self::files::{MAX_FILE_BYTES, certificates_in, parse, read};

/// How many names of a certificate an error lists.
const LISTED_NAMES: usize = 5;
const NOT_FOR_SERVERS: &str = "the certificate's extended key usage lacks serverAuth";

/// A certificate in use, and its files.
pub(super) struct WatchedCertificate {
    port: TlsPort,
    /// The chain, the key, and for the cluster the authorities.
    paths: Vec<PathBuf>,
    presenter: Presenter,
    refusal: Option<String>,
    authorities: Option<AuthoritiesChange>,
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
        Self { port, paths, presenter, refusal: None, authorities: None }
    }

    pub(super) fn status(&self, clock: &dyn Clock) -> ServedCertificate {
        let current = self.current();
        ServedCertificate {
            port: self.port,
            valid_from: moment(current.validity().start),
            valid_until: moment(current.validity().end),
            issuer_ends_first: current.issuer_ends_first(),
            excludes_servers: self.port != TlsPort::Cluster && !current.is_for_servers(),
            expires_at: moment(current.expires_at()),
            lifetime: current.lifetime(),
            checked_at: UnixMs::from_clock(clock.unix_ms()),
            refusal: self.refusal.clone(),
            authorities: self.authorities,
        }
    }

    /// What is wrong with the certificate in use, although a process starts with it.
    pub(super) fn warnings(&self, clock: &dyn Clock) -> Vec<String> {
        let current = self.current();
        let failure = match (check_dates(&current, clock), &self.presenter) {
            (Err(error), _) => Some(format!("{error}, so new connections fail")),
            (Ok(()), Presenter::Port(_)) => {
                (!current.is_for_servers()).then(|| format!("{NOT_FOR_SERVERS}, so clients refuse it"))
            }
            (Ok(()), Presenter::Cluster { tls, own_address }) => {
                let refusal = tls.check(&current, own_address().as_deref()).err();
                refusal.map(|error| {
                    format!("peers with the authorities in cluster.tls.ca refuse the certificate: {error}")
                })
            }
        };
        let all = failure.into_iter().chain(expired_spare(&current));
        all.map(|warning| format!("{}.cert: {warning}", self.port.section())).collect()
    }

    /// Publishes the certificate's state, and follows its files until `tasks` stop.
    pub(super) fn watch(mut self, tasks: &Tasks, registry: &Registry, clock: Arc<dyn Clock>) {
        for warning in self.warnings(&*clock) {
            tracing::warn!("{warning}");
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
            let change = authorities_change(tls, &contents[2]);
            match change.filter(|_| change != self.authorities) {
                Some(AuthoritiesChange::Harmless) => {
                    tracing::warn!("the file in cluster.tls.ca has changed; it takes effect at the next start");
                }
                Some(AuthoritiesChange::LocksOut) => tracing::warn!(
                    "the file in cluster.tls.ca has changed, and lacks the authority in use; add that before the next start"
                ),
                None => {}
            }
            self.authorities = change;
        }
    }

    fn renew(&self, contents: &[io::Result<Vec<u8>>], clock: &dyn Clock) -> anyhow::Result<()> {
        let new = parse(self.port, &self.paths, contents)?;
        if new.chain() == self.current().chain() {
            return Ok(());
        }
        check_dates(&new, clock)?;
        ensure!(!new.lacks_intermediate_of(&self.current()), "the file lacks the intermediate certificate");
        let (expires, spare) = (moment(new.expires_at()), expired_spare(&new));
        match &self.presenter {
            Presenter::Port(slot) => {
                check_clients_stay(&slot.get(), &new, clock)?;
                slot.set(new);
            }
            Presenter::Cluster { tls, own_address } => tls
                .replace(new, own_address().as_deref())
                .context("peers with the authorities in use would refuse the certificate")?,
        }
        tracing::info!(port = self.port.label(), %expires, "loaded a new certificate");
        if let Some(warning) = spare {
            tracing::warn!("{}.cert: {warning}", self.port.section());
        }
        Ok(())
    }
}

/// Refuses a certificate that none of the clients of the `served` one would accept.
fn check_clients_stay(served: &Certificate, new: &Certificate, clock: &dyn Clock) -> anyhow::Result<()> {
    const AT_A_RESTART: &str = "a restart would take this file, and cut off the present clients";
    ensure!(new.is_for_servers() || !served.is_for_servers(), "{NOT_FOR_SERVERS}; {AT_A_RESTART}");
    // A certificate that has expired has no clients left to lose.
    ensure!(
        new.keeps_a_name_of(served) || check_dates(served, clock).is_err(),
        "the certificate is for {}, but the one in use is for {}; {AT_A_RESTART}",
        names(new),
        names(served)
    );
    Ok(())
}

fn names(certificate: &Certificate) -> String {
    match certificate.names() {
        [] => "no name (it lacks a subjectAltName)".to_owned(),
        all if all.len() > LISTED_NAMES => {
            format!("{} and {} more", all[..LISTED_NAMES].join(", "), all.len() - LISTED_NAMES)
        }
        all => all.join(", "),
    }
}

fn expired_spare(certificate: &Certificate) -> Option<String> {
    let end = moment(certificate.expired_spare()?);
    Some(format!(
        "a signer at the end of the chain expired at {end}; clients that trust an earlier signer don't need it"
    ))
}

/// How the content of the file in `cluster.tls.ca` differs from the authorities in use, if it does.
fn authorities_change(tls: &Tls, content: &io::Result<Vec<u8>>) -> Option<AuthoritiesChange> {
    let Ok(found) = certificates_in(content) else { return Some(AuthoritiesChange::LocksOut) };
    if as_set(&found) == as_set(tls.authorities()) {
        return None;
    }
    // The peers' certificates are unknown, but usually have the same authority as this one.
    let loses_trust = tls.check(&tls.certificate(), None).is_ok() && !tls.would_trust(found);
    Some(if loses_trust { AuthoritiesChange::LocksOut } else { AuthoritiesChange::Harmless })
}

fn as_set<'a>(certificates: &'a [CertificateDer<'static>]) -> BTreeSet<&'a [u8]> {
    certificates.iter().map(AsRef::as_ref).collect()
}

fn check_dates(certificate: &Certificate, clock: &dyn Clock) -> anyhow::Result<()> {
    let now = UnixMs::from_clock(clock.unix_ms());
    let start = moment(certificate.validity().start);
    let end = moment(certificate.validity().end);
    let what =
        if certificate.issuer_ends_first() { "the issuer's certificate in this file" } else { "the certificate" };
    ensure!(now < end, "{what} expired at {end}");
    ensure!(now >= start, "the certificate isn't valid until {start}");
    Ok(())
}

fn moment(unix_seconds: i64) -> UnixMs {
    UnixMs::from_clock(unix_seconds.unsigned_abs() * 1000)
}
