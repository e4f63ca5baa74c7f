//! Everything that is counted about the clicks of one period.

use std::collections::HashMap;

use super::period::{Day, Quarter};
use super::subject::Subject;
use super::values::{MAX_REPORTED, MAX_STORED, Values};
use super::visitors::Visitors;

/// The clicks of one period. Tallies can be merged.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tally {
    /// Clicks by people.
    pub people: u64,
    /// Requests by bots, chat previews and other programs.
    pub bots: u64,
    /// Who the people were. Visitors get a new hash each day, so nobody can be recognized on the next one.
    pub visitors: Visitors,
    /// People's clicks, broken down by referrer, country, browser and so on.
    pub values: Values,
}

/// The stored clicks of a range of days.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct History {
    /// Each day with clicks, in order.
    pub days: Vec<(Day, Tally)>,
    /// The quarter hours of some of these days, in order. They can have fewer clicks than their day, because the time
    /// of some clicks isn't known.
    pub quarters: Vec<(Quarter, Tally)>,
    /// The clicks by people on each link or group of links, if the query asked for them. Zero counts are left out.
    pub by_subject: HashMap<Subject, u64>,
    /// The report's values (referrers and so on), as far as they are already added up. These values are
    /// missing from `days` and `quarters`.
    pub values: Values,
}

impl History {
    /// Derives the statistics of the first domain (`http.public_url`): these clicks minus `further`, the clicks on all
    /// other domains. Visitors and values (referrers and so on) can't be subtracted, so they come from `first`, which
    /// is counted only while further domains exist. So the first domain has a complete history, and a site with one
    /// domain counts nothing extra.
    ///
    /// `first.values` must be of the days on which `further` has clicks, and `self.values` of the other days.
    #[must_use]
    pub fn on_first_domain(mut self, further: &Self, first: &Self) -> Self {
        self.values.merge(&first.values, MAX_REPORTED);
        Self {
            days: without(self.days, &further.days, &first.days),
            quarters: without(self.quarters, &further.quarters, &first.quarters),
            values: self.values,
            ..Self::default()
        }
    }
}

fn without<P: Ord>(all: Vec<(P, Tally)>, further: &[(P, Tally)], first: &[(P, Tally)]) -> Vec<(P, Tally)> {
    let rest = |(period, all): (P, Tally)| {
        let [further, first] = [further, first]
            .map(|tallies| tallies.binary_search_by(|(other, _)| other.cmp(&period)).ok().map(|at| &tallies[at].1));
        let Some(further) = further else { return Some((period, all)) };
        if all.values.is_of_cut_campaign() || further.values.is_of_cut_campaign() {
            let mut at_least = first.cloned().unwrap_or_default();
            at_least.values.mark_campaign_as_cut();
            return Some((period, at_least));
        }
        // Numbers can be subtracted, but visitors and the most frequent values can't.
        let (people, bots) = (all.people.saturating_sub(further.people), all.bots.saturating_sub(further.bots));
        (people + bots > 0).then(|| (period, Tally { people, bots, ..first.cloned().unwrap_or_default() }))
    };
    all.into_iter().filter_map(rest).collect()
}

impl Tally {
    /// Clicks of which only the number is known.
    pub fn of_people(people: u64) -> Self {
        Self { people, ..Self::default() }
    }

    /// Reads the stored visitors and values. Damaged ones are left out, so that they don't keep new clicks from being
    /// counted.
    pub fn from_stored(visitors: Option<&[u8]>, values: Option<&[u8]>) -> Self {
        Self {
            visitors: visitors.and_then(Visitors::from_bytes).unwrap_or_default(),
            values: values.and_then(Values::from_bytes).unwrap_or_default(),
            ..Self::default()
        }
    }

    /// The approximate size of the serialized tally, in bytes.
    pub fn size(&self) -> usize {
        16 + self.visitors.size() + self.values.size()
    }

    /// About how many bytes its visitors and values take in memory.
    pub fn memory(&self) -> usize {
        self.visitors.size() + self.values.memory()
    }

    /// Counts a click by a person, or a request by a program.
    pub const fn count(&mut self, is_person: bool) {
        if is_person {
            self.people += 1;
        } else {
            self.bots += 1;
        }
    }

    /// About how many different people clicked.
    pub(crate) fn visitor_count(&self) -> u64 {
        self.visitors.count().min(self.people)
    }

    /// Takes the clicks of `other` out again. Its visitors stay, because they may have clicked something else too.
    pub fn subtract(&mut self, other: &Self) {
        self.people = self.people.saturating_sub(other.people);
        self.bots = self.bots.saturating_sub(other.bots);
        self.values.subtract(&other.values);
    }

    /// Adds the clicks of `other`.
    pub fn merge(&mut self, other: &Self) {
        self.people += other.people;
        self.bots += other.bots;
        self.visitors.merge(&other.visitors);
        self.values.merge(&other.values, MAX_STORED);
    }
}
