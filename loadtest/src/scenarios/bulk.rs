//! Creates many links per request, alternately as JSON and as NDJSON. One row repeats another, and two of the links are
//! followed.

use goose::goose::GooseUser;

use super::exchange::{Call, exchange};
use super::follow;
use super::step::Step;
use super::user::session;
use crate::run::Run;
use crate::verify::answer::{Link, Row};
use crate::verify::counts::Count;
use crate::verify::fault::{Fault, Kind};
use crate::verify::ledger::Outcome;
use crate::wire::{BulkForm, CreateRequest, Operation};

/// Creates the configured number of links with one request. The last row has the same URL as the first.
pub(super) async fn create(run: &Run, user: &mut GooseUser) -> Step {
    let session = session(user);
    let target = session.target;
    let form = if session.iteration.is_multiple_of(2) { BulkForm::Json } else { BulkForm::Ndjson };
    let mut urls: Vec<String> = (1..run.plan.options.bulk_rows).map(|_| run.records.new_url()).collect();
    urls.push(urls[0].clone());

    let rows: Vec<_> = urls.iter().map(|url| CreateRequest { url, alias: None, reuse: None, tags: &[] }).collect();
    let request = run.plan.api.bulk(run.base(target), &rows, form);
    let count = u64::from(run.plan.options.bulk_rows);
    let possible_counts = [(Count::Created, count), (Count::Reused, count)];
    let created = {
        // The semaphore is never closed.
        let _slot = run.bulk_slots[target].acquire().await;
        let call = Call { operation: Operation::Bulk, target, request, possible_counts: &possible_counts };
        exchange(run, user, call, |reply| one_of_two_is_new(run.note_bulk(&urls, form, reply)?)).await?
    };
    // Follow the links of the last two rows, through another server.
    for (row, url) in created.iter().zip(&urls).rev().take(2) {
        follow::elsewhere(run, user, Link { code: row.code.clone(), url: url.clone() }).await?;
    }
    Ok(())
}

/// Checks that exactly one row reused a link: the first or the last, which have the same URL. `Run::note_bulk` checks
/// that both got the same code.
fn one_of_two_is_new(rows: Vec<Row>) -> Result<Vec<Row>, Fault> {
    let reused = rows.iter().filter(|row| row.outcome == Outcome::Reused).count();
    let at_ends = [rows.first(), rows.last()].into_iter().flatten();
    if reused == 1 && at_ends.filter(|row| row.outcome == Outcome::Reused).count() == 1 {
        return Ok(rows);
    }
    Err(Fault::new(Kind::Reuse, format!("{reused} rows were reused, but it must be only the first or the last")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_first_or_the_last_row_may_be_reused() {
        let rows = |outcomes: &[Outcome]| -> Vec<Row> {
            outcomes.iter().map(|&outcome| Row { code: "a".to_owned(), outcome }).collect()
        };
        let (new, old) = (Outcome::New, Outcome::Reused);
        assert!(one_of_two_is_new(rows(&[new, new, old])).is_ok());
        assert!(one_of_two_is_new(rows(&[old, new, new])).is_ok());
        for wrong in [[new, new, new], [new, old, new], [old, new, old], [old, old, new]] {
            assert!(one_of_two_is_new(rows(&wrong)).is_err(), "{wrong:?}");
        }
    }
}
