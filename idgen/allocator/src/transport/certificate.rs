//! A certificate with its key, and a slot in which it can be renewed while connections are being made.

mod purpose;

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use der::asn1::{AnyRef, GeneralizedTime, UtcTime};
use der::{Decode as _, Tag, Tagged as _};
use parking_lot::RwLock;
use tokio_rustls::rustls::SignatureScheme;
use tokio_rustls::rustls::client::ResolvesClientCert;
use tokio_rustls::rustls::crypto::{CryptoProvider, ring};
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, UnixTime};
use tokio_rustls::rustls::server::{ClientHello, ResolvesServerCert};
use tokio_rustls::rustls::sign::CertifiedKey;

use self::purpose::Purpose;

/// A certificate chain, and the private key that fits it.
#[derive(Clone, Debug)]
pub struct Certificate {
    certified: Arc<CertifiedKey>,
    validity: Range<i64>,
    issuer_ends_first: bool,
    expires_at: i64,
    lifetime: Duration,
    expired_spare: Option<i64>,
    issuer: Vec<u8>,
    has_intermediate: bool,
    purpose: Arc<Purpose>,
}

/// The fields of one certificate that say where it stands in a chain, and when it is valid.
struct Fields<'a> {
    issuer: &'a [u8],
    validity: Range<i64>,
    subject: &'a [u8],
    extensions: Option<AnyRef<'a>>,
}

/// The certificate that new handshakes present.
#[derive(Debug)]
pub struct CertificateSlot(RwLock<Certificate>);

impl Certificate {
    /// Pairs a chain, which begins with the node's own certificate, with its key. An expired chain is accepted.
    ///
    /// # Errors
    /// If the chain is empty or malformed, or the key belongs to another certificate.
    pub fn new(
        chain: Vec<CertificateDer<'static>>,
        key: PrivateKeyDer<'static>,
    ) -> Result<Self, Box<dyn std::error::Error + Send + Sync>> {
        let path = path_of(chain.iter().map(|certificate| Fields::read(certificate)).collect::<Result<_, _>>()?);
        let own = path.first().ok_or("the chain is empty")?;
        let has_intermediate = path.get(1).is_some_and(|signer| signer.issuer != signer.subject);
        let (needed, spares) = path.split_at(1 + usize::from(has_intermediate));
        let now = UnixTime::now().as_secs().cast_signed();
        let (expired, running): (Vec<_>, Vec<_>) = spares.iter().partition(|spare| spare.validity.end <= now);
        let first_to_end = &needed.iter().chain(running).min_by_key(|it| it.validity.end).unwrap_or(own).validity;
        let both =
            |all: Range<i64>, next: &Fields<'_>| all.start.max(next.validity.start)..all.end.min(next.validity.end);
        Ok(Self {
            validity: needed.iter().fold(own.validity.clone(), both),
            issuer_ends_first: needed.iter().any(|it| it.validity.end < own.validity.end),
            expires_at: first_to_end.end,
            lifetime: Duration::from_secs(first_to_end.end.abs_diff(first_to_end.start)),
            expired_spare: expired.iter().map(|spare| spare.validity.end).max(),
            issuer: own.issuer.to_vec(),
            has_intermediate,
            purpose: Arc::new(own.extensions.and_then(Purpose::read).unwrap_or_default()),
            certified: Arc::new(CertifiedKey::from_der(chain, key, &provider())?),
        })
    }

    /// The node's own certificate, followed by the intermediate ones.
    pub fn chain(&self) -> &[CertificateDer<'static>] {
        &self.certified.cert
    }

    /// Whether the chain lacks the intermediate authority that `previous` had, although that has signed both.
    pub fn lacks_intermediate_of(&self, previous: &Self) -> bool {
        self.issuer == previous.issuer && previous.has_intermediate && self.chain().len() == 1
    }

    /// When clients accept the chain's dates, in Unix seconds. That depends on the node's certificate, and on its issuer
    /// unless that is a root. The further signers are *spares*: a client stops at the first root that it trusts.
    pub fn validity(&self) -> Range<i64> {
        self.validity.clone()
    }

    /// Whether [`Self::validity`] ends with the issuer, so that renewing the node's certificate alone doesn't help.
    pub const fn issuer_ends_first(&self) -> bool {
        self.issuer_ends_first
    }

