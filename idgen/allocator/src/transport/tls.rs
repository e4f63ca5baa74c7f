//! Mutual TLS: both sides must show a certificate that one of the configured authorities has signed.

use std::fmt;
use std::io::{self, BufReader};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use async_trait::async_trait;
use tokio_rustls::rustls::client::WebPkiServerVerifier;
use tokio_rustls::rustls::client::danger::ServerCertVerifier as _;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use tokio_rustls::rustls::server::WebPkiClientVerifier;
use tokio_rustls::rustls::server::danger::ClientCertVerifier;
use tokio_rustls::rustls::{ClientConfig, RootCertStore, ServerConfig, version};
use tokio_rustls::{TlsAcceptor, TlsConnector};

use super::certificate::{Certificate, CertificateSlot, provider, tidy_pem};
use super::{Connection, Dial};

/// HTTP/2, as negotiated in the TLS handshake.
const ALPN: &[u8] = b"h2";

/// The PEM files of a node.
#[derive(Clone, Debug)]
pub struct TlsFiles {
    /// The node's certificate, followed by the intermediate certificates.
    pub certificate: PathBuf,
    /// The node's private key.
    pub key: PathBuf,
    /// The certificates of the authorities that sign the other nodes' certificates.
    pub authorities: PathBuf,
}

/// Why the certificates can't be used.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// A file can't be read, or doesn't contain what it should.
    #[error("can't read {what} from {}", path.display())]
    File {
        /// What the file should contain.
        what: &'static str,
        /// The file.
        path: PathBuf,
        /// The error.
        #[source]
        source: io::Error,
    },
    /// The certificate and the key don't match, or the authorities can't be used.
    #[error("the certificate {}, its key and its authorities can't be used together", path.display())]
    Unusable {
        /// The certificate's file.
        path: PathBuf,
        /// The error.
        #[source]
        source: Box<dyn std::error::Error + Send + Sync>,
    },
}

/// The client and server sides of mutual TLS. Clones share the certificate.
#[derive(Clone)]
pub struct Tls {
    acceptor: TlsAcceptor,
    connector: TlsConnector,
    expires_at: i64,
    slot: Arc<CertificateSlot>,
    authorities: Arc<[CertificateDer<'static>]>,
    client_verifier: Arc<dyn ClientCertVerifier>,
    server_verifier: Arc<WebPkiServerVerifier>,
}

/// Opens a connection with another dialer, then does the TLS handshake.
#[derive(Debug)]
struct TlsDialer {
    tls: Tls,
    inner: Arc<dyn Dial>,
}

impl fmt::Debug for Tls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Tls")
    }
}

impl Tls {
    /// Reads the files.
    ///
    /// # Errors
    /// [`TlsError`], which names the file.
    pub fn load(files: &TlsFiles) -> Result<Self, TlsError> {
        let chain = certificates("a certificate", &files.certificate)?;
        let key = read("a private key", &files.key, |bytes| PrivateKeyDer::from_pem_reader(BufReader::new(bytes)))?;
        let authorities = certificates("an authority's certificate", &files.authorities)?;
        Certificate::new(chain, key)
            .and_then(|certificate| Self::new(certificate, authorities))
            .map_err(|source| TlsError::Unusable { path: files.certificate.clone(), source })
    }

