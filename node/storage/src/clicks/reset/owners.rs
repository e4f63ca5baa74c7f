//! Decides which groups of links lose the clicks that a reset removes.
//!
//! Once a link has changed owner, its clicks are also counted for each owner ([`Subject::while_owned_by`]). So each
//! later owner loses what was counted for it, and the first owner loses the rest.

use std::collections::{BTreeMap, BTreeSet};

use stint_model::access::OwnerId;
use stint_model::links::short_domain::DomainId;
use stint_model::links::statistics::period::{Day, Quarter};
use stint_model::links::statistics::subject::Subject;
use stint_model::links::statistics::tally::Tally;

use crate::clicks::rows::Table;

/// The period, clicks, bots and details of a deleted row. Visitors can't be subtracted, so they aren't read.
pub(super) type DeletedRow = (i32, i64, i64, Option<Vec<u8>>);

/// The owners that a link has had.
pub(super) struct Owners {
    pub(super) link: Subject,
    domain: Option<DomainId>,
    first: OwnerId,
    later: BTreeSet<OwnerId>,
    /// The day of the last hand-over by a release that didn't record owners. Clicks up to that day can't be attributed
    /// to an owner.
    unknown_until: Day,
}

/// Clicks that some groups of links lose in one period.
pub(super) struct Subtraction {
    pub(super) groups: Vec<Subject>,
    pub(super) period: i32,
    pub(super) tally: Tally,
}

impl Owners {
    /// `former` has the link's rows of `former_owners` as (version, owner), oldest first.
    pub(super) fn new(
        link: Subject,
        domain: Option<DomainId>,
        owner: i64,
        former: &[(i64, i64)],
        unknown_until: Day,
    ) -> Self {
        let first = OwnerId(former.first().map_or(owner, |(_, owner)| *owner));
        let all = former.iter().map(|(_, owner)| *owner).chain([owner]).map(OwnerId);
        Self { link, domain, first, later: all.filter(|owner| *owner != first).collect(), unknown_until }
    }

    /// Which statistics a reset deletes: the link's own, and its separate counts for each owner that it has had.
    pub(super) fn subjects(&self) -> Vec<Subject> {
        let shares = self.later.iter().chain([&self.first]).map(|owner| self.link.while_owned_by(*owner));
        std::iter::once(self.link).chain(shares).collect()
    }

    /// What to subtract for the rows that were deleted from `table`. No group occurs twice with the same period.
    pub(super) fn subtractions(&self, table: Table, mut rows: BTreeMap<Subject, Vec<DeletedRow>>) -> Vec<Subtraction> {
        let mut tallies_of = |subject| rows.remove(&subject).unwrap_or_default().into_iter().map(tally);
        let mut rest: BTreeMap<i32, Tally> = tallies_of(self.link).collect();
        let mut all: Vec<_> =
            rest.iter().map(|(period, tally)| self.subtraction(None, *period, tally.clone())).collect();
        for owner in &self.later {
            for (period, share) in tallies_of(self.link.while_owned_by(*owner)) {
                let Some(rest) = rest.get_mut(&period) else { continue };
                rest.subtract(&share);
                all.push(self.subtraction(Some(*owner), period, share));
            }
        }
        let day_of = |period| if table == Table::Days { Day(period) } else { Quarter(period).day() };
        rest.retain(|period, tally| day_of(*period) > self.unknown_until && tally.people + tally.bots > 0);
        all.extend(rest.into_iter().map(|(period, tally)| self.subtraction(Some(self.first), period, tally)));
        all
    }

    /// A subtraction from the sums of an owner, or from the sums of all links if `owner` is `None`.
    fn subtraction(&self, owner: Option<OwnerId>, period: i32, tally: Tally) -> Subtraction {
        let mut groups = vec![Subject::links_of(owner), Subject::domain(owner, self.domain)];
        groups.extend(self.domain.map(|_| Subject::further_domains(owner)));
        Subtraction { groups, period, tally }
    }
}

fn tally((period, clicks, bots, details): DeletedRow) -> (i32, Tally) {
    let (people, bots) = (clicks.unsigned_abs(), bots.unsigned_abs());
    (period, Tally { people, bots, ..Tally::from_stored(None, details.as_deref()) })
}
