//! Writes rows in the text format of `COPY`, byte for byte as Postgres writes them. So the same [`Digest`] can be
//! computed of the rows that are sent and of those that are read back.

use std::borrow::Cow;

use siphasher::sip128::SipHasher13;
use sqlx::Row as _;
use sqlx::sqlite::SqliteRow;

/// The type of a column in Postgres.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// An integer type, with its maximum value.
    Integer(i64),
    Boolean,
    Text,
    Bytes,
    Uuid,
    /// An array of texts, which is JSON in SQLite.
    Texts,
}

/// Whether a value was written unchanged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Written {
    Exactly,
    /// The text had a NUL character or invalid UTF-8, which Postgres refuses. Each became U+FFFD.
    Repaired,
}

/// The number of rows, and a hash of them that doesn't depend on their order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Digest {
    pub rows: u64,
    sum: u128,
}

impl Digest {
    pub fn add(&mut self, line: &[u8]) {
        self.rows += 1;
        self.sum = self.sum.wrapping_add(SipHasher13::new().hash(line).as_u128());
    }
}

impl Kind {
    /// Parses a type name from Postgres's `format_type`. `None` if the move doesn't support the type.
    pub(super) fn of(name: &str) -> Option<Self> {
        Some(match name {
            "smallint" => Self::Integer(i16::MAX.into()),
            "integer" => Self::Integer(i32::MAX.into()),
            "bigint" => Self::Integer(i64::MAX),
            "boolean" => Self::Boolean,
            "text" => Self::Text,
            "bytea" => Self::Bytes,
            "uuid" => Self::Uuid,
            "text[]" => Self::Texts,
            _ => return None,
        })
    }

    /// Appends the value at `index`. Returns `None` if it isn't of this kind.
    pub(super) fn write(self, row: &SqliteRow, index: usize, out: &mut Vec<u8>) -> Option<Written> {
        // Reads every value as bytes. SQLite converts numbers to decimal text.
        let Some(bytes) = row.try_get_unchecked::<Option<&[u8]>, _>(index).ok()? else {
            out.extend(b"\\N");
            return Some(Written::Exactly);
        };
        match self {
            Self::Integer(max) => {
                let number: i64 = str::from_utf8(bytes).ok()?.parse().ok()?;
                out.extend((-max - 1..=max).contains(&number).then_some(bytes)?);
            }
            Self::Boolean => out.push(if bytes == b"0" { b'f' } else { b't' }),
            Self::Bytes => out.extend(b"\\\\x".iter().chain(hex::encode(bytes).as_bytes())),
            Self::Uuid => {
                let hex = hex::encode(<[u8; 16]>::try_from(bytes).ok()?);
                out.extend([&hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..]].join("-").as_bytes());
            }
            Self::Text => return Some(write_text(bytes, out)),
            Self::Texts => {
                let texts: Vec<String> = serde_json::from_slice(bytes).ok()?;
                let elements: Vec<_> = texts.iter().map(|text| element(text)).collect();
                return Some(write_text(format!("{{{}}}", elements.join(",")).as_bytes(), out));
            }
        }
        Some(Written::Exactly)
    }
}

fn write_text(bytes: &[u8], out: &mut Vec<u8>) -> Written {
    let text = String::from_utf8_lossy(bytes);
    for byte in text.bytes() {
        match byte {
            0 => out.extend("\u{fffd}".as_bytes()),
            8..=13 => out.extend([b'\\', b"btnvfr"[usize::from(byte - 8)]]),
            b'\\' => out.extend(b"\\\\"),
            _ => out.push(byte),
        }
    }
    if matches!(text, Cow::Owned(_)) || bytes.contains(&0) { Written::Repaired } else { Written::Exactly }
}

/// An element of an array, with quotes only where Postgres writes them.
fn element(text: &str) -> Cow<'_, str> {
    let is_special = |character| matches!(character, '{' | '}' | ',' | '"' | '\\' | ' ' | '\t'..='\r');
    if text.is_empty() || text.eq_ignore_ascii_case("null") || text.contains(is_special) {
        format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\"")).into()
    } else {
        text.into()
    }
}
