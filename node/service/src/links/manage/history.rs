//! Shows who changed a link, and what has changed since the version on which a refused request was based.

use stint_model::access::Scope;
use stint_model::access::identity::Identity;
use stint_model::access::permit::{Permit, ReadLinks};
use stint_model::links::history::{Action, Entry};
use stint_model::links::link::Link;
use stint_model::links::ports::link_store::{Expected, Records};
use stint_model::ports::error_chain::Chain;

use super::{LinkError, ManageLinks};

/// The history of a link as people read it.
#[derive(Clone, Debug)]
pub struct LinkHistory {
    /// The entries, newest first. The last one is the creation.
    pub entries: Vec<Entry>,
    /// Whether entries were dropped between the creation and the oldest change.
    pub is_cut: bool,
}

impl ManageLinks {
    /// The history of a link that is live or in the bin.
    pub async fn history(&self, name: &str, by: &Permit<ReadLinks>) -> Result<LinkHistory, LinkError> {
        let link = self.get_any(name, by.caller).await?;
        let Records { mut history, binned } = self.records_of(&link).await?;
        if link.content.is_none() && binned.is_none() {
            return Err(LinkError::Deleted);
        }
        history.catch_up(link.version);
        let (at, action) = (Some(link.created_at), Action::Created);
        let created = Entry { version: 1, at, by: history.creator, action, changes: Vec::new() };
        Ok(LinkHistory {
            entries: history.entries.into_iter().rev().chain([created]).collect(),
            is_cut: history.is_cut,
        })
    }

    /// Records that a person has just created this link. This costs an extra commit, so it is skipped for API keys,
    /// which create thousands of links. The link exists either way, so a failure is only reported.
    pub async fn note_creator(&self, link: &Link, by: &Identity) {
        if by.person.is_some()
            && let Err(error) = self.records.note_creator(link.key, by.into()).await
        {
            tracing::warn!(error = %Chain(&error), "can't record who created a link");
            self.audit.dropped.increment(1);
        }
    }

    /// The error for an edit that expected other versions. A sender who may not read links doesn't learn what changed.
    pub(super) async fn stale(&self, link: &Link, expected: &Expected, by: &Identity) -> LinkError {
        let seen = match expected {
            Expected::OneOf(versions) if by.caller.scopes.allow(Scope::LinksRead) => versions.iter().max(),
            _ => None,
        };
        let Some(seen) = seen else { return LinkError::Stale(Vec::new()) };
        let mut history = self.records.find_records(link.key).await.unwrap_or_default().history;
        history.catch_up(link.version);
        history.entries.retain(|entry| entry.version > *seen);
        LinkError::Stale(history.entries)
    }
}
