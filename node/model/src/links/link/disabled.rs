//! Disabled links. Until a link is enabled again, visitors get a page with the reason instead of the redirect.

use crate::values::label::{LabelError, check};

/// The longest reason, in characters.
const MAX_REASON_LENGTH: usize = 300;

/// Why a link is disabled.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Disabled {
    is_legal: bool,
    reason: Option<Box<str>>,
}

impl Disabled {
    /// `is_legal` is for links that a law or a court forbids: visitors get status 451 instead of 410. The reason is
    /// shown to visitors. It has 1 to 300 characters, without control characters.
    ///
    /// # Errors
    /// [`LabelError`] if the reason is invalid.
    pub fn new(is_legal: bool, reason: Option<String>) -> Result<Self, LabelError> {
        if let Some(reason) = &reason {
            check(reason, MAX_REASON_LENGTH)?;
        }
        Ok(Self { is_legal, reason: reason.map(Into::into) })
    }

    /// Whether the link is disabled for legal reasons. Then only an admin can enable it.
    pub const fn is_legal(&self) -> bool {
        self.is_legal
    }

    /// What visitors read. `None` shows them a general text.
    pub fn reason(&self) -> Option<&str> {
        self.reason.as_deref()
    }

    /// The status and the reason as one text, such as `410 The sale is over`.
    pub fn to_stored(&self) -> String {
        let status = if self.is_legal { "451" } else { "410" };
        self.reason().map_or_else(|| status.to_owned(), |reason| format!("{status} {reason}"))
    }

    /// Reads what [`Disabled::to_stored`] wrote. `None` if it is something else.
    pub fn from_stored(text: &str) -> Option<Self> {
        let (status, reason) = text.split_once(' ').map_or((text, None), |(status, reason)| (status, Some(reason)));
        let is_legal = match status {
            "410" => false,
            "451" => true,
            _ => return None,
        };
        Some(Self { is_legal, reason: reason.map(Into::into) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_value_is_read_as_it_was() {
        for is_legal in [false, true] {
            for reason in [None, Some("Der Ausverkauf ist vorbei 🏖️"), Some(" 451  x ")] {
                let disabled = Disabled::new(is_legal, reason.map(str::to_owned)).unwrap();
                assert_eq!(Disabled::from_stored(&disabled.to_stored()), Some(disabled));
            }
        }
        assert_eq!(Disabled::from_stored("404 x"), None);
    }

    #[test]
    fn a_reason_is_a_short_visible_text() {
        for reason in ["", " ", "a\nb", &"x".repeat(301)] {
            assert!(Disabled::new(false, Some(reason.to_owned())).is_err(), "{reason:?}");
        }
    }
}
