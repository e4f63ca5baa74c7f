//! Stores which statistics can be seen without signing in.

use async_trait::async_trait;
use stint_idgen::Key;

use crate::access::OwnerId;
use crate::access::person::PersonId;
use crate::access::ports::key_store::Maker;
use crate::links::statistics::subject::Subject;
use crate::ports::store_error::StoreError;
use crate::values::timestamp::UnixMs;

/// Statistics that can be shared.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Shareable {
    /// The team that shares the statistics. They are visible only while this team owns the link.
    pub owner: OwnerId,
    pub about: About,
}

/// What shared statistics are about.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum About {
    /// One link.
    Link(Key),
    /// The links with a tag, which is in lower case here.
    Tag(String),
}

impl Shareable {
    /// The number that identifies the shared link or tag in the database.
    pub fn subject(&self) -> Subject {
        match &self.about {
            About::Link(key) => Subject::link(*key),
            About::Tag(tag) => Subject::tag(self.owner, tag),
        }
    }
}

/// Stores the secret in the address of shared statistics. Unlike other secrets, it is stored as it is, so that it can be
/// shown again: it reveals nothing that isn't in the database.
#[async_trait]
pub trait SharedStatsStore: Send + Sync + std::fmt::Debug + 'static {
    /// Shares statistics under this secret, unless their team shares them already.
    async fn share(&self, what: &Shareable, secret: &str, by: Maker, now: UnixMs) -> Result<(), StoreError>;

    /// What a person has shared for a team, or for all with `None`: the newest `limit`.
    async fn shares_made_by(
        &self,
        person: PersonId,
        team: Option<OwnerId>,
        limit: usize,
    ) -> Result<Vec<Shareable>, StoreError>;

    /// Invalidates the public URL of shared statistics.
    async fn stop_sharing(&self, what: &Shareable) -> Result<(), StoreError>;

    /// The secret in the public URL of these statistics. `None` if they aren't shared.
    async fn secret_of(&self, what: &Shareable) -> Result<Option<String>, StoreError>;

    /// What is shared under this secret.
    async fn shared_under(&self, secret: &str) -> Result<Option<Shareable>, StoreError>;

    /// What a team shares, the newest first: at most `limit`.
    async fn shared_by(&self, owners: [OwnerId; 2], skip: u32, limit: usize) -> Result<Vec<Shareable>, StoreError>;
}
