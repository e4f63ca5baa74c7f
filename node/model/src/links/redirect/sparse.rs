//! Groups of fields that most links don't use. Until one is set, they take one pointer in memory and are NULL in the
//! database.

use std::ops::Deref;
use std::sync::Arc;

use serde::Serialize;
use serde::de::DeserializeOwned;

/// A group of fields.
pub trait Fields: Clone + PartialEq + Serialize + DeserializeOwned + 'static {
    /// The group in which nothing is set.
    const EMPTY: &'static Self;
}

/// A group of fields that is usually empty. It dereferences to the fields in either case. Clones share them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Sparse<T>(Option<Arc<T>>);

impl<T: Fields> Sparse<T> {
    /// Whether nothing is set.
    pub const fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    /// Changes some of the fields.
    pub fn update(&mut self, change: impl FnOnce(&mut T)) {
        let mut fields = T::clone(self);
        change(&mut fields);
        *self = fields.into();
    }

    /// The fields as JSON. `None` if nothing is set.
    #[expect(clippy::missing_panics_doc, reason = "it can't panic")]
    pub fn to_stored(&self) -> Option<String> {
        self.0.as_ref().map(|fields| serde_json::to_string(fields).expect("texts, numbers and lists are valid JSON"))
    }

    /// Reads what [`Sparse::to_stored`] returned. `None` if it is something else.
    pub fn from_stored(json: Option<&str>) -> Option<Self> {
        json.map_or(Some(Self(None)), |json| serde_json::from_str::<T>(json).ok().map(Self::from))
    }
}

impl<T: Fields> From<T> for Sparse<T> {
    fn from(fields: T) -> Self {
        Self((fields != *T::EMPTY).then(|| Arc::new(fields)))
    }
}

impl<T: Fields> Deref for Sparse<T> {
    type Target = T;

    fn deref(&self) -> &T {
        self.0.as_deref().unwrap_or(T::EMPTY)
    }
}