    fn new(
        certificate: Certificate,
        authorities: Vec<CertificateDer<'static>>,
    ) -> Result<Self, Box<dyn std::error::Error + Send + Sync>> {
        let mut roots = RootCertStore::empty();
        for authority in &authorities {
            roots.add(authority.clone())?;
        }
        let roots = Arc::new(roots);
        let provider = Arc::new(provider());
        let client_verifier = WebPkiClientVerifier::builder_with_provider(roots.clone(), provider.clone()).build()?;
        let server_verifier = WebPkiServerVerifier::builder_with_provider(roots, provider.clone()).build()?;
        let expires_at = certificate.expires_at();
        let slot = Arc::new(CertificateSlot::new(certificate));
        let mut server = ServerConfig::builder_with_provider(provider.clone())
            .with_protocol_versions(&[&version::TLS13])?
            .with_client_cert_verifier(client_verifier.clone())
            .with_cert_resolver(slot.clone());
        server.alpn_protocols = vec![ALPN.to_vec()];
        let mut client = ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&version::TLS13])?
            .with_webpki_verifier(server_verifier.clone())
            .with_client_cert_resolver(slot.clone());
        client.alpn_protocols = vec![ALPN.to_vec()];
        Ok(Self {
            acceptor: Arc::new(server).into(),
            connector: Arc::new(client).into(),
            expires_at,
            slot,
            authorities: authorities.into(),
            client_verifier,
            server_verifier,
        })
    }

    /// The earliest expiry time in the chain that [`Self::load`] has read, as a Unix timestamp. After
    /// [`Self::replace`], ask [`Self::certificate`] instead.
    pub const fn expires_at(&self) -> i64 {
        self.expires_at
    }

    /// The certificate that new connections present.
    pub fn certificate(&self) -> Certificate {
        self.slot.get()
    }

    /// The trusted authorities. They never change.
    pub fn authorities(&self) -> &[CertificateDer<'static>] {
        &self.authorities
    }

    /// Presents another certificate on new connections. A member passes the address at which the others call it.
    ///
    /// # Errors
    /// If peers with the same authorities would refuse the certificate. Connections live long, so without this check,
    /// a wrong one would only show at the next failover.
    pub fn replace(&self, certificate: Certificate, own_address: Option<&str>) -> io::Result<()> {
        self.check(&certificate, own_address)?;
        self.slot.set(certificate);
        Ok(())
    }

    /// Whether the certificate in use verifies against these other authorities.
    pub fn would_trust(&self, authorities: Vec<CertificateDer<'static>>) -> bool {
        let certificate = self.certificate();
        Self::new(certificate.clone(), authorities).is_ok_and(|other| other.check(&certificate, None).is_ok())
    }

    /// Checks a certificate as peers with the same authorities do. A member passes the address at which they call it.
    ///
    /// # Errors
    /// Why they would refuse the certificate.
    pub fn check(&self, certificate: &Certificate, own_address: Option<&str>) -> io::Result<()> {
        let (own, intermediates) = certificate.chain().split_first().expect("a chain is never empty");
        let now = UnixTime::now();
        self.client_verifier.verify_client_cert(own, intermediates, now).map_err(io::Error::other)?;
        if let Some(address) = own_address {
            let name = server_name(address)?;
            self.server_verifier.verify_server_cert(own, intermediates, &name, &[], now).map_err(io::Error::other)?;
        }
        Ok(())
    }

    /// Does the TLS handshake on an accepted connection.
    pub(in super::super) async fn accept(&self, connection: Connection) -> io::Result<Connection> {
        Ok(Box::new(self.acceptor.accept(connection).await?))
    }

    /// A dialer that does a TLS handshake on the connections of `inner`.
    pub fn dialer(self, inner: Arc<dyn Dial>) -> Arc<dyn Dial> {
        Arc::new(TlsDialer { tls: self, inner })
    }
}

#[async_trait]
impl Dial for TlsDialer {
    async fn dial(&self, address: &str) -> io::Result<Connection> {
        let name = server_name(address)?;
        let connection = self.inner.dial(address).await?;
        Ok(Box::new(self.tls.connector.connect(name, connection).await?))
    }

    async fn prepare(&self, address: &str) {
        self.inner.prepare(address).await;
    }
}

fn server_name(address: &str) -> io::Result<ServerName<'static>> {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    let host = host.trim_start_matches('[').trim_end_matches(']');
    ServerName::try_from(host.to_owned()).map_err(|error| io::Error::new(io::ErrorKind::InvalidInput, error))
}

fn certificates(what: &'static str, path: &Path) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let found = read(what, path, |bytes| CertificateDer::pem_slice_iter(bytes).collect::<Result<Vec<_>, _>>())?;
    if found.is_empty() {
        let source = io::Error::new(io::ErrorKind::InvalidData, "the file contains none");
        return Err(TlsError::File { what, path: path.to_owned(), source });
    }
    Ok(found)
}

fn read<T, E>(what: &'static str, path: &Path, parse: impl FnOnce(&[u8]) -> Result<T, E>) -> Result<T, TlsError>
where
    E: Into<Box<dyn std::error::Error + Send + Sync>>,
{
    let failed = |source| TlsError::File { what, path: path.to_owned(), source };
    let bytes = std::fs::read(path).map_err(failed)?;
    parse(tidy_pem(&bytes).as_bytes()).map_err(|error| failed(io::Error::new(io::ErrorKind::InvalidData, error)))
}
