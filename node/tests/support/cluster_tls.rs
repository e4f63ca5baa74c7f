//! Allocators with mutual TLS, and the authority that issues their certificates.

use std::ops::Range;
use std::path::PathBuf;
use std::time::{Duration, UNIX_EPOCH};

use rcgen::{BasicConstraints, CertificateParams, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair, date_time_ymd};

use super::https::Files;
use super::{Cluster, Program};

pub(crate) struct Authority {
    issuer: Issuer<'static, KeyPair>,
    pub(crate) pem: String,
}

/// A node's environment variables, with the paths of its files.
pub(crate) type Settings = Vec<(String, String)>;

impl Authority {
    pub(crate) fn new() -> Self {
        let mut params = CertificateParams::new(Vec::new()).unwrap();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.key_usages = vec![rcgen::KeyUsagePurpose::KeyCertSign];
        let key = KeyPair::generate().unwrap();
        let pem = params.self_signed(&key).unwrap().pem();
        Self { issuer: Issuer::new(params, key), pem }
    }

    /// An authority that this one has signed. Its own certificate is the `ca` of the files that it issues.
    pub(crate) fn intermediate(&self) -> Self {
        self.subordinate("intermediate", -86_400..9_999_999)
    }

    /// The same with this name, valid during these seconds from now.
    pub(crate) fn subordinate(&self, name: &str, valid: Range<i64>) -> Self {
        let mut params = CertificateParams::new(Vec::new()).unwrap();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.distinguished_name.push(rcgen::DnType::CommonName, name);
        set_dates(&mut params, valid);
        let key = KeyPair::generate().unwrap();
        let pem = params.signed_by(&key, &self.issuer).unwrap().pem();
        Self { issuer: Issuer::new(params, key), pem }
    }

    /// A certificate for these names, with commas between them, that is valid during these seconds from now.
    pub(crate) fn issue(&self, names: &str, valid: Range<i64>) -> Files {
        self.issue_for(Vec::new(), names, valid)
    }

    /// The same with this extended key usage.
    pub(crate) fn issue_for(&self, usages: Vec<ExtendedKeyUsagePurpose>, names: &str, valid: Range<i64>) -> Files {
        let mut params = CertificateParams::new(names.split(',').map(str::to_owned).collect::<Vec<_>>()).unwrap();
        // OpenSSL takes a certificate with its issuer's name for a self-signed one.
        params.distinguished_name.push(rcgen::DnType::CommonName, names);
        params.use_authority_key_identifier_extension = true;
        params.extended_key_usages = usages;
        let expires_at = set_dates(&mut params, valid);
        let key = KeyPair::generate().unwrap();
        let cert = params.signed_by(&key, &self.issuer).unwrap().pem();
        Files { cert, key: key.serialize_pem(), ca: self.pem.clone(), expires_at }
    }

    /// Creates a certificate for this name, and writes it with its key and the trusted authority to files.
    pub(crate) fn certify(
        &self,
        trusted: &Self,
        cluster: &Cluster,
        file: &str,
        name: &str,
        last_year: i32,
    ) -> Settings {
        let mut params = CertificateParams::new(vec![name.to_owned()]).unwrap();
        params.not_before = date_time_ymd(2000, 1, 1);
        params.not_after = date_time_ymd(last_year, 12, 31);
        // Strict parsers refuse an extension with such a large number, but rustls accepts it.
        params.custom_extensions = vec![rcgen::CustomExtension::from_oid_content(&[2, 25, u64::MAX], vec![5, 0])];
        let key = KeyPair::generate().unwrap();
        let certificate = params.signed_by(&key, &self.issuer).unwrap().pem();
        let files = [("CERT", certificate), ("KEY", key.serialize_pem()), ("CA", trusted.pem.clone())];
        let write = |(what, pem): (&str, String)| {
            let path: PathBuf = cluster.dir.path().join(format!("{file}.{what}.pem"));
            std::fs::write(&path, pem).unwrap();
            (format!("STINT_CLUSTER__TLS__{what}"), path.to_str().unwrap().to_owned())
        };
        files.map(write).to_vec()
    }
}

/// Makes a certificate valid during these seconds from now. Returns its end, in Unix seconds.
fn set_dates(params: &mut CertificateParams, valid: Range<i64>) -> u64 {
    let now = UNIX_EPOCH.elapsed().unwrap().as_secs();
    let time = |seconds| date_time_ymd(1970, 1, 1) + Duration::from_secs(now.saturating_add_signed(seconds));
    params.not_before = time(valid.start);
    params.not_after = time(valid.end);
    now.saturating_add_signed(valid.end)
}

/// A cluster that uses TLS, and its authority.
pub(crate) async fn secured() -> (Cluster, Authority) {
    let (authority, mut cluster) = (Authority::new(), Cluster::of(3));
    let settings = authority.certify(&authority, &cluster, "nodes", "127.0.0.1", 2100);
    cluster.environment.extend(settings);
    (cluster.start_all().await, authority)
}

pub(crate) async fn serve(cluster: &Cluster, number: u64, settings: &Settings) -> Program {
    let settings: Vec<_> = settings.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
    cluster.serve(number, &settings).await
}
