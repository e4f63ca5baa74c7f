//! Shares the statistics of a link or a tag through a secret URL.
//!
//! **Invariant: the URL shows only what its team could see itself**, and nothing once it is revoked, or the link is
//! deleted or handed over.

use std::sync::Arc;

use stint_model::access::OwnerId;
use stint_model::access::permit::{Denied, Permit, WriteLinks};
use stint_model::access::ports::key_store::Maker;
use stint_model::links::link::Link;
use stint_model::links::ports::shared_stats::{About, Shareable, SharedStatsStore};
use stint_model::links::short_domain::on_domain::OnDomain;
use stint_model::ports::entropy::{Entropy, random_128};
use stint_model::ports::store_error::StoreError;
use stint_model::values::label::{caseless, spellings};
use stint_model::values::timestamp::UnixMs;

use super::{LinkStats, Selection};
use crate::access::audit::AuditLog;
use crate::links::lists::LinkFilter;
use crate::links::long_reads::ReadError;

/// How many shared statistics of a team are listed at a time.
const LISTED: u16 = 100;

/// Shares statistics.
#[derive(Debug)]
pub struct ShareStats {
    pub store: Arc<dyn SharedStatsStore>,
    /// Finds links.
    pub stats: LinkStats,
    /// Records who shares what.
    pub audit: AuditLog,
    /// The source of secrets.
    pub entropy: Arc<dyn Entropy>,
}

/// The link or tag whose statistics are shared, loaded for display.
#[derive(Clone, Debug)]
pub enum Shown {
    /// A live link.
    Link(Box<Link>),
    /// A tag of the sender's team, in any letter case.
    Tag(String),
}

impl Shown {
    fn checked(&self, by: &Permit<WriteLinks>) -> Result<Shareable, Denied> {
        let (owner, about) = match self {
            Self::Link(link) => (link.owner, About::Link(link.key)),
            Self::Tag(tag) => (by.caller.owner, About::Tag(caseless(tag))),
        };
        by.caller.may_touch(owner).then_some(Shareable { owner, about }).ok_or(Denied::OtherOwners)
    }
}

impl ShareStats {
    /// The secret in the address of these statistics, if they are shared.
    pub async fn secret(&self, by: &Permit<WriteLinks>, what: &Shown) -> Result<Option<String>, ReadError> {
        Ok(self.store.secret_of(&what.checked(by)?).await?)
    }

    /// Starts or stops sharing statistics. Sharing them again after a stop gives a new URL.
    pub async fn set(&self, by: &Permit<WriteLinks>, what: &Shown, is_shared: bool) -> Result<(), ReadError> {
        let details = match what {
            Shown::Link(link) => self.stats.lists.codec.code(link.key).as_str().to_owned(),
            Shown::Tag(_) => "a tag".to_owned(),
        };
        let (what, now) = (what.checked(by)?, UnixMs::from_clock(self.audit.clock.unix_ms()));
        let secret = hex::encode(random_128(&*self.entropy));
        let (action, change) = if is_shared {
            ("statistics.share", self.store.share(&what, &secret, Maker::from(&**by), now))
        } else {
            ("statistics.stop_sharing", self.store.stop_sharing(&what))
        };
        Ok(self.audit.record(by, action, details, change).await?)
    }

    /// A page of what the sender's team shares, the newest first, and the `skip` of the next page. Admins also get
    /// the shares of links that were made without signing in, because no team lists those.
    pub async fn of_team(&self, by: &Permit<WriteLinks>, skip: u32) -> Result<(Vec<Shown>, Option<u32>), StoreError> {
        let also = if by.caller.may_touch(OwnerId::ANONYMOUS) { OwnerId::ANONYMOUS } else { by.caller.owner };
        let mut shared = self.store.shared_by([by.caller.owner, also], skip, usize::from(LISTED) + 1).await?;
        let next = (shared.len() > usize::from(LISTED)).then(|| skip.saturating_add(LISTED.into()));
        shared.truncate(LISTED.into());
        let found = futures_util::future::try_join_all(shared.into_iter().map(|what| self.find(what))).await?;
        Ok((found.into_iter().flatten().collect(), next))
    }

    /// The link or tag that is shared under this secret, and the selection of its clicks. The reads count as anonymous,
    /// so they use none of the team's read permits.
    pub async fn open(&self, secret: &str) -> Result<Option<(Shown, Selection)>, ReadError> {
        let is_possible = secret.len() == 32 && secret.bytes().all(|digit| digit.is_ascii_hexdigit());
        let Some(what) = (if is_possible { self.store.shared_under(secret).await? } else { None }) else {
            return Ok(None);
        };
        let (owners, subject) = (vec![Some(what.owner)], what.subject());
        let Some(shown) = self.find(what).await? else { return Ok(None) };
        let selection = match &shown {
            Shown::Link(_) => Selection::of_subject(OwnerId::ANONYMOUS, subject),
            Shown::Tag(tag) => {
                let tags = spellings(std::slice::from_ref(tag), &self.stats.lists.tags(&owners).await?);
                let filter = LinkFilter { owners, domain: OnDomain::Any, tags };
                self.stats.with_current_links(Selection::of_filter(OwnerId::ANONYMOUS, filter)).await?
            }
        };
        Ok(Some((shown, selection)))
    }

    pub(crate) async fn find(&self, Shareable { owner, about }: Shareable) -> Result<Option<Shown>, StoreError> {
        Ok(match about {
            About::Tag(tag) => Some(Shown::Tag(tag)),
            About::Link(key) => {
                let link = self.stats.lists.store.find(key).await?;
                link.filter(|link| link.owner == owner && link.content.is_some()).map(|link| Shown::Link(link.into()))
            }
        })
    }
}