    /// When the first certificate expires, in Unix seconds. That includes spares, unless they had expired already when
    /// the chain was read.
    pub const fn expires_at(&self) -> i64 {
        self.expires_at
    }

    /// When a spare expired, if that was before the chain was read.
    pub const fn expired_spare(&self) -> Option<i64> {
        self.expired_spare
    }

    /// Whether the extended key usage allows servers, or is absent.
    pub fn is_for_servers(&self) -> bool {
        !self.purpose.excludes_servers
    }

    /// The host names and IP addresses for which the certificate is valid.
    pub fn names(&self) -> &[String] {
        &self.purpose.names
    }

    /// Whether clients on other machines that accept the names of `previous` can accept this certificate too. One name
    /// in common is enough.
    pub fn keeps_a_name_of(&self, previous: &Self) -> bool {
        self.purpose.keeps_a_name_of(&previous.purpose)
    }

    /// The whole lifetime of the certificate that expires at [`Self::expires_at`].
    pub const fn lifetime(&self) -> Duration {
        self.lifetime
    }
}

impl CertificateSlot {
    /// A slot that holds this certificate.
    pub const fn new(certificate: Certificate) -> Self {
        Self(RwLock::new(certificate))
    }

    /// The current certificate.
    pub fn get(&self) -> Certificate {
        self.0.read().clone()
    }

    /// Replaces the certificate. Open connections aren't affected.
    pub fn set(&self, certificate: Certificate) {
        *self.0.write() = certificate;
    }
}

impl ResolvesServerCert for CertificateSlot {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(self.get().certified)
    }
}

impl ResolvesClientCert for CertificateSlot {
    fn resolve(&self, _: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        Some(self.get().certified)
    }

    fn has_certs(&self) -> bool {
        true
    }
}

#[expect(deprecated, reason = "rustls prefers aws-lc for post-quantum algorithms, but it's slow to compile")]
pub(super) fn provider() -> CryptoProvider {
    ring::default_provider()
}

/// Repairs what editors and `cat` do to PEM files: byte order marks, and a missing line break between two sections. A
/// parser would silently skip the section after either.
pub fn tidy_pem(file: &[u8]) -> String {
    String::from_utf8_lossy(file).replace('\u{feff}', "").replace("----------BEGIN", "-----\n-----BEGIN")
}

/// The first certificate and its signers. Clients ignore the others, such as an expired root that was left in the file.
fn path_of(mut others: Vec<Fields<'_>>) -> Vec<Fields<'_>> {
    let mut path: Vec<_> = others.drain(..others.len().min(1)).collect();
    others.sort_by_key(|other| other.validity.end);
    while let Some(last) = path.last().filter(|last| last.issuer != last.subject)
        && let Some(signer) = others.iter().rposition(|other| other.subject == last.issuer)
    {
        path.push(others.remove(signer));
    }
    path
}

impl<'a> Fields<'a> {
    /// Reads a part of `tbsCertificate` (RFC 5280). A full parser would refuse some certificates that rustls accepts.
    fn read(certificate: &'a [u8]) -> Result<Self, der::Error> {
        let missing = || der::Error::from(der::ErrorKind::DateTime);
        let mut fields: Vec<AnyRef<'a>> =
            Vec::<AnyRef<'a>>::from_der(certificate)?.first().ok_or_else(missing)?.decode_as()?;
        // The extensions are the last field, and the only one that wraps a sequence in a tag of its own.
        let extensions = fields.last().filter(|last| last.tag().is_context_specific()).copied();
        fields.retain(|field| field.tag() == Tag::Sequence);
        let [_algorithm, issuer, validity, subject, ..] = fields[..] else { return Err(missing()) };
        let [start, end] = validity.decode_as::<Vec<AnyRef<'_>>>()?[..] else { return Err(missing()) };
        // `der` can't read times before 1970, which some tools write for "always".
        let validity = unix_seconds(start).unwrap_or(0)..unix_seconds(end)?;
        Ok(Self { issuer: issuer.value(), validity, subject: subject.value(), extensions })
    }
}

fn unix_seconds(time: AnyRef<'_>) -> Result<i64, der::Error> {
    let since_1970 = match time.tag() {
        Tag::UtcTime => time.decode_as::<UtcTime>()?.to_unix_duration(),
        _ => time.decode_as::<GeneralizedTime>()?.to_unix_duration(),
    };
    Ok(since_1970.as_secs().cast_signed())
}
