//! Adds up the past clicks of a group of links, so that a report reads a row for each day, not for each link and day.
//!
//! **Invariant: sums are read only if they fit.** Nothing that counts or resets clicks knows of them. Instead, they
//! keep a *mark* for each link, which changes with its clicks until their last day. A read compares the marks in the
//! same snapshot, and takes the links' own rows wherever they differ. `docs/clicks.md` says what a mark can miss.

mod adding;
mod by_link;

use std::collections::{HashMap, HashSet};

use async_trait::async_trait;
use serde::{Deserialize, Serialize};
use stint_model::domain::statistics::period::{Day, Period, Quarter, Window};
use stint_model::domain::statistics::subject::Subject;
use stint_model::domain::statistics::tally::History;
use stint_model::domain::statistics::values::{Kind, Values};
use stint_model::ports::click_store::{HistoryQuery, HistoryRow, Part, Within};
use stint_model::ports::link_store::StoreError;

pub(super) use self::adding::Step;
use super::click_sums::{by_subject, numbers};
use super::portable::{Value, number};

/// Takes the rows of a query, one by one.
pub(super) type Rows<'a> = dyn FnMut(HistoryRow<'_>) -> Result<(), StoreError> + Send + 'a;

/// The statements about clicks that run on one connection. Subjects are given by their numbers.
#[async_trait]
pub(super) trait ClickStatements: Send {
    /// Runs a statement that is the same in both databases, and returns its rows of a day and bytes.
    async fn portable(&mut self, sql: &'static str, values: &[Value<'_>]) -> sqlx::Result<Vec<(i32, Vec<u8>)>>;

    /// Reads the rows of `query.subjects`.
    async fn rows(&mut self, query: &HistoryQuery, take: &mut Rows<'_>) -> sqlx::Result<()>;

    /// The clicks of each subject in `window`, without the rows of days before `since`. So they can be negative.
    async fn within(&mut self, subjects: &[i64], window: Window, since: Day) -> sqlx::Result<Vec<(i64, i64)>>;

    /// The mark of each link: its total without the clicks after `day`, which deleting old days doesn't change, plus
    /// 2^32 for each click and bot of `day`, where late ones arrive. If that isn't positive, the mark is -1 for a link
    /// with rows until `day`, and otherwise 0.
    async fn marks(&mut self, links: &[i64], day: Day) -> sqlx::Result<Vec<(i64, i64)>>;

    /// The last day before `day` for which one of these links has a row.
    async fn day_before(&mut self, links: &[i64], day: Day) -> sqlx::Result<Option<i32>>;
}

/// What is added up. This format is stored.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Summed {
    first: i32,
    last: i32,
    /// Whether a day or quarter hour had too many campaigns. The clicks of a campaign then come from the links' rows.
    lacks_campaigns: bool,
    /// The links and their marks for `last`. New ones are appended, so the rows of earlier days can be shorter.
    links: Vec<(i64, i64)>,
}

/// Sums that a read can use.
struct Usable {
    sums: Subject,
    last: Day,
    /// Their links, with `None` for those that aren't wanted or have changed.
    links: Vec<Option<i64>>,
}

impl Usable {
    fn keys(&self) -> impl Iterator<Item = i64> {
        self.links.iter().flatten().copied()
    }

    fn subjects(&self) -> Vec<Subject> {
        self.keys().filter_map(Subject::from_number).collect()
    }
}

/// Answers a query. If it names sums, `db` must be in a snapshot.
pub(super) async fn history(db: &mut dyn ClickStatements, query: &HistoryQuery) -> sqlx::Result<History> {
    let (window, campaign) =
        (query.window.unwrap_or(Window::in_utc(query.first, query.last)), query.campaign.as_deref());
    let wanted = Within { subjects: &query.subjects, summed: &query.summed, window, campaign };
    let (mut usable, mut all) = (usable(db, wanted, query.first).await?, query.sums());
    // A link can't be taken out of the visitors.
    usable.retain(|sums| !sums.links.contains(&None));
    let mut queries = vec![HistoryQuery { subjects: others(&query.subjects, &usable), ..query.clone() }];
    for sums in &usable {
        // A day of all links together can have too many values to keep each campaign.
        let mut days = HashMap::new();
        if campaign.is_some() {
            let add = |day, _, clicks| *days.entry(day).or_default() += clicks;
            by_link::read(db, sums.sums, [query.first, query.last], campaign, add).await?;
        }
        for (day, people) in days {
            all.add_people(day, people);
        }
        let mut take = |row: HistoryRow<'_>| if campaign.is_some() && row.1.is_none() { Ok(()) } else { all.add(row) };
        db.rows(&HistoryQuery { subjects: vec![sums.sums], ..query.clone() }, &mut take).await?;
        queries.push(after(query, sums.last, sums.subjects()));
    }
    for query in queries.iter().filter(|query| !query.subjects.is_empty() && query.first <= query.last) {
        db.rows(query, &mut |row| all.add(row)).await?;
    }
    let mut history = all.finish();
    if query.window.is_some() && !usable.is_empty() {
        history.by_subject = count(db, wanted, &usable).await?.into_iter().collect();
    }
    Ok(history)
}

