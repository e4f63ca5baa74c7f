//! The advice after a witness has revealed a rollback.

use stint_idgen::allocator::NoticedRollback;
use stint_model::ports::coordination::NO_VALID_KEY;

use super::advice::Advice;

impl Advice {
    pub(super) fn about_rollback(rollback: &NoticedRollback) -> Self {
        let time = |ms: u64| Some(jiff::Timestamp::from_second(i64::try_from(ms / 1_000).ok()?).ok()?.to_string());
        let since = rollback.lost_since_ms.and_then(time).unwrap_or_else(|| "the time of their snapshot".to_owned());
        let witness = match rollback.api_key.as_deref() {
            Some(NO_VALID_KEY) => "a caller without a valid API key".to_owned(),
            Some(name) => format!("a caller with the API key “{name}”"),
            None => "a node".to_owned(),
        };
        Self::new(
            "rollback-noticed",
            "stintrollbacknoticed",
            "the allocators were rolled back, so IDs may have been repeated",
            format!(
                "Restart the services that reserve IDs. Then look for duplicates from {since} until that restart, \
                 repeat your changes of floors, namespaces and API keys since then, and resume what is paused."
            ),
        )
        .because(&format!(
            "They lost their entries since {since}, and recovered at {}, when {witness} revealed that.",
            time(rollback.at_ms).unwrap_or_default()
        ))
    }
}
