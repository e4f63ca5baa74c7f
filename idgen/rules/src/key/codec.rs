//! Converts link keys (the links' primary keys) to the codes in short URLs and back, with the secret code key.

use std::fmt;

use super::{Code, Key, KeyPlace, PERMUTED_LENGTHS, SNOWFLAKE_LENGTH};
use crate::CodeKey;
use crate::permutation::Permutation;

/// Converts link keys (the links' primary keys) to the codes in short URLs and back. Cloning is cheap.
#[derive(Clone)]
pub struct KeyCodec {
    permutation: Permutation,
}

/// How to find the link of an alias.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AliasPlace {
    /// The alias is a valid code. This is the link's primary key.
    Key(Key),
    /// The alias isn't a valid code. Look it up in the table of aliases.
    Table,
}

impl KeyCodec {
    /// Creates the codec for a deployment's code key.
    pub fn new(key: &CodeKey) -> Self {
        Self { permutation: Permutation::new(key) }
    }

    /// The code of `key`. Each key has exactly one.
    pub fn code(&self, key: Key) -> Code {
        match key.place() {
            KeyPlace::Snowflake(id) => Code::of(id, SNOWFLAKE_LENGTH),
            KeyPlace::Positive { length, position } if PERMUTED_LENGTHS.contains(&length) => {
                Code::of(self.permutation.permute(length, position), length)
            }
            KeyPlace::Positive { length, position } => Code::of(position, length),
        }
    }

    /// The link key whose code is `text`. `None` if `text` isn't a valid code.
    pub fn key(&self, text: &str) -> Option<Key> {
        let (length, value) = Code::parse(text)?;
        if length == SNOWFLAKE_LENGTH {
            return Key::from_snowflake(value);
        }
        let position = if PERMUTED_LENGTHS.contains(&length) { self.permutation.invert(length, value) } else { value };
        Some(Key::at(length, position))
    }

    /// How to find the link of `alias`. This accepts any text, and doesn't check whether it is allowed as an alias.
    pub fn place_alias(&self, alias: &str) -> AliasPlace {
        self.key(alias).map_or(AliasPlace::Table, AliasPlace::Key)
    }
}

impl fmt::Debug for KeyCodec {
    /// Shows nothing of the code key.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("KeyCodec").finish_non_exhaustive()
    }
}
