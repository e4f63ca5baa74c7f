//! Certificates that a test renews while nodes use them.

use std::fs;
use std::ops::Range;

use tempfile::TempDir;

use super::trio::Trio;
use super::{Client, eventually, free_address};

pub(crate) const FOR_A_DAY: Range<i64> = -60..86_400;

/// The contents of the three files, and when the certificate expires in Unix seconds.
#[derive(Clone)]
pub(crate) struct Files {
    pub(crate) cert: String,
    pub(crate) key: String,
    pub(crate) ca: String,
    pub(crate) expires_at: u64,
}

/// A directory like that of a Secret in Kubernetes, whose files change together through one symbolic link.
pub(crate) struct Mount {
    dir: TempDir,
    pub(crate) cert: &'static str,
    pub(crate) key: &'static str,
    pub(crate) ca: &'static str,
}

impl Files {
    /// Waits until the process with this admin port uses the certificate on `port`.
    pub(crate) async fn wait_until_used(&self, admin: &Client, port: &str) {
        let metric = format!("stint_tls_certificate_expiry_timestamp_seconds{{port=\"{port}\"}}");
        eventually("the certificate is in use", || async { admin.sample(&metric).await == Some(self.expires_at) })
            .await;
    }
}

impl Mount {
    pub(crate) fn new(files: &Files) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let [cert, key, ca] = ["tls.crt", "tls.key", "ca.crt"].map(|name| {
            let path = dir.path().join(name);
            std::os::unix::fs::symlink(format!("..data/{name}"), &path).unwrap();
            &*path.display().to_string().leak()
        });
        let mount = Self { dir, cert, key, ca };
        mount.swap(files);
        mount
    }

    pub(crate) fn swap(&self, files: &Files) {
        let dir = self.dir.path();
        let version = tempfile::tempdir_in(dir).unwrap().keep();
        for (name, text) in [("tls.crt", &files.cert), ("tls.key", &files.key), ("ca.crt", &files.ca)] {
            fs::write(version.join(name), text).unwrap();
        }
        std::os::unix::fs::symlink(version, dir.join("..data_tmp")).unwrap();
        fs::rename(dir.join("..data_tmp"), dir.join("..data")).unwrap();
    }

    /// Three members that use these files for HTTPS, the Redis port and the cluster.
    pub(crate) fn trio(&self) -> Trio {
        let settings = vec![
            ("STINT_CLUSTER__TLS__CERT", self.cert),
            ("STINT_CLUSTER__TLS__KEY", self.key),
            ("STINT_CLUSTER__TLS__CA", self.ca),
            ("STINT_HTTPS__CERT", self.cert),
            ("STINT_HTTPS__KEY", self.key),
            ("STINT_RESP__CERT", self.cert),
            ("STINT_RESP__KEY", self.key),
        ];
        Trio { https: (0..3).map(|_| free_address()).collect(), settings, ..Trio::new() }
    }
}
