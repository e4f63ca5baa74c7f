//! The TLS certificates that a process presents, and what can be wrong with them.

use std::time::Duration;

use crate::values::timestamp::UnixMs;

/// How long before its end a certificate should have been renewed. `dashboards/rules/alerts.yml` has the same rule.
const RENEWED_BEFORE: Duration = Duration::from_hours(14 * 24);

/// Where a certificate is presented.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TlsPort {
    Https,
    Resp,
    /// Both ends of the connections to allocators.
    Cluster,
}

/// The certificate that a port presents, which may be older than its file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServedCertificate {
    pub port: TlsPort,
    pub valid_from: UnixMs,
    /// The end of the certificates that every client needs.
    pub valid_until: UnixMs,
    /// Whether that is the end of the issuer.
    pub issuer_ends_first: bool,
    /// Whether this is a port for clients, and the extended key usage lacks `serverAuth`.
    pub excludes_servers: bool,
    /// `valid_until`, or the earlier end of a further signer in the chain, which only some clients need.
    pub expires_at: UnixMs,
    pub lifetime: Duration,
    pub checked_at: UnixMs,
    /// Why the current files weren't loaded.
    pub refusal: Option<String>,
    /// Set if `cluster.tls.ca` has other authorities than at the start.
    pub authorities: Option<AuthoritiesChange>,
}

/// What a restart would do with the changed file in `cluster.tls.ca`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AuthoritiesChange {
    Harmless,
    /// The file can't be read, or lacks the authority of the certificate in use. Peers would be refused.
    LocksOut,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CertificateProblem {
    Expired {
        at: UnixMs,
        is_issuer: bool,
    },
    NotValidUntil(UnixMs),
    NotForServers,
    Refused(String),
    ExpiresIn(Duration),
    /// A further signer in the chain has expired while it was in use.
    SpareExpired(UnixMs),
    AuthoritiesDiffer(AuthoritiesChange),
}

impl TlsPort {
    /// The value of the label `port` in metrics.
    pub const fn label(self) -> &'static str {
        match self {
            Self::Https => "https",
            Self::Resp => "resp",
            Self::Cluster => "cluster",
        }
    }

    /// The section with the settings `cert` and `key`.
    pub const fn section(self) -> &'static str {
        match self {
            Self::Https | Self::Resp => self.label(),
            Self::Cluster => "cluster.tls",
        }
    }
}

impl ServedCertificate {
    pub fn time_left(&self) -> Duration {
        self.expires_at.since(self.checked_at)
    }

    /// Whether clients accept its dates.
    pub fn is_valid(&self) -> bool {
        (self.valid_from..self.valid_until).contains(&self.checked_at)
    }

    /// All problems, the worst first.
    pub fn problems(&self) -> Vec<CertificateProblem> {
        let mut problems = Vec::new();
        // Tools renew a certificate when a third of its lifetime is left, which may be only hours.
        let is_overdue = self.time_left() < RENEWED_BEFORE.min(self.lifetime / 4);
        if self.checked_at >= self.valid_until {
            problems.push(CertificateProblem::Expired { at: self.valid_until, is_issuer: self.issuer_ends_first });
        } else if self.checked_at < self.valid_from {
            problems.push(CertificateProblem::NotValidUntil(self.valid_from));
        } else if self.checked_at >= self.expires_at {
            problems.push(CertificateProblem::SpareExpired(self.expires_at));
        } else if is_overdue {
            problems.push(CertificateProblem::ExpiresIn(self.time_left()));
        }
        problems.extend(self.excludes_servers.then_some(CertificateProblem::NotForServers));
        problems.extend(self.refusal.clone().map(CertificateProblem::Refused));
        problems.extend(self.authorities.map(CertificateProblem::AuthoritiesDiffer));
        problems
    }
}
