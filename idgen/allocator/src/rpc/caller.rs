//! What a call carries besides its message: the secret, the cluster, the sender and the target.

use std::fmt;
use std::sync::Arc;

use http::{HeaderMap, HeaderName, HeaderValue};
use sha2::{Digest, Sha256};
use subtle::ConstantTimeEq;

use super::super::types::NodeId;

pub(crate) const SECRET: &str = "stint-secret";
pub(crate) const CLUSTER: &str = "stint-cluster";
pub(crate) const SENDER: &str = "stint-sender";
pub(crate) const TARGET: &str = "stint-target";
/// Response header for a command: the address of the leader, if it is another member.
pub(crate) const LEADER: &str = "stint-leader";
/// Response header for a query: the member has no working leader, so another member may have newer data.
pub(crate) const LEADERLESS: &str = "stint-leaderless";
/// Response header: the highest Postgres timeline (failover epoch) that the member knows.
pub(crate) const TIMELINE: &str = "stint-timeline";
/// Response header for a query for the leader: the addresses of the voters, separated by commas.
pub(crate) const VOTERS: &str = "stint-voters";
/// Header of a request to append entries: the member has already acknowledged the previous entry to this leader. A
/// conflict then means that the member's log was rolled back.
pub(crate) const CONFIRMED: &str = "stint-confirmed";

/// The secret that all nodes of a cluster share. Calls contain a digest of it, which fits into a header whatever the
/// secret contains. Anyone who can read the network traffic can use that digest, so use TLS on untrusted networks.
#[derive(Clone)]
pub struct ClusterSecret(Vec<HeaderValue>);

/// The identity of a data directory: a member's number, and the random identity of the directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Incarnation {
    pub(crate) node_id: NodeId,
    /// The random identity, 32 hex digits.
    pub(crate) incarnation: String,
}

/// How a node identifies itself in each call.
#[derive(Clone, Debug, Default)]
pub(crate) struct Caller {
    /// The cluster's secret, if it has one.
    pub(crate) secret: Option<ClusterSecret>,
    /// The node's cluster, if it is known yet.
    pub(crate) cluster_id: Option<Arc<str>>,
    /// The caller's identity, if it is a member of the group. `None` for clients.
    pub(crate) member: Option<Incarnation>,
}

impl ClusterSecret {
    /// Creates the secret from its text.
    pub fn of(text: &str) -> Self {
        let digest = Sha256::new().chain_update(b"stint cluster secret\0").chain_update(text).finalize();
        let (high, low) = digest.split_at(16);
        let [high, low] = [high, low].map(|half| half.try_into().map_or(0, u128::from_be_bytes));
        let mut digests = Vec::from_iter(HeaderValue::try_from(format!("{high:032x}{low:032x}")));
        // Prevents the secret from being printed with the headers.
        for digest in &mut digests {
            digest.set_sensitive(true);
        }
        Self(digests)
    }

    /// Combines this secret with `previous` during a rotation: calls contain both, and either is accepted.
    #[must_use]
    pub fn replacing(self, previous: Self) -> Self {
        Self([previous.0, self.0].concat())
    }

    /// Whether a call contains this secret. Each comparison takes the same time for all inputs.
    pub(crate) fn is_in(&self, headers: &HeaderMap) -> bool {
        let mut given = headers.get_all(SECRET).iter().take(2);
        given.any(|given| self.0.iter().any(|own| own.as_bytes().ct_eq(given.as_bytes()).into()))
    }
}

impl fmt::Debug for ClusterSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ClusterSecret")
    }
}

impl Incarnation {
    /// The text `NUMBER-HEX`, as sent in calls.
    pub(crate) fn text(&self) -> String {
        format!("{}-{}", self.node_id, self.incarnation)
    }

    /// Parses a member's number and its data directory's identity, joined by a hyphen.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let (node_id, incarnation) = text.split_once('-')?;
        let node_id = node_id.parse().ok()?;
        if is_identity(incarnation) { Some(Self { node_id, incarnation: incarnation.to_owned() }) } else { None }
    }
}

impl Caller {
    /// The headers of a call to `target`, or to any node if there is no target.
    pub(crate) fn headers(&self, target: Option<&Incarnation>) -> HeaderMap {
        let mut headers = HeaderMap::with_capacity(5);
        for digest in self.secret.iter().flat_map(|secret| &secret.0) {
            headers.append(SECRET, digest.clone());
        }
        if let Some(cluster) = self.cluster_id.as_deref().filter(|id| is_identity(id)) {
            put(&mut headers, CLUSTER, cluster);
        }
        if let Some(member) = &self.member {
            put(&mut headers, SENDER, &member.text());
        }
        if let Some(target) = target.filter(|target| is_identity(&target.incarnation)) {
            put(&mut headers, TARGET, &target.text());
        }
        headers
    }
}

/// Whether the text is a random identity in Stint's format: 32 hex digits.
fn is_identity(text: &str) -> bool {
    text.len() == 32 && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// Adds a header whose value is known to be valid.
pub(crate) fn put(headers: &mut HeaderMap, name: &'static str, value: &str) {
    let value = HeaderValue::from_str(value).expect("numbers and hex digits fit a header");
    headers.insert(HeaderName::from_static(name), value);
}
