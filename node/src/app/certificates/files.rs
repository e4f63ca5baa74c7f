//! Reads certificates and keys from files, and says what is wrong with them.

use std::error::Error;
use std::fs::File;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, anyhow, ensure};
use stint_allocator::transport::{Certificate, tidy_pem};
use stint_model::health::certificate::TlsPort;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::{self, CertificateError};

/// A chain has a few kilobytes, and a bundle of all public authorities about 220.
pub(super) const MAX_FILE_BYTES: u64 = 1 << 20;
/// Clients refuse a larger handshake.
const MAX_CHAIN_BYTES: usize = 64 << 10;

/// Parses the contents of the chain's file and of the key's.
pub(super) fn parse(port: TlsPort, paths: &[PathBuf], contents: &[io::Result<Vec<u8>>]) -> anyhow::Result<Certificate> {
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
    Certificate::new(chain, key).map_err(|error| explain(port, &paths[0], &*error))
}

/// Says why a certificate and its key can't be used together, and what to do.
pub(in crate::app) fn explain(port: TlsPort, cert: &Path, error: &(dyn Error + 'static)) -> anyhow::Error {
    let (section, cert) = (port.section(), cert.display());
    let is_version_1 = |other: &dyn Error| other.to_string().contains("UnsupportedCertVersion");
    let is_critical = |other: &dyn Error| other.to_string().contains("UnsupportedCriticalExtension");
    match error.downcast_ref() {
        Some(rustls::Error::InconsistentKeys(_)) => {
            anyhow!("{cert} ({section}.cert) has no certificate for the key in {section}.key; it must come first")
        }
        Some(rustls::Error::InvalidCertificate(CertificateError::Other(other))) if is_version_1(other) => anyhow!(
            "{cert} ({section}.cert) has an X.509 certificate of version 1; issue it again with a subjectAltName, which \
             makes it version 3"
        ),
        Some(rustls::Error::InvalidCertificate(CertificateError::Other(other))) if is_critical(other) => anyhow!(
            "{cert} ({section}.cert) has a critical extension that Stint doesn't support, such as certificatePolicies; \
             issue it again without marking that as critical"
        ),
        Some(rustls::Error::General(_)) => anyhow!(
            "the key in {section}.key can't be used: it must be RSA with 2,048 to 4,096 bits, P-256, P-384 or Ed25519; a \
             P-256 or P-384 key from Java's keytool lacks its public part, which `openssl ec -in old.key -out new.key` adds"
        ),
        _ => anyhow!("{cert} ({section}.cert) and {section}.key can't be used ({error})"),
    }
}

pub(super) fn certificates_in(content: &io::Result<Vec<u8>>) -> anyhow::Result<Vec<CertificateDer<'static>>> {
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

pub(super) fn read(path: &str) -> io::Result<Vec<u8>> {
    let mut content = Vec::new();
    File::open(path)?.take(MAX_FILE_BYTES + 1).read_to_end(&mut content)?;
    Ok(content)
}
