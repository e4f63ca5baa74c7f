//! What people do with Stint, and whether it works in a given state of the servers.

use stint_model::domain::certificate::TlsPort;
use stint_model::domain::database::Database;
use stint_telemetry::failing::Purpose;
use stint_telemetry::losses::Loss;

use super::{Contact, Overview, ReservedIds};

/// Something that people do with Stint.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Use {
    Redirects,
    NewLinks,
    Ids,
}

/// Whether a feature ([`Use`]) is available.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Works {
    Yes,
    /// The text says which requests fail.
    Partly(&'static str),
    No,
}

impl Use {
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
    pub fn uses(&self) -> Vec<(Use, Works)> {
        let links = self.database.iter().flat_map(|database| {
            let can_create = database.write_blocker.is_none() && self.has_link_keys();
            [(Use::Redirects, redirects(database)), (Use::NewLinks, if can_create { Works::Yes } else { Works::No })]
        });
        let all = links.chain(self.contact.as_ref().map(|contact| (Use::Ids, self.ids(contact))));
        all.map(|(usage, works)| {
            (usage, if self.refusals.is_empty() { self.in_practice(usage, works) } else { Works::No })
        })
        .collect()
    }

    /// Downgrades `works` to `Partly` if real requests keep failing although the servers look healthy.
    fn in_practice(&self, usage: Use, works: Works) -> Works {
        let purpose = match usage {
            Use::Redirects => Purpose::Redirects,
            Use::NewLinks => Purpose::NewLinks,
            Use::Ids => Purpose::Ids,
        };
        let keeps_failing = self.failing.iter().any(|failing| failing.purpose == purpose);
        let loses_connections = self.losses.iter().any(|(loss, _)| matches!(loss, Loss::Connections | Loss::Accepts));
        match works {
            Works::Yes if keeps_failing => Works::Partly("requests keep failing"),
            Works::Yes if loses_connections => Works::Partly("new connections keep failing"),
            Works::Yes if self.has_invalid_certificate(TlsPort::Https) => Works::Partly("new HTTPS connections fail"),
            Works::Yes if usage == Use::Ids && self.has_invalid_certificate(TlsPort::Resp) => {
                Works::Partly("new connections to the Redis port fail")
            }
            _ => works,
        }
    }

    fn has_invalid_certificate(&self, port: TlsPort) -> bool {
        self.certificates.iter().any(|certificate| certificate.port == port && !certificate.is_valid())
    }

    /// Whether redirects, new links or IDs fail completely. Many shorteners are never asked for IDs, so on a shortener,
    /// IDs count only once a client has requested some.
    pub fn is_down(&self) -> bool {
        let serves_ids = self.database.is_none() || self.namespaces().next().is_some();
        let fails = |(usage, works)| works == Works::No && (usage != Use::Ids || serves_ids);
        !self.refusals.is_empty() || self.uses().into_iter().any(fails)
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

    fn ids(&self, contact: &Contact) -> Works {
        if *contact != Contact::Works {
            let has_some = self.worker == Some(Ok(())) || self.namespaces().any(|reserved| !reserved.lasts.is_zero());
            if has_some || self.tenants_with_ids > 0 {
                Works::Partly("only reserved IDs are left, and ordered namespaces have none")
            } else {
                Works::No
            }
        } else if self.database.as_ref().is_some_and(|database| !database.can_read) {
            Works::Partly("API keys that are stored in the database fail")
        } else if !self.condition.paused.is_empty() {
            Works::Partly("paused namespaces fail")
        } else if self.paused_patterns().next().is_some() {
            Works::Partly("new namespaces of paused patterns fail")
        } else if self.time_ahead().is_some() {
            Works::Partly("Snowflake IDs fail, and periodic ones may")
        } else if matches!(self.worker, Some(Err(_))) {
            Works::Partly("Snowflake IDs fail")
        } else {
            Works::Yes
        }
    }
}

/// Whether redirects work. Without a readable database the answer is no, although cached links still redirect.
const fn redirects(database: &Database) -> Works {
    match database.write_blocker {
        _ if !database.can_read => Works::No,
        Some(_) => Works::Partly("links with a visit limit fail"),
        None => Works::Yes,
    }
}
