//! The startup checks that need no running node. `stint config check` runs them, to report errors before a start.

use stint_config::{Config, ListenAddress, Role};
use stint_model::health::certificate::{ServedCertificate, TlsPort};
use stint_model::health::warning::Warning;
use stint_model::ports::clock::SystemClock;
use stint_storage::postgres::servers::Servers;

use super::api::configured_keys;
use super::brand::{brand, languages};
use super::certificates::WatchedCertificate;
use super::coordination::{certificates, configured_address};
use super::link_settings::LinkSettings;
use super::serve::{database_servers, redis_server};

/// A wrong value that only the setting's user can recognize, such as an unknown language. The process exits with the same
/// code as for the values that `stint-config` refuses.
#[derive(Debug, thiserror::Error)]
#[error("{0:#}")]
pub struct WrongSetting(pub(super) anyhow::Error);

/// What a start would find in its files, other than errors.
#[derive(Debug, Default)]
pub struct StartReport {
    /// About the files that only links need.
    pub warnings: Vec<Warning>,
    pub certificates: Vec<ServedCertificate>,
    pub certificate_warnings: Vec<String>,
}

impl StartReport {
    fn add(&mut self, certificate: &WatchedCertificate) {
        self.certificates.push(certificate.status(&SystemClock));
        self.certificate_warnings.extend(certificate.warnings(&SystemClock));
    }
}

/// Reads addresses and files in the same way as a start in this role. Connects to nothing and writes nothing.
///
/// # Errors
/// The error with which the start would fail.
pub fn check_start(config: &Config, role: Role) -> anyhow::Result<StartReport> {
    let mut report = StartReport::default();
    let has_links = role == Role::Dev || (role == Role::Serve && !config.ids.only);
    if role != Role::Allocator || config.cluster.serve_ids {
        brand(&config.pages)?;
        languages(&config.pages)?;
        if has_links {
            let https = config.https.listen.map(ListenAddress::get);
            let settings = LinkSettings::read(config, config.http.listen.get(), https)?;
            report.warnings.extend(settings.countries.and_then(|countries| countries.warning()));
        }
        configured_keys(config)?;
        for (port, settings) in [(TlsPort::Https, &config.https), (TlsPort::Resp, &config.resp)] {
            if let Some((certificate, _)) = WatchedCertificate::of_port(port, settings)? {
                report.add(&certificate);
            }
        }
    }
    if role == Role::Dev {
        return Ok(report);
    }
    if let Some(tls) = certificates(&config.cluster)? {
        let own_address = configured_address(&config.cluster).filter(|_| role == Role::Allocator);
        report.add(&WatchedCertificate::of_cluster(&config.cluster.tls, tls, move || own_address.clone()));
    }
    if has_links {
        redis_server(config)?;
        Servers::check_options(&database_servers(config))?;
    }
    Ok(report)
}
