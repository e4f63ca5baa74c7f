//! The clicks of each link on a day, in all and by campaign: the rows of `summed_days`. Links are known by their places
//! in the sums.

use std::collections::BTreeMap;

use stint_model::domain::label::caseless;
use stint_model::domain::statistics::period::Day;
use stint_model::domain::statistics::subject::Subject;
use stint_model::domain::statistics::values::{Kind, Values};

use super::{ClickStatements, decoded, encoded};
use crate::portable::{Value, number};

/// About how many bytes the campaigns of a day may take. Visitors can make them up.
const MAX_CAMPAIGN_BYTES: usize = 32 << 10;

/// A day that is being added up.
#[derive(Debug, Default)]
pub(super) struct ByLink {
    people: Vec<u64>,
    /// In the form in which they are compared, with places and clicks.
    campaigns: BTreeMap<String, Vec<(usize, u64)>>,
    campaign_bytes: usize,
}

impl ByLink {
    /// Adds a link's row.
    pub(super) fn add(&mut self, place: usize, people: u64, values: &[u8]) {
        self.people.resize(self.people.len().max(place + 1), 0);
        self.people[place] = people;
        if self.lacks_campaigns() {
            return;
        }
        let mut campaigns = Values::default();
        campaigns.merge_stored(Values::stored_of_kind(values, Kind::UtmCampaign), usize::MAX);
        for (name, clicks) in campaigns.ranking(Kind::UtmCampaign, usize::MAX).top {
            let links = self.campaigns.entry(caseless(&name)).or_default();
            self.campaign_bytes += 4 + if links.is_empty() { name.len() } else { 0 };
            links.push((place, clicks));
        }
    }

    /// Whether there were too many to keep them all.
    pub(super) const fn lacks_campaigns(&self) -> bool {
        self.campaign_bytes > MAX_CAMPAIGN_BYTES
    }

    pub(super) async fn store(&self, db: &mut dyn ClickStatements, sums: Subject, day: i32) -> sqlx::Result<()> {
        // Each list is encoded by itself, so that a reader can skip it.
        let campaigns = self.campaigns.iter().map(|(name, links)| Ok((name, encoded(links)?)));
        let (people, campaigns) = (encoded(&self.people)?, encoded(&campaigns.collect::<sqlx::Result<Vec<_>>>()?)?);
        let insert = "INSERT INTO summed_days (key, day, clicks, campaigns) VALUES ($1, $2, $3, $4)";
        let values = [number(sums.number()), number(day), Value::Bytes(&people), Value::Bytes(&campaigns)];
        db.portable(insert, &values).await.map(drop)
    }
}

/// Gives `take` the day, place and clicks of each link on these days: all its clicks, or those of a campaign.
pub(super) async fn read(
    db: &mut dyn ClickStatements,
    sums: Subject,
    [first, last]: [Day; 2],
    campaign: Option<&str>,
    mut take: impl FnMut(Day, usize, u64) + Send,
) -> sqlx::Result<()> {
    let find = match campaign {
        Some(_) => "SELECT day, campaigns FROM summed_days WHERE key = $1 AND day BETWEEN $2 AND $3",
        None => "SELECT day, clicks FROM summed_days WHERE key = $1 AND day BETWEEN $2 AND $3",
    };
    let wanted = campaign.map(caseless);
    for (day, bytes) in db.portable(find, &[number(sums.number()), number(first.0), number(last.0)]).await? {
        let take = |(place, clicks)| take(Day(day), place, clicks);
        if let Some(wanted) = &wanted {
            let campaigns: Vec<(&[u8], &[u8])> = decoded(&bytes)?;
            let Some((_, links)) = campaigns.iter().find(|(name, _)| *name == wanted.as_bytes()) else { continue };
            decoded::<Vec<(usize, u64)>>(links)?.into_iter().for_each(take);
        } else {
            decoded::<Vec<u64>>(&bytes)?.into_iter().enumerate().for_each(take);
        }
    }
    Ok(())
}