/// How often people clicked each subject. If there are sums, `db` must be in a snapshot.
pub(super) async fn clicks_within(
    db: &mut dyn ClickStatements,
    wanted: Within<'_>,
) -> sqlx::Result<HashMap<Subject, u64>> {
    let usable = usable(db, wanted, wanted.window.first).await?;
    count(db, wanted, &usable).await
}

async fn stored_state(db: &mut dyn ClickStatements, sums: Subject) -> sqlx::Result<Option<Vec<u8>>> {
    let mut found = db.portable("SELECT day, state FROM summed_links WHERE key = $1", &[number(sums.number())]).await?;
    Ok(found.pop().map(|(_, state)| state))
}

/// The sums that have the day `first`. No link is in two of them.
async fn usable(db: &mut dyn ClickStatements, wanted: Within<'_>, first: Day) -> sqlx::Result<Vec<Usable>> {
    let (mut usable, mut left) = (Vec::new(), numbers(wanted.subjects).into_iter().collect::<HashSet<_>>());
    let helps =
        |it: &Summed| (it.first..=it.last).contains(&first.0) && !(it.lacks_campaigns && wanted.campaign.is_some());
    for &sums in wanted.summed {
        let summed = stored_state(db, sums).await?.and_then(|state| decoded::<Summed>(&state).ok());
        let Some(Summed { last, links, .. }) = summed.filter(helps) else { continue };
        let keys: Vec<i64> = links.iter().map(|(link, _)| *link).collect();
        let marks: HashSet<(i64, i64)> = db.marks(&keys, Day(last)).await?.into_iter().collect();
        let links = links.into_iter().map(|it| (marks.contains(&it) && left.remove(&it.0)).then_some(it.0));
        usable.push(Usable { sums, last: Day(last), links: links.collect() });
    }
    Ok(usable)
}

/// The subjects that are in none of the sums.
fn others(subjects: &[Subject], usable: &[Usable]) -> Vec<Subject> {
    let summed: HashSet<i64> = usable.iter().flat_map(Usable::keys).collect();
    subjects.iter().copied().filter(|subject| !summed.contains(&subject.number())).collect()
}

/// The part of a query after `day`, for other subjects.
fn after(query: &HistoryQuery, day: Day, subjects: Vec<Subject>) -> HistoryQuery {
    let rest = |part: &Part| Part { quarters: part.quarters.start.max(day.end().0)..part.quarters.end, ..*part };
    let parts = query.parts.iter().map(rest).filter(|part| !part.quarters.is_empty()).collect();
    HistoryQuery { subjects, first: Day(day.0 + 1), parts, ..query.clone() }
}

async fn count(
    db: &mut dyn ClickStatements,
    wanted: Within<'_>,
    usable: &[Usable],
) -> sqlx::Result<HashMap<Subject, u64>> {
    let Within { subjects, window, campaign, .. } = wanted;
    let mut clicks = own_rows(db, wanted, others(subjects, usable), window.first).await?;
    for sums in usable {
        clicks.extend(own_rows(db, wanted, sums.subjects(), window.first.max(Day(sums.last.0 + 1))).await?);
        let mut past = vec![0; sums.links.len()];
        let add = |_, place: usize, clicks: u64| past.get_mut(place).into_iter().for_each(|sum| *sum += clicks);
        by_link::read(db, sums.sums, [window.first, window.last], campaign, add).await?;
        for (link, past) in sums.links.iter().zip(past).filter_map(|(link, past)| Some(((*link)?, past))) {
            *clicks.entry(link).or_default() += past.cast_signed();
        }
    }
    Ok(by_subject(clicks.into_iter().filter(|(_, clicks)| *clicks > 0).collect()))
}

/// [`ClickStatements::within`], also for a campaign.
async fn own_rows(
    db: &mut dyn ClickStatements,
    Within { window, campaign, .. }: Within<'_>,
    subjects: Vec<Subject>,
    since: Day,
) -> sqlx::Result<HashMap<i64, i64>> {
    let mut clicks = HashMap::new();
    match campaign {
        _ if subjects.is_empty() => {}
        None => clicks.extend(db.within(&numbers(&subjects), window, since).await?),
        Some(campaign) => {
            let edges = window.edges().into_iter().filter(|quarters| !quarters.is_empty());
            let parts = edges.map(|quarters| Part { quarters, has_visitors: false, has_values: true }).collect();
            let mut add = |(subject, quarter, day, .., values): HistoryRow<'_>| {
                let sign = window.sign(quarter.map_or(Period::Day(Day(day)), |at| Period::Quarter(Quarter(at))));
                let people = Values::stored_clicks_with(values.unwrap_or_default(), Kind::UtmCampaign, campaign);
                *clicks.entry(subject).or_default() += sign * people.cast_signed();
                Ok(())
            };
            db.rows(&HistoryQuery { parts, ..HistoryQuery::of_days(subjects, since, window.last) }, &mut add).await?;
        }
    }
    Ok(clicks)
}

fn encoded(value: &impl Serialize) -> sqlx::Result<Vec<u8>> {
    postcard::to_allocvec(value).map_err(|error| sqlx::Error::Encode(error.into()))
}

fn decoded<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> sqlx::Result<T> {
    postcard::from_bytes(bytes).map_err(|error| sqlx::Error::Decode(error.into()))
}
