//! What becomes of the rows that an import of the last 24 hours has already given a link. The preview and the import
//! both decide this here, so they agree.

use stint_api::http::state::Api;
use stint_import::{Answer, Outcome, Record, Refusal, Row};
use stint_model::links::link::{Link, LinkState};
use stint_model::links::target_url::TargetUrl;
use stint_model::ports::store_error::StoreError;
use stint_model::values::timestamp::UnixMs;
use stint_service::links::create::creator::Creator;

use super::form::Upload;
use super::once;
use super::reading::Reading;

/// Replaces the predicted outcome of each such row.
pub(super) async fn recall(
    api: &Api,
    creator: &Creator,
    upload: &Upload,
    reading: &mut Reading,
) -> Result<(), StoreError> {
    let file_hash = upload.file_hash();
    let numbers = once::numbers(&reading.rows, &file_hash);
    let by_content = once::earlier_links(api, creator, &numbers).await?;
    let nameless = reading.rows.iter().filter(|row| is_nameless(row));
    let lines: Vec<usize> = nameless.map(|row| once::line_number(&file_hash, row)).collect();
    let by_line = once::links_of_lines(api, creator, &lines).await?;

    for (at, row) in reading.rows.iter().enumerate() {
        let outcome = &mut reading.outcomes[at];
        // An update finds its link by the name, and changes it.
        let Some(request) = row.requests().next().filter(|request| request.get("mode").is_none()) else { continue };
        if let Some(link) = by_content.get(&numbers[at]) {
            reading.recalled.insert(at);
            let code = api.code(link);
            if let Some(change) = change_since(api, link, request) {
                *outcome = Some(refuse(format!(
                    "it was imported before as `{code}`, but that link {change}; for a new link, give the row a name"
                )));
            } else {
                let short_url = api.short_url(link.domain(), &code);
                *outcome = Some(row.outcome(Answer { status: 200, code, short_url, ..Answer::default() }));
            }
        } else if let Some(link) = by_line.get(&once::line_number(&file_hash, row))
            && outcome.as_ref().is_some_and(Outcome::has_link)
        {
            reading.with_other_settings += 1;
            if upload.choices.again.is_empty() {
                let code = api.code(link);
                *outcome = Some(refuse(format!("it was imported from this file with other settings, as `{code}`")));
            }
        }
    }
    Ok(())
}

pub(super) fn is_nameless(row: &Row) -> bool {
    row.requests().next().is_some_and(|request| request.get("alias").is_none())
}

/// Why the link no longer does what its row says. People print the short links of the results, so it isn't listed then.
fn change_since(api: &Api, link: &Link, row: &Record) -> Option<&'static str> {
    let now = UnixMs::from_clock(api.clock.unix_ms());
    let content = link.content_or_blank();
    let target = row.text("url").and_then(|url| url.parse::<TargetUrl>().ok());
    // An unchanged link can have another target than its row, if that named one of the team's short links.
    let has_other_target = link.version > 1 && target.as_ref() != Some(&content.url);
    let is_diverted = content.options.catch_all(now).is_some() && row.get("rules").is_none();
    // A row may itself describe a link that is disabled, or isn't in its period.
    let has_stopped = match link.state_at(now) {
        LinkState::Live(_) => false,
        LinkState::Limited(_) => {
            content.limit.is_some_and(|limit| limit.visits >= limit.max) && row.restored("visits").is_none()
        }
        LinkState::Scheduled(start) => row.time("valid_from") != Some(start),
        LinkState::Expired(_) => row.time("expires_at") != content.expires_at,
        LinkState::Disabled(_) => row.get("disabled").is_none(),
        LinkState::Deleted => true,
    };
    if has_other_target || is_diverted {
        Some("has changed since, and leads elsewhere")
    } else if has_stopped || api.targets.blocks(link) {
        Some("has changed since, and no longer leads to this target")
    } else {
        None
    }
}

fn refuse(cause: String) -> Outcome {
    Refusal::new(409, "idempotency-key-reused", cause).into()
}
