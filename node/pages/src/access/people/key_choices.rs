//! The question "End" or "Keep" for each API key of a person who is removed or demoted.

use stint_api::http::site::zone::Zone;
use stint_model::access::person::PersonId;
use stint_model::access::ports::key_store::KeyRecord;
use stint_service::leavers::{Choices, KeyFate, ends_with, key_id};

use crate::access::keys::KeyRow;

pub(super) struct KeyChoices {
    pub(super) rows: Vec<KeyChoice>,
    pub(super) ends_all: bool,
    pub(super) keeps_all: bool,
    /// Whether a submitted form lacked a choice.
    pub(super) is_incomplete: bool,
}

pub(super) struct KeyChoice {
    /// The name of the form's field, whose value is `end` or `keep`.
    pub(super) id: String,
    pub(super) name: String,
    pub(super) details: String,
    pub(super) is_ended: bool,
    pub(super) is_kept: bool,
    pub(super) may_be_kept: bool,
}

impl KeyChoices {
    /// Only what the sender has already chosen is selected.
    pub(super) fn new(
        keys: impl IntoIterator<Item = KeyRecord>,
        person: PersonId,
        chosen: &Choices,
        zone: &Zone,
    ) -> Self {
        let rows = keys.into_iter().map(|key| KeyChoice::new(key, person, chosen, zone)).collect();
        Self {
            rows,
            ends_all: chosen.other_keys == Some(KeyFate::End),
            keeps_all: chosen.other_keys == Some(KeyFate::Keep),
            is_incomplete: false,
        }
    }
}

impl KeyChoice {
    fn new(key: KeyRecord, person: PersonId, chosen: &Choices, zone: &Zone) -> Self {
        let id = key_id(&key);
        let may_be_kept = !ends_with(&key, person);
        let name = key.name.to_string();
        let team = key.owner_name.clone();
        let row = KeyRow::new(key, zone);
        Self {
            name,
            details: format!("For “{team}”, with {}. {}", row.scopes.join(", "), row.dates),
            is_ended: chosen.end.contains(&id),
            is_kept: chosen.keep.contains(&id),
            may_be_kept,
            id,
        }
    }
}
