//! Reads the clicks of many *subjects*: links, or groups of links such as tags. Rows are added up as they arrive, so
//! their number costs no memory.

use std::collections::HashMap;

use stint_model::links::ports::click_store::{HistoryQuery, QuarterRange};
use stint_model::links::statistics::period::{Day, Window};
use stint_model::links::statistics::subject::Subject;
use stint_model::links::statistics::tally::History;

use super::rows::numbers;
use super::statements::ClickStatements;
use super::sums;

/// Reads the click history for `query`: from cached daily sums where they are valid, and otherwise from the links'
/// rows.
pub(crate) async fn history(db: &mut dyn ClickStatements, query: &HistoryQuery) -> sqlx::Result<History> {
    let mut history = query.builder();
    let summed = sums::add_valid(db, query, &mut history).await?;
    for rest in query.without(&summed) {
        db.rows(&rest, &mut |row| history.add(row)).await?;
    }
    Ok(history.finish())
}

/// How often people clicked each subject (a link or a group of links).
pub(crate) async fn clicks_of_each(
    db: &mut dyn ClickStatements,
    subjects: &[Subject],
    window: Window,
    campaign: Option<&str>,
) -> sqlx::Result<HashMap<Subject, u64>> {
    if campaign.is_none() {
        return db.within(&numbers(subjects), window).await.map(Subject::with_clicks);
    }
    let edges = window.edges().into_iter().filter(|quarters| !quarters.is_empty());
    let query = HistoryQuery {
        parts: edges.map(|quarters| QuarterRange { quarters, has_visitors: false, has_values: true }).collect(),
        campaign: campaign.map(str::to_owned),
        by_subject: Some(window),
        ..HistoryQuery::of_days(subjects.to_vec(), window.first, window.last)
    };
    Ok(history(db, &query).await?.by_subject)
}

/// The first day for which any of the subjects has a row.
pub(crate) async fn first_day(db: &mut dyn ClickStatements, subjects: &[Subject]) -> sqlx::Result<Option<Day>> {
    Ok(db.first_days(&numbers(subjects)).await?.into_iter().filter_map(|(_, day)| Day::new(day?)).min())
}
