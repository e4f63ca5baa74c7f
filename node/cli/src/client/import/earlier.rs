//! Resumes an import that an earlier release began. That release sent fewer fields, so its requests differ.
//!
//! Its last request may have been carried out. A row's idempotency key includes the row's index in the request, so each
//! row is resent at the same index. If the server then reports a reused key, the row's link exists.

use serde_json::{Map, Value};
use stint_import::{Answer, Field, Layout, Record, Row};

use super::request;
use crate::client::error::ClientError;
use crate::client::http::ApiClient;

pub(super) const WARNING: &str = "warning: an earlier release began this import. The links that it has created have no \
                                  second names, passwords, status or history from the file: check them";
/// The fields that the earlier release read from a table.
const FIELDS: [&str; 6] = ["url", "alias", "title", "tags", "expires_at", "max_visits"];

/// Whether the older Stint release that began this import sent a row that this release skips or refuses. The only
/// column that the older release validated was `has_options`.
pub(super) fn has_sent(row: &Row, layout: &Layout) -> bool {
    let is_checked = |name: &String| layout.columns.iter().any(|it| it.name == *name && it.field == Field::HasOptions);
    match &row.link {
        Ok(_) => !layout.columns.is_empty(),
        Err(refusal) => refusal.column.as_ref().is_some_and(|name| !is_checked(name)),
    }
}

/// Fetches the results for links that the earlier release created, by replaying its request for those rows.
pub(super) async fn find_created(
    client: &ApiClient,
    idempotency_key: &str,
    links: &[&Record],
    results: &mut [Answer],
) -> Result<(), ClientError> {
    for by_generated_code in [false, true] {
        if !results.iter().any(Answer::is_key_reused) {
            return Ok(());
        }
        // An empty row keeps the indexes of the other rows, and the server refuses it.
        let repeat = |(link, result): (&&Record, &Answer)| {
            if result.is_key_reused() { as_it_was(link, by_generated_code) } else { Record::default() }
        };
        let repeated: Vec<Record> = links.iter().zip(&*results).map(repeat).collect();
        let found = request::create(client, idempotency_key, &repeated.iter().collect::<Vec<_>>()).await?;
        for (result, found) in results.iter_mut().zip(found).filter(|(_, it)| it.problem.is_none()) {
            *result = found;
        }
    }
    for result in results.iter_mut().filter(|result| result.is_key_reused()) {
        if let Some(problem) = &mut result.problem {
            "the earlier release has created this link, with other values: check it".clone_into(&mut problem.detail);
        }
    }
    Ok(())
}

/// The request that the earlier release sent for this link. If a row had a custom name and a generated code, that
/// release sent only the code.
fn as_it_was(link: &Record, by_generated_code: bool) -> Record {
    let restored = |field: &str| link.get("restore").and_then(|restore| restore.get(field)).cloned();
    let mut earlier = link.clone();
    earlier.retain(|field, _| FIELDS.contains(&field));
    if let Some(code) = restored("drawn_code").filter(|_| by_generated_code) {
        earlier.set("alias", code);
    }
    let restore: Map<String, Value> =
        restored("visits").map(|visits| ("visits".to_owned(), visits)).into_iter().collect();
    if earlier.get("alias").is_some() || !restore.is_empty() {
        earlier.set("restore", restore);
    }
    earlier
}
