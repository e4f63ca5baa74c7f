//! Pagination cursors for lists of links. They are encrypted and authenticated, because a position contains a link key
//! (the link's numeric ID), and two link keys reveal how many links were created in between. Every node with the same
//! code key can read the cursors.

use std::sync::Arc;

use stint_idgen::{CodeKey, Key};
use stint_model::links::ports::link_search::ClickPosition;
use stint_model::links::ports::link_store::ListPosition;
use stint_model::ports::entropy::Entropy;
use stint_model::values::timestamp::UnixMs;

use super::sealer::Sealer;

/// Encrypts and decrypts pagination cursors. Each sort order has its own encryption key, so a cursor of the list by
/// time isn't accepted for the list by clicks.
#[derive(Debug)]
pub struct Cursors {
    by_time: Sealer,
    by_clicks: Sealer,
}

impl Cursors {
    pub fn new(code_key: &CodeKey, entropy: Arc<dyn Entropy>) -> Self {
        Self {
            by_time: Sealer::new(code_key, "cursors", Arc::clone(&entropy)),
            by_clicks: Sealer::new(code_key, "cursors by clicks", entropy),
        }
    }

    /// The cursor for a position in a list.
    pub fn seal(&self, position: ListPosition) -> String {
        seal(&self.by_time, [position.created_at.get(), position.key.get()])
    }

    /// The position in a cursor; `None` if the cursor was changed or comes from another deployment or kind of list.
    pub fn open(&self, cursor: &str) -> Option<ListPosition> {
        let [created_at, key] = open(&self.by_time, cursor)?;
        Some(ListPosition { created_at: UnixMs::new(created_at).ok()?, key: Key::new(key)? })
    }

    /// The cursor for a position in a list by clicks.
    pub fn seal_clicks(&self, position: ClickPosition) -> String {
        seal(&self.by_clicks, [position.clicks, position.key.get()])
    }

    /// The position in a cursor of a list by clicks.
    pub fn open_clicks(&self, cursor: &str) -> Option<ClickPosition> {
        let [clicks, key] = open(&self.by_clicks, cursor)?;
        Some(ClickPosition { clicks, key: Key::new(key)? })
    }
}

fn seal(sealer: &Sealer, position: [i64; 2]) -> String {
    sealer.seal(position.map(i64::to_be_bytes).concat())
}

fn open(sealer: &Sealer, cursor: &str) -> Option<[i64; 2]> {
    let position = sealer.open(cursor)?;
    let ([first, second], []) = position.as_chunks::<8>() else { return None };
    Some([*first, *second].map(i64::from_be_bytes))
}

#[cfg(test)]
mod tests {
    use stint_model::ports::entropy::OsEntropy;

    use super::*;

    fn cursors(key: u8) -> Cursors {
        Cursors::new(&CodeKey::from_bytes([key; 16]), Arc::new(OsEntropy))
    }

    #[test]
    fn a_cursor_can_be_read_by_all_nodes_with_the_same_code_key_and_no_others() {
        let position = ListPosition { created_at: UnixMs::MAX, key: Key::new(-5).unwrap() };
        let cursor = cursors(1).seal(position);
        assert_eq!(cursors(1).open(&cursor), Some(position));
        assert_eq!(cursors(2).open(&cursor), None);
        assert_ne!(cursors(1).seal(position), cursor, "equal positions have different cursors");
    }

    #[test]
    fn a_cursor_is_valid_only_for_its_kind_of_list() {
        let (cursors, key) = (cursors(1), Key::new(5).unwrap());
        let by_clicks = ClickPosition { clicks: 7, key };
        let cursor = cursors.seal_clicks(by_clicks);
        assert_eq!((cursors.open_clicks(&cursor), cursors.open(&cursor)), (Some(by_clicks), None));
        assert_eq!(cursors.open_clicks(&cursors.seal(ListPosition { created_at: UnixMs::MAX, key })), None);
    }

    #[test]
    fn a_changed_cursor_is_refused() {
        let cursors = cursors(1);
        let cursor = cursors.seal(ListPosition { created_at: UnixMs::MAX, key: Key::new(7).unwrap() });
        for at in 0..cursor.len() {
            let other = if &cursor[at..=at] == "0" { "1" } else { "0" };
            assert_eq!(cursors.open(&format!("{}{other}{}", &cursor[..at], &cursor[at + 1..])), None);
            assert_eq!(cursors.open(&cursor[..at]), None);
        }
        for text in ["x", "é", "+1", &format!("{cursor}0"), &format!("{cursor}00"), &"0".repeat(32), &"0".repeat(88)] {
            assert_eq!(cursors.open(text), None, "{text}");
        }
    }
}
