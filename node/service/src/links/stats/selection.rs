//! Which clicks statistics are about, and in which stored rows these clicks are.

use std::sync::Arc;

use stint_model::access::OwnerId;
use stint_model::access::permit::{Administer, Denied, Permit, ReadLinks, Whose};
use stint_model::links::link::Link;
use stint_model::links::ports::click_store::SumsOf;
use stint_model::links::short_domain::on_domain::OnDomain;
use stint_model::links::statistics::subject::Subject;

use crate::links::lists::LinkFilter;

/// Clicks that a sender may see.
#[derive(Clone, Debug)]
pub struct Selection {
    /// The queries count against this owner's limit of concurrent reads.
    pub(super) viewer: OwnerId,
    pub(super) source: Source,
    pub(super) campaign: Option<String>,
    /// Whether `xmas` and `Xmas` are one tag among the top tags.
    pub(super) ignores_case: bool,
}

/// Where the clicks are stored.
#[derive(Clone, Debug)]
pub(super) enum Source {
    /// In the rows of one link, or of the codes that don't exist.
    Single(Subject),
    /// In the rows of owners, domains or tags. A tag's rows have the clicks that links got while they had it.
    Groups(LinkFilter),
    /// In the rows of each of these links, and perhaps in sums of their past days.
    Links { links: Arc<[Link]>, sums: Option<SumsOf> },
}

impl Selection {
    pub(crate) const fn of_subject(viewer: OwnerId, subject: Subject) -> Self {
        Self { viewer, source: Source::Single(subject), campaign: None, ignores_case: false }
    }

    pub(crate) const fn of_filter(viewer: OwnerId, filter: LinkFilter) -> Self {
        Self { viewer, source: Source::Groups(filter), campaign: None, ignores_case: false }
    }

    /// One link, unless it belongs to another owner.
    pub fn link(by: &Permit<ReadLinks>, link: &Link) -> Result<Self, Denied> {
        let selection = Self::of_subject(by.caller.owner, Subject::link(link.key));
        if by.caller.may_touch(link.owner) { Ok(selection) } else { Err(Denied::OtherOwners) }
    }

    /// The links of all owners or of one, on any domain or on one.
    pub fn links(by: &Permit<ReadLinks>, whose: Whose, domain: OnDomain) -> Result<Self, Denied> {
        Ok(Self::of_filter(by.caller.owner, LinkFilter::new(by, whose, domain, Vec::new())?))
    }

    /// The clicks that an owner's links got while they had a tag, in one of these spellings.
    pub fn tag(by: &Permit<ReadLinks>, whose: Whose, spellings: Vec<String>) -> Result<Self, Denied> {
        Ok(Self::of_filter(by.caller.owner, LinkFilter::new(by, whose, OnDomain::Any, spellings)?))
    }

    /// The codes that don't exist.
    pub fn missing_codes(by: &Permit<Administer>) -> Self {
        Self::of_subject(by.caller.owner, Subject::MISSING)
    }

    /// The selection of requests for unknown codes, if this selection is unfiltered: all owners, domains and campaigns.
    pub fn with_missing_codes(&self) -> Option<Self> {
        let is_unfiltered =
            self.subjects() == [Subject::ALL] && self.first_domain().is_none() && self.campaign.is_none();
        if is_unfiltered { Some(Self::of_subject(self.viewer, Subject::MISSING)) } else { None }
    }

    /// Only the clicks with this `utm_campaign`, in any letter case. Nothing but their number and their sources is known.
    #[must_use]
    pub fn in_campaign(self, campaign: Option<&str>) -> Self {
        Self { campaign: campaign.map(str::to_owned), ..self }
    }

    /// Makes `xmas` and `Xmas` one tag among the top tags.
    #[must_use]
    pub fn ignoring_case(self) -> Self {
        Self { ignores_case: true, ..self }
    }

    /// Whether this selects clicks by the tags that links had when they were clicked, instead of by their current tags.
    pub const fn is_tagged_at_click(&self) -> bool {
        matches!(&self.source, Source::Groups(filter) if !filter.tags.is_empty())
    }

    /// The links, or groups of links (tags, owners, domains), whose clicks are added up.
    pub(super) fn subjects(&self) -> Vec<Subject> {
        match &self.source {
            Source::Single(subject) => vec![*subject],
            Source::Links { links, .. } => links.iter().map(|link| Subject::link(link.key)).collect(),
            Source::Groups(LinkFilter { owners, tags, .. }) if !tags.is_empty() => {
                owners.iter().flatten().flat_map(|owner| Subject::of_spellings(*owner, tags)).collect()
            }
            Source::Groups(LinkFilter { owners, domain: OnDomain::Further(id), .. }) => {
                owners.iter().map(|owner| Subject::domain(*owner, Some(*id))).collect()
            }
            Source::Groups(filter) => filter.owners.iter().copied().map(Subject::links_of).collect(),
        }
    }

    /// `None` unless only the first domain (`http.public_url`) is selected. Its clicks are the total minus those of all
    /// further domains, so this returns the statistics to subtract, and then the first domain's own.
    pub(super) fn first_domain(&self) -> Option<[Vec<Subject>; 2]> {
        let Source::Groups(LinkFilter { owners, domain: OnDomain::First, .. }) = &self.source else { return None };
        let further = owners.iter().copied().map(Subject::further_domains).collect();
        Some([further, owners.iter().map(|owner| Subject::domain(*owner, None)).collect()])
    }
}
