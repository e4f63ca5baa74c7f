//! Creates each row's link only once within 24 hours, also if the row comes again in a corrected file.
//!
//! All imports of a team share one idempotency key, and a row's number under that key is a hash of its link's fields
//! and its place among equal rows. For a row with a visit limit or a password, the hash includes the file: a second batch
//! of vouchers has the same rows as the first, but must get none of its links.
//!
//! Another setting, such as the time zone, gives the rows of the same file other fields, and so other numbers. A row with
//! a name is safe then, because the name is taken. The link of a row without one is therefore also noted under a hash of
//! the file and the row's line.

use std::collections::HashMap;
use std::sync::Arc;

use sha2::{Digest as _, Sha256};
use stint_api::http::links::new_links::drafts::create_rows;
use stint_api::http::state::{Api, RequestId};
use stint_import::{Answer, Record, Row};
use stint_model::links::link::Link;
use stint_model::ports::store_error::StoreError;
use stint_service::links::bulk::{links_of_rows, note_rows};
use stint_service::links::create::creator::Creator;

const KEY: &str = "upload";
const KEY_OF_LINES: &str = "upload-line";
/// How often a row's link can be deleted and imported again within 24 hours.
const MAX_DELETIONS: usize = 100;

/// The number of each row.
pub(super) fn numbers(rows: &[Row], file_hash: &str) -> Vec<usize> {
    let mut equal_rows = HashMap::new();
    let number = |row: &Row| {
        let file = if row.is_personal() { file_hash } else { "" };
        let content = derive(0, &format!("{file}\0{}", row.content()));
        let place = equal_rows.entry(content).and_modify(|place| *place += 1).or_insert(0_usize);
        derive(content, &place.to_string())
    };
    rows.iter().map(number).collect()
}

/// Another number for something that belongs to this one.
pub(super) fn derive(number: usize, what: &str) -> usize {
    let hash = Sha256::new_with_prefix(number.to_be_bytes()).chain_update(what).finalize();
    usize::from_be_bytes(std::array::from_fn(|at| hash[at]))
}

/// The live links that earlier imports have created for rows with these numbers.
pub(super) async fn earlier_links(
    api: &Api,
    creator: &Creator,
    numbers: &[usize],
) -> Result<HashMap<usize, Link>, StoreError> {
    let mut live = HashMap::new();
    // From the number to look up, to the row's first one.
    let mut rows: HashMap<usize, usize> = numbers.iter().map(|number| (*number, *number)).collect();
    for _ in 0..=MAX_DELETIONS {
        let wanted: Vec<usize> = rows.keys().copied().collect();
        let mut deleted = HashMap::new();
        for (number, link) in links_of_rows(&api.links, creator, KEY, &wanted).await? {
            if link.content.is_some() {
                live.insert(rows[&number], link);
            } else {
                deleted.insert(derive(number, "deleted"), rows[&number]);
            }
        }
        rows = deleted;
    }
    Ok(live)
}

/// The number of a row's line in this file, whatever the settings.
pub(super) fn line_number(file_hash: &str, row: &Row) -> usize {
    derive(0, &format!("{file_hash}\0{}", row.line))
}

/// The live links that were created from these lines.
pub(super) async fn links_of_lines(
    api: &Api,
    creator: &Creator,
    numbers: &[usize],
) -> Result<HashMap<usize, Link>, StoreError> {
    let mut links = links_of_rows(&api.links, creator, KEY_OF_LINES, numbers).await?;
    links.retain(|_, link| link.content.is_some());
    Ok(links)
}

/// Notes the link of each of these rows under the number of its line. `rows` has both numbers.
pub(super) async fn note_lines(api: &Api, creator: &Creator, rows: &[(usize, usize)]) -> Result<(), StoreError> {
    let numbers: Vec<usize> = rows.iter().map(|(number, _)| *number).collect();
    let links = earlier_links(api, creator, &numbers).await?;
    let keys: Vec<_> = rows.iter().filter_map(|(number, line)| Some((*line, links.get(number)?.key))).collect();
    note_rows(&api.links, creator, KEY_OF_LINES, &keys).await
}

/// Like [`create_rows`]. If an earlier import has created a row's link, which was deleted since, the row is sent again
/// with the next of its numbers.
pub(super) async fn create(
    api: &Arc<Api>,
    creator: &Creator,
    request_id: &RequestId,
    requests: &[(usize, &Record)],
) -> Vec<Answer> {
    let mut answers = vec![Answer::default(); requests.len()];
    let (mut places, mut requests): (Vec<_>, _) = ((0..requests.len()).collect(), requests.to_vec());
    for _ in 0..=MAX_DELETIONS {
        if requests.is_empty() {
            break;
        }
        let made = create_rows(api, creator.clone(), KEY.to_owned(), request_id, &requests).await;
        let mut again = Vec::new();
        for ((at, (number, link)), answer) in places.into_iter().zip(requests).zip(made) {
            if answer.was_deleted_since() {
                again.push((at, (derive(number, "deleted"), link)));
            }
            answers[at] = answer;
        }
        (places, requests) = again.into_iter().unzip();
    }
    answers
}
