//! What people do with Stint, and whether it works in a given state of the servers.

use stint_model::health::certificate::TlsPort;
use stint_model::health::database::Database;
use stint_telemetry::failing::Purpose;
use stint_telemetry::losses::DroppedWork;

use super::{Contact, Overview, ReservedIds};

/// Something that people do with Stint.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Feature {
    Redirects,
    NewLinks,
    Ids,
}

/// Whether a [`Feature`] is available.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FeatureStatus {
    Up,
    /// The text says which requests fail.
    Degraded(&'static str),
    Down,
}

impl Feature {
    /// The name in metrics and responses.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Redirects => "redirects",
            Self::NewLinks => "new-links",
            Self::Ids => "ids",
        }
    }
}

impl Overview {
    /// The features that this node offers, and whether each works.
    pub fn features(&self) -> Vec<(Feature, FeatureStatus)> {
        let links = self.database.iter().flat_map(|database| {
            let can_create = database.write_blocker.is_none() && self.has_link_keys();
            [
                (Feature::Redirects, redirects(database)),
                (Feature::NewLinks, if can_create { FeatureStatus::Up } else { FeatureStatus::Down }),
            ]
        });
        let all = links.chain(self.contact.as_ref().map(|contact| (Feature::Ids, self.ids(contact))));
        all.map(|(feature, status)| {
            (feature, if self.refusals.is_empty() { self.in_practice(feature, status) } else { FeatureStatus::Down })
        })
        .collect()
    }

    /// Downgrades `status` to `Degraded` if real requests keep failing although the servers look healthy.
    fn in_practice(&self, feature: Feature, status: FeatureStatus) -> FeatureStatus {
        let purpose = match feature {
            Feature::Redirects => Purpose::Redirects,
            Feature::NewLinks => Purpose::NewLinks,
            Feature::Ids => Purpose::Ids,
        };
        let keeps_failing = self.failing.iter().any(|failing| failing.purpose == purpose);
        let loses_connections =
            self.losses.iter().any(|(loss, _)| matches!(loss, DroppedWork::Connections | DroppedWork::Accepts));
        match status {
            FeatureStatus::Up if keeps_failing => FeatureStatus::Degraded("requests keep failing"),
            FeatureStatus::Up if loses_connections => FeatureStatus::Degraded("new connections keep failing"),
            FeatureStatus::Up if self.has_invalid_certificate(TlsPort::Https) => {
                FeatureStatus::Degraded("new HTTPS connections fail")
            }
            FeatureStatus::Up if feature == Feature::Ids && self.has_invalid_certificate(TlsPort::Resp) => {
                FeatureStatus::Degraded("new connections to the Redis port fail")
            }
            _ => status,
        }
    }

    fn has_invalid_certificate(&self, port: TlsPort) -> bool {
        self.certificates.iter().any(|certificate| certificate.port == port && !certificate.is_valid())
    }

    /// Whether redirects, new links or IDs fail completely. Many shorteners are never asked for IDs, so on a shortener,
    /// IDs count only once a client has requested some.
    pub fn is_down(&self) -> bool {
        let serves_ids = self.database.is_none() || self.namespaces().next().is_some();
        let fails = |(feature, status)| status == FeatureStatus::Down && (feature != Feature::Ids || serves_ids);
        !self.refusals.is_empty() || self.features().into_iter().any(fails)
    }

    /// Whether any source has a key for a new link.
    pub(super) fn has_link_keys(&self) -> bool {
        let blocks = self.reserved.iter().filter(|reserved| reserved.namespace.is_links());
        let sources = blocks.map(|reserved| !reserved.are_used_up).chain(self.worker.as_ref().map(Result::is_ok));
        !self.awaits_link_keys && sources.max().unwrap_or(true)
    }

    fn namespaces(&self) -> impl Iterator<Item = &ReservedIds> {
        self.reserved.iter().filter(|reserved| !reserved.namespace.is_links())
    }

    fn ids(&self, contact: &Contact) -> FeatureStatus {
        if *contact != Contact::Works {
            let has_some = self.worker == Some(Ok(())) || self.namespaces().any(|reserved| !reserved.lasts.is_zero());
            if has_some || self.tenants_with_ids > 0 {
                FeatureStatus::Degraded("only reserved IDs are left, and ordered namespaces have none")
            } else {
                FeatureStatus::Down
            }
        } else if self.database.as_ref().is_some_and(|database| !database.can_read) {
            FeatureStatus::Degraded("API keys that are stored in the database fail")
        } else if self.condition.paused_in_use().next().is_some() {
            FeatureStatus::Degraded("paused namespaces fail")
        } else if self.paused_patterns().next().is_some() {
            FeatureStatus::Degraded("new namespaces of paused patterns fail")
        } else if self.time_ahead().is_some() {
            FeatureStatus::Degraded("Snowflake IDs fail, and periodic ones may")
        } else if matches!(self.worker, Some(Err(_))) {
            FeatureStatus::Degraded("Snowflake IDs fail")
        } else {
            FeatureStatus::Up
        }
    }
}

/// Whether redirects work. Without a readable database the answer is no, although cached links still redirect.
const fn redirects(database: &Database) -> FeatureStatus {
    match database.write_blocker {
        _ if !database.can_read => FeatureStatus::Down,
        Some(_) => FeatureStatus::Degraded("links with a visit limit fail"),
        None => FeatureStatus::Up,
    }
}
