//! Changes whose new values depend on the old ones, such as adding a tag. They never undo what somebody else changes at
//! the same time.

use stint_model::access::permit::{Permit, WriteLinks};
use stint_model::links::link::LinkContent;
use stint_model::links::link::disabled::Disabled;
use stint_model::links::ports::link_store::{Expected, LinkChange};
use stint_model::links::target_url::TargetUrl;
use stint_model::values::label::{Tags, caseless};
use stint_model::values::timestamp::UnixMs;

use super::{ChangeRequest, LinkError, ManageLinks};

/// How often an adjustment is tried on a link that others change at the same time.
const ATTEMPTS: usize = 16;

#[derive(Clone, Debug)]
pub enum Adjustment {
    /// Adds tags. Each replaces an existing tag that differs only in case.
    AddTags(Vec<String>),
    /// Removes tags, ignoring case.
    RemoveTags(Vec<String>),
    Enable,
    /// A link that is disabled already keeps its reason, unless the new value has a reason or is a legal block.
    Disable(Disabled),
    /// Sets or removes the expiry. Without an address for afterwards, the link keeps its own.
    End {
        expires_at: Option<UnixMs>,
        expired_url: Option<TargetUrl>,
    },
}

impl ManageLinks {
    /// Adjusts the link with this code or alias. If `version` is set, the link must still have that version. An
    /// adjustment that changes nothing creates no new version.
    pub async fn adjust(
        &self,
        name: &str,
        adjustment: &Adjustment,
        version: Option<i64>,
        by: &Permit<WriteLinks>,
    ) -> Result<(), LinkError> {
        for _ in 0..ATTEMPTS {
            let link = self.get_live(name, by.caller).await?;
            let change = adjustment.change(link.content_or_blank())?;
            let expected = Expected::version(version.unwrap_or(link.version));
            let mut adjusted = link.content_or_blank().clone();
            LinkChange { by_admin: true, ..change.clone() }.apply(&mut adjusted);
            // A new version would make the open forms of colleagues stale for nothing.
            if adjusted == *link.content_or_blank() && expected.allows(link.version) {
                return Ok(());
            }
            let request = ChangeRequest { change, alias: None, other_names: Vec::new(), password: None, expected };
            match self.change(name, request, by).await {
                Err(LinkError::Stale(_)) if version.is_none() => {}
                changed => return changed.map(drop),
            }
        }
        Err(LinkError::Contended)
    }
}

impl Adjustment {
    fn change(&self, content: &LinkContent) -> Result<LinkChange, LinkError> {
        let retagged = |removed: &[String], added: &[String]| {
            let kept = content.tags.iter().filter(|tag| !removed.iter().any(|it| caseless(it) == caseless(tag)));
            let tags: Vec<&str> = kept.chain(added.iter().map(String::as_str)).collect();
            Tags::parse(&tags).map_err(LinkError::Tags)
        };
        let mut change = LinkChange::default();
        match self {
            Self::AddTags(tags) => change.tags = Some(retagged(tags, tags)?),
            Self::RemoveTags(tags) => change.tags = Some(retagged(tags, &[])?),
            Self::Enable => change.disabled = Some(None),
            Self::Disable(new) if content.disabled.is_none() || new.is_legal() || new.reason().is_some() => {
                change.disabled = Some(Some(new.clone()));
            }
            Self::Disable(_) => {}
            Self::End { expires_at, expired_url } => {
                change.expires_at = Some(*expires_at);
                change.expired_url = expired_url.clone().map(Some);
            }
        }
        Ok(change)
    }
}
