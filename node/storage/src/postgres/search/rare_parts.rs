//! Searches for a text by its rare trigrams.
//!
//! Postgres reads the list of links for each trigram of a text. The lists for `https` or `github` are very long, and
//! exclude hardly any link. It is faster to look up only the rare trigrams, and to compare the few links that have
//! them.

use std::collections::HashMap;

use sqlx::PgConnection;

/// The percentage of the table's pages that are sampled to estimate how common a trigram is. Tests have few links.
const SAMPLED: f32 = if cfg!(test) { 100.0 } else { 0.1 };
/// If this many links have the rare trigrams, comparing their texts is slower than an index lookup of all trigrams.
const TOO_MANY: u16 = if cfg!(test) { 5 } else { 5_000 };

/// Samples search texts, to estimate how common trigrams are. Reads the same pages each time, so they stay cached.
/// Adjacent links are often similar, so only one link in 11 is used.
const SAMPLE: &str =
    "SELECT left(text, 256) FROM link_search TABLESAMPLE SYSTEM ($1) REPEATABLE (0) WHERE key % 11 = 0 LIMIT 500";
const CANDIDATES: &str = "SELECT key, strpos(text, $2) > 0 FROM link_search WHERE text LIKE $1 LIMIT $3";

/// The keys of all links, of any owner, that contain `letters`. `None` if there are too many candidates.
pub(super) async fn find(connection: &mut PgConnection, letters: &str) -> Result<Option<Vec<i64>>, sqlx::Error> {
    let sample: Vec<String> = sqlx::query_scalar(SAMPLE).bind(SAMPLED).fetch_all(&mut *connection).await?;
    let Some(pattern) = pattern(letters, &sample) else { return Ok(None) };
    let query = sqlx::query_as(CANDIDATES).persistent(false).bind(pattern).bind(letters).bind(i64::from(TOO_MANY));
    let candidates: Vec<(i64, bool)> = query.fetch_all(connection).await?;
    let is_complete = candidates.len() < TOO_MANY.into();
    Ok(is_complete.then(|| candidates.into_iter().filter_map(|(key, matches)| matches.then_some(key)).collect()))
}

/// A pattern for `LIKE` with the rarest trigrams, whose counts add up to at most half the sample size. Other letters
/// become `_`. `None` if that would leave no letters.
fn pattern(letters: &str, sample: &[String]) -> Option<String> {
    // The index ignores case.
    let lower = letters.to_ascii_lowercase();
    let trigrams = || lower.as_bytes().windows(3);
    let mut counts: HashMap<&[u8], usize> = trigrams().map(|trigram| (trigram, 0)).collect();
    for trigram in sample.concat().to_ascii_lowercase().as_bytes().windows(3) {
        if let Some(count) = counts.get_mut(trigram) {
            *count += 1;
        }
    }
    let mut rarest: Vec<(usize, usize)> = trigrams().map(|trigram| counts[trigram]).zip(0..).collect();
    rarest.sort_unstable();
    let (mut kept, mut sum) = ("_".repeat(letters.len()), 0);
    for (count, at) in rarest {
        sum += count;
        if sum <= sample.len() / 2 {
            kept.replace_range(at..at + 3, &letters[at..at + 3]);
        }
    }
    let kept = kept.trim_matches('_');
    (!kept.is_empty()).then(|| format!("%{kept}%"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_rare_parts_are_looked_up() {
        let sample = ["githubBcomAone", "githubBcomAtwo", "githubBcomAsix"].map(str::to_owned);
        assert_eq!(pattern("githubBcomAstint", &sample).unwrap(), "%mAstint%");
        assert_eq!(pattern("mygithubBorg", &sample).unwrap(), "%mygi___bBorg%");
        assert_eq!(pattern("github", &sample), None, "everything is common");
        assert_eq!(pattern("stint", &sample).unwrap(), "%stint%", "everything is rare");
        assert_eq!(pattern("github", &[]).unwrap(), "%github%", "there are too few links for a sample");
    }
}
