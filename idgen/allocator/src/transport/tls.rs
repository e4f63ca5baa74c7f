//! Mutual TLS: both sides must show a certificate that one of the configured authorities has signed.

use std::fmt;
use std::io::{self, BufReader};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use async_trait::async_trait;
use der::asn1::{AnyRef, GeneralizedTime, UtcTime};
use der::{Decode as _, Tag, Tagged as _};
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use tokio_rustls::rustls::server::WebPkiClientVerifier;
use tokio_rustls::rustls::{ClientConfig, RootCertStore, ServerConfig, version};
use tokio_rustls::{TlsAcceptor, TlsConnector};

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

/// The client and server sides of mutual TLS.
#[derive(Clone)]
pub struct Tls {
    acceptor: TlsAcceptor,
    connector: TlsConnector,
    expires_at: i64,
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
        let mut roots = RootCertStore::empty();
        let unusable = |source| TlsError::Unusable { path: files.certificate.clone(), source };
        let expires_at = earliest_expiry(&chain).map_err(|error| unusable(error.into()))?;
        for authority in certificates("an authority's certificate", &files.authorities)? {
            roots.add(authority).map_err(|error| unusable(error.into()))?;
        }
        let roots = Arc::new(roots);
        #[expect(deprecated, reason = "rustls prefers aws-lc for post-quantum algorithms, but it's slow to compile")]
        let provider = Arc::new(ring::default_provider());
        let verifier = WebPkiClientVerifier::builder_with_provider(Arc::clone(&roots), Arc::clone(&provider))
            .build()
            .map_err(|error| unusable(error.into()))?;
        let mut server = ServerConfig::builder_with_provider(Arc::clone(&provider))
            .with_protocol_versions(&[&version::TLS13])
            .map_err(|error| unusable(error.into()))?
            .with_client_cert_verifier(verifier)
            .with_single_cert(chain.clone(), key.clone_key())
            .map_err(|error| unusable(error.into()))?;
        server.alpn_protocols = vec![ALPN.to_vec()];
        let mut client = ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&version::TLS13])
            .map_err(|error| unusable(error.into()))?
            .with_root_certificates(roots)
            .with_client_auth_cert(chain, key)
            .map_err(|error| unusable(error.into()))?;
        client.alpn_protocols = vec![ALPN.to_vec()];
        Ok(Self { expires_at, acceptor: Arc::new(server).into(), connector: Arc::new(client).into() })
    }

    /// The earliest expiry time in this node's certificate chain, as a Unix timestamp. After it, peers refuse the
    /// certificate.
    pub const fn expires_at(&self) -> i64 {
        self.expires_at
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
        let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
        let host = host.trim_start_matches('[').trim_end_matches(']');
        let name = ServerName::try_from(host.to_owned())
            .map_err(|error| io::Error::new(io::ErrorKind::InvalidInput, error))?;
        let connection = self.inner.dial(address).await?;
        Ok(Box::new(self.tls.connector.connect(name, connection).await?))
    }

    async fn prepare(&self, address: &str) {
        self.inner.prepare(address).await;
    }
}

fn earliest_expiry(chain: &[CertificateDer<'_>]) -> Result<i64, der::Error> {
    chain.iter().try_fold(i64::MAX, |first, certificate| Ok(first.min(expiry(certificate)?)))
}

/// Reads `tbsCertificate.validity.notAfter` (RFC 5280). A parser for the other fields would refuse some certificates
/// that rustls accepts.
fn expiry(certificate: &[u8]) -> Result<i64, der::Error> {
    let missing = || der::Error::from(der::ErrorKind::DateTime);
    let fields: Vec<AnyRef<'_>> = Vec::<AnyRef<'_>>::from_der(certificate)?.first().ok_or_else(missing)?.decode_as()?;
    // `validity` is the third sequence, after the signature's algorithm and the issuer.
    let validity = fields.into_iter().filter(|field| field.tag() == Tag::Sequence).nth(2).ok_or_else(missing)?;
    let end = validity.decode_as::<Vec<AnyRef<'_>>>()?.pop().ok_or_else(missing)?;
    let end = match end.tag() {
        Tag::UtcTime => end.decode_as::<UtcTime>()?.to_unix_duration(),
        _ => end.decode_as::<GeneralizedTime>()?.to_unix_duration(),
    };
    Ok(end.as_secs().cast_signed())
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
    parse(&bytes).map_err(|error| failed(io::Error::new(io::ErrorKind::InvalidData, error)))
}
