//! The binary format of values in Redis: a stamp, a body and a checksum. A value that can't be read completely is a
//! miss.
//!
//! `format(1) kind(1) timeline(4) version(8) seq(8) body checksum(4)`, big-endian; the body is postcard. The scripts in
//! `scripts` read timeline, version and seq at these offsets. The checksum includes the name, so a value under the
//! wrong name is a miss too.

use sha2::{Digest, Sha256};
use stint_idgen::Key;
use stint_model::links::link::Link;
use stint_model::links::link::packed::{pack, unpack};
use stint_model::links::ports::change_feed::FeedPosition;

/// The first byte of a value. A new format gets another number, because one Redis may contain both while nodes are
/// upgraded.
pub(super) const FORMAT: u8 = 6;
const MIN_VERSION: u8 = 0;
const LINK: u8 = 1;
const KEY: u8 = 2;
const HEADER: usize = 22;
const CHECKSUM: usize = 4;

/// The header of a cached value, which tells how fresh the value is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Stamp {
    /// The version of the link, or 0 if the value has none.
    pub(super) version: i64,
    /// How far the node had followed the change record when it read the value from the store.
    pub(super) as_of: FeedPosition,
}

/// The content of a value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Value {
    /// An invalidation marker: versions of the link below the stamp's version are outdated.
    MinVersion,
    Link(Box<Link>),
    /// The key of the link that an alias belongs to.
    Key(Key),
}

/// Encodes a link that is stored under `name`.
pub(super) fn encode_link(name: &[u8], link: &Link, as_of: FeedPosition) -> Vec<u8> {
    let start = header(LINK, Stamp { version: link.version, as_of });
    sealed(name, pack(link, start))
}

/// Encodes the cache entry of an alias: the link key (the link's number) that it maps to. `name` is the entry's name.
pub(super) fn encode_key(name: &[u8], key: Key, as_of: FeedPosition) -> Vec<u8> {
    let mut bytes = header(KEY, Stamp { version: 0, as_of });
    bytes.extend(key.get().to_be_bytes());
    sealed(name, bytes)
}

/// Encodes an invalidation marker that is stored under `name`: the link's versions below `version` are outdated.
pub(super) fn encode_min_version(name: &[u8], timeline: u32, version: i64) -> Vec<u8> {
    sealed(name, header(MIN_VERSION, Stamp { version, as_of: FeedPosition { timeline, seq: 0 } }))
}

/// Decodes what is stored under `name`. For a link, `key` is its key. `None` if the value can't be read.
pub(super) fn decode(name: &[u8], key: Option<Key>, bytes: &[u8]) -> Option<(Stamp, Value)> {
    let (content, checksum) = bytes.split_last_chunk::<CHECKSUM>()?;
    let (start, body) = content.split_at_checked(HEADER)?;
    if start[0] != FORMAT || *checksum != checksum_of(name, content) {
        return None;
    }
    let timeline = u32::from_be_bytes(start[2..6].try_into().ok()?);
    let version = i64::from_be_bytes(start[6..14].try_into().ok()?);
    let seq = i64::from_be_bytes(start[14..22].try_into().ok()?);
    let stamp = Stamp { version, as_of: FeedPosition { timeline, seq } };
    let value = match start[1] {
        MIN_VERSION => Value::MinVersion,
        LINK => Value::Link(Box::new(unpack(key?, version, body)?)),
        KEY => Value::Key(Key::new(i64::from_be_bytes(body.try_into().ok()?))?),
        _ => return None,
    };
    Some((stamp, value))
}

fn header(kind: u8, stamp: Stamp) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(160);
    bytes.extend([FORMAT, kind]);
    bytes.extend(stamp.as_of.timeline.to_be_bytes());
    bytes.extend(stamp.version.to_be_bytes());
    bytes.extend(stamp.as_of.seq.to_be_bytes());
    bytes
}

fn sealed(name: &[u8], mut bytes: Vec<u8>) -> Vec<u8> {
    let checksum = checksum_of(name, &bytes);
    bytes.extend(checksum);
    bytes
}

fn checksum_of(name: &[u8], content: &[u8]) -> [u8; CHECKSUM] {
    let digest = Sha256::new().chain_update(name).chain_update(content).finalize();
    let mut short = [0; CHECKSUM];
    short.copy_from_slice(&digest[..CHECKSUM]);
    short
}

#[cfg(test)]
mod tests {
    use stint_model::access::OwnerId;
    use stint_model::links::link::LinkContent;
    use stint_model::links::redirect::sparse::Sparse;
    use stint_model::links::short_domain::Place;
    use stint_model::values::timestamp::UnixMs;

    use super::*;

    const AT: FeedPosition = FeedPosition { timeline: 3, seq: 77 };

    fn full() -> Link {
        Link {
            key: Key::new(-5).unwrap(),
            alias: Some("our-summer-sale".parse().unwrap()),
            owner: OwnerId(9),
            version: 4,
            naming: Sparse::from_stored(Some(r#"{"former_codes":["sale"]}"#)).unwrap(),
            created_at: UnixMs::new(12).unwrap(),
            content: Some(LinkContent::example()),
            place: Place::default(),
        }
    }

    #[test]
    fn the_bytes_of_a_link_change_only_together_with_the_format() {
        // Add a line for a new format, but never change one.
        let formats =
            [(3, "a249c1e283f15a01"), (4, "7b66c279dc143334"), (5, "6bf885a849c7b08e"), (6, "900027a09fe5d0cc")];
        let hash = hex::encode(&Sha256::digest(pack(&full(), Vec::new()))[..8]);
        assert_eq!(formats.last(), Some(&(FORMAT, hash.as_str())), "raise FORMAT, and add its line");
        assert!(formats.is_sorted_by(|older, newer| older.0 < newer.0));
    }

    #[test]
    fn a_decoded_value_equals_the_encoded_one() {
        let placed = [7, -300].map(|number| Link { place: Place::from_stored(Some(number)), ..full() });
        for link in [full(), Link { content: None, alias: None, ..full() }].into_iter().chain(placed) {
            let bytes = encode_link(b"n", &link, AT);
            let stamp = Stamp { version: 4, as_of: AT };
            assert_eq!(decode(b"n", Some(link.key), &bytes), Some((stamp, Value::Link(Box::new(link)))));
        }
        let key = Key::new(8).unwrap();
        assert_eq!(decode(b"n", None, &encode_key(b"n", key, AT)).unwrap().1, Value::Key(key));
        let (stamp, min_version) = decode(b"n", None, &encode_min_version(b"n", 3, 9)).unwrap();
        assert_eq!((stamp.version, stamp.as_of.timeline, min_version), (9, 3, Value::MinVersion));
    }

    #[test]
    fn a_value_that_was_truncated_changed_or_moved_is_unreadable() {
        let link = full();
        let bytes = encode_link(b"n", &link, AT);
        for end in 0..bytes.len() {
            assert_eq!(decode(b"n", Some(link.key), &bytes[..end]), None, "cut at {end}");
        }
        for at in 0..bytes.len() {
            let mut changed = bytes.clone();
            changed[at] ^= 1;
            assert_eq!(decode(b"n", Some(link.key), &changed), None, "changed at {at}");
        }
        assert_eq!(decode(b"m", Some(link.key), &bytes), None);
        let mut newer = bytes;
        newer.truncate(newer.len() - CHECKSUM);
        newer[0] = FORMAT + 1;
        assert_eq!(decode(b"n", Some(link.key), &sealed(b"n", newer)), None, "of another format");
    }
}
