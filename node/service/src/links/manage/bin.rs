//! The bin: deletes links so that they can be restored, lists them, and restores them.
//!
//! **Invariant: an owner can restore only what it could reclaim.** So the bin never undoes an admin's deletion, or lets
//! an owner bring back a link that is blocked for legal reasons.

use std::collections::HashSet;
use std::sync::Arc;

use futures_util::future::try_join_all;
use stint_model::access::permit::{Permit, ReadLinks, Whose, WriteLinks};
use stint_model::access::{Caller, Scope};
use stint_model::links::bin::Binned;
use stint_model::links::link::{Link, LinkContent};
use stint_model::links::ports::link_store::{Edit, Expected, ListPosition, Records};
use stint_model::links::ports::record_store::{BinPage, BinQuery};
use stint_model::ports::store_error::StoreError;
use stint_model::values::timestamp::UnixMs;

use super::{LinkError, ManageLinks, is_audited};
use crate::links::long_reads::ReadError;

/// How many links of a page are read at a time.
const READ_TOGETHER: usize = 50;
/// How many links the check for a redirect loop follows.
const MAX_FOLLOWED: usize = 100;

impl ManageLinks {
    /// Deletes a link as [`ManageLinks::delete`] does, but keeps its content and history for 30 days.
    ///
    /// # Errors
    /// [`LinkError`]. Nothing was deleted.
    pub async fn move_to_bin(&self, name: &str, expected: Expected, by: &Permit<WriteLinks>) -> Result<(), LinkError> {
        self.remove(name, expected, by, "link.bin", |reclaim_until| Edit::Bin { reclaim_until }).await
    }

    /// The link with this name, and what the bin keeps of it. `None` if it isn't in the bin.
    pub async fn find_in_bin(&self, name: &str, by: &Permit<ReadLinks>) -> Result<Option<(Link, Binned)>, LinkError> {
        let link = self.get_any(name, by.caller).await?;
        Ok(self.records_of(&link).await?.binned.map(|binned| (link, binned)))
    }

    /// A page of the bin, most recently deleted first.
    pub async fn list_bin(
        &self,
        by: &Permit<ReadLinks>,
        whose: Whose,
        after: Option<ListPosition>,
        limit: usize,
    ) -> Result<BinPage<Link>, ReadError> {
        let query = BinQuery {
            owner: by.owner_of(whose)?,
            with_anonymous: whose == Whose::OwnAndAnonymous,
            after,
            now: self.agreed_time(),
            limit,
        };
        let (records, store) = (Arc::clone(&self.records), Arc::clone(&self.store));
        let read = async move {
            let page = records.list_bin(query).await?;
            let mut found = Vec::new();
            for part in page.links.chunks(READ_TOGETHER) {
                let reads: Vec<_> = part.iter().map(|(key, _)| store.find(*key)).collect();
                found.extend(try_join_all(reads).await?);
            }
            // A link may have been restored in between.
            let links = found.into_iter().zip(page.links).filter_map(|(link, (_, binned))| Some((link?, binned)));
            Ok(BinPage { links: links.filter(|(link, _)| link.content.is_none()).collect(), next: page.next })
        };
        self.reads.run(by.caller.owner, read).await
    }

    /// Gives a link in the bin back everything that it had. A sender who may not read links gets none of its content.
    ///
    /// # Errors
    /// [`LinkError`]. Nothing was changed.
    pub async fn restore(&self, name: &str, by: &Permit<WriteLinks>) -> Result<Link, LinkError> {
        let link = self.get_any(name, by.caller).await?;
        if link.content.is_some() {
            return Err(LinkError::NotInBin);
        }
        let binned = self.records_of(&link).await?.binned.ok_or(LinkError::Deleted)?;
        if !may_restore(&link, by.caller) {
            return Err(LinkError::Withheld);
        }
        self.check_restorable(&link, binned.content).await?;
        let edit = Edit::Restore { by_admin: by.caller.scopes.allow(Scope::Admin) };
        let restoring = Box::pin(self.edit(&link, edit, Expected::Any, by));
        let restored = if !is_audited(&link, by) && link.naming.reclaim_until.is_some() {
            restoring.await?
        } else {
            self.audit.record(by, "link.restore", name.to_owned(), restoring).await?
        };
        if by.caller.scopes.allow(Scope::LinksRead) {
            return Ok(restored);
        }
        Ok(restored.showing_only(Some(link.content_or_blank().clone())))
    }

    /// Refuses content whose target was blocked, or became a short URL that leads back, while the link was in the bin.
    pub(super) async fn check_restorable(&self, link: &Link, content: LinkContent) -> Result<(), LinkError> {
        let restored = Arc::new(Link { content: Some(content), ..link.clone() });
        if self.targets.blocks(&restored) {
            return Err(LinkError::TargetBlocked);
        }
        let (mut waiting, mut seen) = (vec![restored], HashSet::new());
        while let Some(from) = waiting.pop()
            && seen.len() < MAX_FOLLOWED
        {
            let targets = from.content.iter().flat_map(LinkContent::targets);
            let short_urls: Vec<_> = targets.filter_map(|url| self.targets.own_host.name_in(url)).collect();
            for (names, path) in short_urls {
                match self.resolve.locate(names, &path).await? {
                    Some(next) if next.link.key == link.key => return Err(LinkError::WouldLoop),
                    Some(next) if seen.insert(next.link.key) => waiting.push(next.link),
                    _ => {}
                }
            }
        }
        Ok(())
    }

    pub(super) fn agreed_time(&self) -> UnixMs {
        self.create.retention.agreed().unwrap_or_else(|| self.now())
    }

    /// A link's history and bin entry. An expired bin entry is left out, even if it hasn't been erased yet.
    pub(super) async fn records_of(&self, link: &Link) -> Result<Records, StoreError> {
        let Records { history, binned } = self.records.find_records(link.key).await?;
        let binned = binned.filter(|binned| link.content.is_none() && self.agreed_time() < binned.kept_until());
        Ok(Records { history, binned })
    }
}

/// Whether the caller may restore this link, which is in the bin.
pub fn may_restore(link: &Link, caller: Caller) -> bool {
    caller.scopes.allow(Scope::Admin) || (caller.scopes.allow(Scope::LinksWrite) && link.naming.reclaim_until.is_some())
}
