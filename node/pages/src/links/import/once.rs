//! Creates each row's link only once within 24 hours, also if the row comes again in a corrected file.
//!
//! All imports of a team share one idempotency key, and a row's number under that key is a hash of its link's fields
//! and its place among equal rows. For a row with a visit limit or a password, the hash includes the file: a second batch
//! of vouchers has the same rows as the first, but must get none of its links.

use std::collections::HashMap;
use std::sync::Arc;

use sha2::{Digest as _, Sha256};
use stint_api::http::links::new_links::drafts::create_rows;
use stint_api::http::state::{Api, RequestId};
use stint_import::{Answer, Record, Row};
use stint_service::links::bulk::repeated_rows;
use stint_service::links::create::creator::Creator;

const KEY: &str = "upload";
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

/// Like [`create_rows`]. A link that an earlier import has created counts as one that existed. If it was deleted since,
/// the row is sent again with the next of its numbers.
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
        let repeated = repeated_rows(&api.links, creator, KEY, requests.iter().map(|it| it.0).collect()).await;
        let made = create_rows(api, creator.clone(), KEY.to_owned(), request_id, &requests).await;
        let mut again = Vec::new();
        for ((at, (number, link)), mut answer) in places.into_iter().zip(requests).zip(made) {
            if answer.status == 201 && repeated.contains(&number) {
                answer.status = 200;
            }
            if answer.was_deleted_since() {
                again.push((at, (derive(number, "deleted"), link)));
            }
            answers[at] = answer;
        }
        (places, requests) = again.into_iter().unzip();
    }
    answers
}
