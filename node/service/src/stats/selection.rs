//! Which clicks a report is about, and from which stored sums they come.

use std::sync::Arc;

use stint_model::domain::access::OwnerId;
use stint_model::domain::link::Link;
use stint_model::domain::on_domain::OnDomain;
use stint_model::domain::permit::{Administer, Permit, ReadLinks};
use stint_model::domain::statistics::subject::Subject;

use super::Visible;
use crate::lists::Among;

/// Clicks that a sender may see.
#[derive(Clone, Debug)]
pub struct Selection {
    /// Whose turn the reads take.
    pub(super) viewer: OwnerId,
    /// Their clicks are added up.
    pub(super) subjects: Vec<Subject>,
    /// If only the first domain is meant: the subjects of the other domains, and of the first.
    pub(super) first_domain: Option<[Vec<Subject>; 2]>,
    /// The links, unless it is a single one.
    pub(super) among: Option<Among>,
    /// The links that have the tag now, if the subjects are these instead of the tag.
    pub(super) tagged: Option<Arc<[Link]>>,
    /// The sums of their past clicks that may exist.
    pub(super) summed: Vec<Subject>,
    pub(super) campaign: Option<String>,
}

impl Selection {
    pub(crate) fn of_subject(viewer: OwnerId, subject: Subject) -> Self {
        let (subjects, summed) = (vec![subject], Vec::new());
        Self { viewer, subjects, first_domain: None, among: None, tagged: None, summed, campaign: None }
    }

    /// The stored sums of these links. A tag has the clicks that its links got while they had it, on any domain.
    pub fn of_links(by: &Permit<ReadLinks>, among: Among) -> Self {
        Self::seen_by(by.caller.owner, among)
    }

    pub(crate) fn seen_by(viewer: OwnerId, among: Among) -> Self {
        let each = |subject: &dyn Fn(Option<OwnerId>) -> Subject| among.owners.iter().copied().map(subject).collect();
        let tags = |owner: &OwnerId| among.tags.iter().map(|tag| Subject::tag(*owner, tag)).collect::<Vec<_>>();
        let (subjects, first_domain) = match among.domain {
            _ if !among.tags.is_empty() => (among.owners.iter().flatten().flat_map(tags).collect(), None),
            OnDomain::Any => (each(&Subject::links_of), None),
            OnDomain::First => {
                let parts = [each(&Subject::further_domains), each(&|owner| Subject::domain(owner, None))];
                (each(&Subject::links_of), Some(parts))
            }
            OnDomain::Further(id) => (each(&|owner| Subject::domain(owner, Some(id))), None),
        };
        Self { viewer, subjects, first_domain, among: Some(among), tagged: None, summed: Vec::new(), campaign: None }
    }

    /// The codes that don't exist.
    pub fn missing_codes(by: &Permit<Administer>) -> Self {
        Self::of_subject(by.caller.owner, Subject::MISSING)
    }

    /// The codes that don't exist, if these are all clicks of all owners.
    pub fn with_missing_codes(&self) -> Option<Self> {
        (self.subjects == [Subject::ALL] && self.first_domain.is_none() && self.campaign.is_none())
            .then(|| Self::of_subject(self.viewer, Subject::MISSING))
    }

    /// Only the clicks with this `utm_campaign`, in any letter case. Nothing but their number is known.
    #[must_use]
    pub fn in_campaign(self, campaign: Option<&str>) -> Self {
        Self { campaign: campaign.map(str::to_owned), ..self }
    }

    /// Whether it consists of single links, so that its reports have the clicks of each.
    pub const fn has_links(&self) -> bool {
        self.tagged.is_some()
    }

    /// Whether it has a tag's stored sums, and not all clicks of the links that have the tag now.
    pub fn has_sums_of_tag(&self) -> bool {
        self.tagged.is_none() && self.among.as_ref().is_some_and(|among| !among.tags.is_empty())
    }
}

impl From<Visible> for Selection {
    fn from(Visible { subject, first_domain, viewer }: Visible) -> Self {
        Self {
            first_domain: first_domain.map(|parts| parts.map(|part| vec![part])),
            ..Self::of_subject(viewer, subject)
        }
    }
}
