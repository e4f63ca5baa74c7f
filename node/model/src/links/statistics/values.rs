//! What is known about clicks, such as referrers, countries and browsers, and how many clicks had each value. Visitors
//! choose many of these values, so their size is limited: rare ones are counted together.
//!
//! The format is stored, and newer versions of Stint may add kinds. This version keeps their values as they are.

mod limits;
mod sum;
#[cfg(test)]
mod tests;

use std::borrow::Cow;
use std::cmp::{Ordering, Reverse};

pub(crate) use self::sum::Sum;
use crate::values::label::caseless;

/// The longest value, in bytes.
pub const MAX_LENGTH: usize = 64;
/// About how many bytes the values of one period may take in the database, which rewrites them for new clicks.
/// Campaigns have a separate budget: see `limits`.
pub(crate) const MAX_STORED: usize = 4 << 10;
/// About how many bytes the values of a report may take. A report adds up many periods and isn't stored.
pub(crate) const MAX_REPORTED: usize = 32 << 10;

/// What a value describes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub enum Kind {
    /// The site with the link, without `www.`; empty if the browser sent none.
    Referrer = 1,
    /// The visitor's country, as two capital letters (ISO 3166-1).
    Country = 2,
    /// The visitor's first language, such as `en`.
    Language = 3,
    Browser = 4,
    /// The operating system.
    System = 5,
    /// `phone`, `tablet`, `computer` or `tv`.
    Device = 6,
    /// The parameter `utm_source` of the short URL, or else of the target.
    UtmSource = 7,
    /// The parameter `utm_medium`.
    UtmMedium = 8,
    /// The parameter `utm_campaign`.
    UtmCampaign = 9,
    /// The parameter `utm_term`.
    UtmTerm = 10,
    /// The parameter `utm_content`.
    UtmContent = 11,
    /// A code that doesn't exist.
    Code = 12,
    /// [`SCAN`] if the short URL came from a QR code. Other clicks have no value.
    Via = 13,
}

/// The value of [`Kind::Via`] for the scan of a QR code.
pub const SCAN: &str = "qr";
/// An internal kind whose values are a `utm_campaign`, a line break and a `utm_source`. Reports don't list it.
const CAMPAIGN_AND_SOURCE: u8 = 14;

/// How many clicks had each value.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Values {
    /// Sorted by kind and text.
    entries: Vec<Entry>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Entry {
    kind: u8,
    /// `None` is the "others" bucket for all dropped values. With 0 clicks, it only marks its kind as truncated.
    text: Option<Cow<'static, str>>,
    clicks: u64,
}

/// The kind and text of an entry, and its clicks.
type Borrowed<'a> = ((u8, Option<&'a [u8]>), u64);

/// The most frequent values of a kind.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Ranking {
    /// The values with their clicks, the most frequent first.
    pub top: Vec<(String, u64)>,
    /// The clicks with other values.
    pub others: u64,
    /// Whether rare values were dropped for lack of space. Some clicks of any value in `top` may then be in `others`.
    pub is_cut: bool,
}

impl Kind {
    pub const ALL: [Self; 13] = [
        Self::Referrer,
        Self::Country,
        Self::Language,
        Self::Browser,
        Self::System,
        Self::Device,
        Self::UtmSource,
        Self::UtmMedium,
        Self::UtmCampaign,
        Self::UtmTerm,
        Self::UtmContent,
        Self::Code,
        Self::Via,
    ];

    /// The name in requests and responses.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Referrer => "referrer",
            Self::Country => "country",
            Self::Language => "language",
            Self::Browser => "browser",
            Self::System => "system",
            Self::Device => "device",
            Self::UtmSource => "utm_source",
            Self::UtmMedium => "utm_medium",
            Self::UtmCampaign => "utm_campaign",
            Self::UtmTerm => "utm_term",
            Self::UtmContent => "utm_content",
            Self::Code => "code",
            Self::Via => "via",
        }
    }
}

impl Entry {
    /// Copies a borrowed entry. A text that isn't valid UTF-8 goes to the "others" bucket.
    fn own(((kind, text), clicks): Borrowed<'_>) -> Self {
        let text = text.and_then(|text| String::from_utf8(text.to_owned()).ok());
        Self { kind, text: text.map(Cow::Owned), clicks }
    }

    fn borrowed(&self) -> Borrowed<'_> {
        ((self.kind, self.text.as_deref().map(str::as_bytes)), self.clicks)
    }

    /// The approximate size of the stored entry, in bytes.
    fn size(&self) -> usize {
        4 + self.text.as_ref().map_or(0, |text| text.len())
    }
}

impl Values {
    /// Counts a click with this value. A long one is cut.
    pub fn count(&mut self, kind: Kind, text: impl Into<Cow<'static, str>>) {
        let mut text = text.into();
        if text.len() > MAX_LENGTH {
            text = cut(&text).to_owned().into();
        }
        self.count_entry(kind as u8, text);
    }

    /// Counts a click for a source within a campaign. Neither has a line break.
    pub fn count_source_of_campaign(&mut self, campaign: &str, source: &str) {
        self.count_entry(CAMPAIGN_AND_SOURCE, format!("{}\n{}", cut(campaign), cut(source)).into());
    }

    fn count_entry(&mut self, kind: u8, text: Cow<'static, str>) {
        let before = self.entries.len();
        self.add(kind, Some(text), 1);
        if self.entries.len() > before {
            self.limit(MAX_STORED);
        }
    }

    /// Adds the clicks of `others`. If the values then take more than `max_size` bytes, rare ones are counted together.
    pub fn merge(&mut self, others: &Self, max_size: usize) {
        let entries = others.entries.iter().map(|entry| (entry.borrowed(), entry));
        self.add_sorted(entries, Entry::clone, max_size);
    }

    /// Like [`Self::merge`], but from the stored form, for a report. Only new values are validated and copied.
    /// Truncated `bytes` add nothing, and a text that isn't valid UTF-8 goes to the "others" bucket.
    pub fn merge_stored(&mut self, bytes: &[u8], max_size: usize) {
        if let Some(entries) = read_entries_up_to(bytes, CAMPAIGN_AND_SOURCE - 1) {
            self.add_sorted(entries.into_iter().map(|entry| (entry, entry)), Entry::own, max_size);
        }
    }

    /// Merges the sorted `others` into the entries in one pass. `own` creates the entry for a new value.
    fn add_sorted<'a, T>(
        &mut self,
        others: impl Iterator<Item = (Borrowed<'a>, T)>,
        own: impl Fn(T) -> Entry,
        max_size: usize,
    ) {
        let (known, mut at) = (self.entries.len(), 0);
        for ((value, clicks), other) in others {
            let mut order = Ordering::Greater;
            while at < known {
                order = self.entries[at].borrowed().0.cmp(&value);
                if order.is_ge() {
                    break;
                }
                at += 1;
            }
            if order.is_eq() {
                self.entries[at].clicks += clicks;
                at += 1;
            } else {
                self.entries.push(own(other));
            }
        }
        if self.entries.len() > known {
            self.combine();
            self.limit(max_size);
        }
    }

    /// Subtracts clicks that were added before. Clicks of a dropped value come out of the "others" bucket.
    pub fn subtract(&mut self, removed: &Self) {
        for Entry { kind, text, clicks } in &removed.entries {
            let mut left = *clicks;
            for text in [text, &None] {
                if let Ok(at) = self.entries.binary_search_by(|entry| (entry.kind, &entry.text).cmp(&(*kind, text))) {
                    let taken = left.min(self.entries[at].clicks);
                    self.entries[at].clicks -= taken;
                    left -= taken;
                }
            }
        }
        let mut counted: Vec<u8> =
            self.entries.iter().filter(|entry| entry.clicks > 0).map(|entry| entry.kind).collect();
        counted.dedup();
        self.entries.retain(|entry| entry.clicks > 0 || entry.text.is_none() && counted.contains(&entry.kind));
    }

    /// See [`Ranking::is_cut`].
    pub fn is_cut(&self, kind: Kind) -> bool {
        self.entries.binary_search_by(|entry| entry.borrowed().0.cmp(&(kind as u8, None))).is_ok()
    }

    /// Whether this is filtered by one `utm_campaign` whose count may be too low, because rare campaigns were dropped
    /// for lack of space.
    pub(crate) fn is_of_cut_campaign(&self) -> bool {
        self.entries.iter().any(|entry| entry.kind == Kind::UtmCampaign as u8 && entry.clicks == 0)
    }

    pub(crate) fn mark_campaign_as_cut(&mut self) {
        self.add(Kind::UtmCampaign as u8, None, 0);
        self.add(Kind::UtmSource as u8, None, 0);
    }

    /// The clicks with this value, in any letter case.
    pub fn clicks_with(&self, kind: Kind, value: &str) -> u64 {
        clicks_with(self.entries.iter().map(Entry::borrowed), kind, value)
    }

    /// Reads the clicks of `campaign` from the stored form, ignoring case. The returned values have the campaign's
    /// sources if `wants_sources`, and mark whether campaigns or sources were truncated.
    pub fn stored_campaign(bytes: &[u8], campaign: &str, wants_sources: bool) -> (u64, Self) {
        let campaign = cut(campaign);
        let campaigns = read_entries(Self::stored_of_kind(bytes, Kind::UtmCampaign)).unwrap_or_default();
        let (people, mut values) =
            (clicks_with(campaigns.iter().copied(), Kind::UtmCampaign, campaign), Self::default());
        if campaigns.iter().any(|((_, text), _)| text.is_none()) {
            values.mark_campaign_as_cut();
        }
        if people == 0 || !wants_sources {
            return (people, values);
        }
        for ((_, text), clicks) in read_entries(part_of_kind(bytes, CAMPAIGN_AND_SOURCE)).into_iter().flatten() {
            match text.and_then(|text| std::str::from_utf8(text).ok()?.split_once('\n')) {
                Some((its, source)) if is_same(its, campaign) => {
                    values.add(Kind::UtmSource as u8, Some(source.to_owned().into()), clicks);
                }
                Some(_) => {}
                None => values.add(Kind::UtmSource as u8, None, 0),
            }
        }
        (people, values)
    }

    /// The part of the stored form that has the values of one kind.
    pub fn stored_of_kind(bytes: &[u8], kind: Kind) -> &[u8] {
        part_of_kind(bytes, kind as u8)
    }

    /// The most frequent values of a kind, at most `limit`. Equally frequent ones are in alphabetical order.
    pub fn ranking(&self, kind: Kind, limit: usize) -> Ranking {
        let mut ranking = Ranking { is_cut: self.is_cut(kind), ..Ranking::default() };
        for entry in self.entries.iter().filter(|entry| entry.kind == kind as u8) {
            match &entry.text {
                Some(text) => ranking.top.push((text.clone().into_owned(), entry.clicks)),
                None => ranking.others = entry.clicks,
            }
        }
        ranking.top.sort_by_key(|(_, clicks)| Reverse(*clicks));
        ranking.others += ranking.top.drain(limit.min(ranking.top.len())..).map(|(_, clicks)| clicks).sum::<u64>();
        ranking
    }

    /// The size of the stored form, in bytes.
    pub fn size(&self) -> usize {
        self.entries.iter().map(Entry::size).sum()
    }

    /// About how many bytes the values take in memory.
    pub fn memory(&self) -> usize {
        self.size() + self.entries.capacity() * size_of::<Entry>()
    }

    fn add(&mut self, kind: u8, text: Option<Cow<'static, str>>, clicks: u64) {
        let value = (kind, text.as_deref().map(str::as_bytes));
        match self.entries.binary_search_by(|entry| entry.borrowed().0.cmp(&value)) {
            Ok(at) => self.entries[at].clicks += clicks,
            Err(at) => self.entries.insert(at, Entry { kind, text, clicks }),
        }
    }

    /// Sorts the entries, and adds up those with the same value.
    fn combine(&mut self) {
        self.entries.sort_by(|one, other| (one.kind, &one.text).cmp(&(other.kind, &other.text)));
        self.entries.dedup_by(|next, kept| {
            let is_same = next.kind == kept.kind && next.text == kept.text;
            if is_same {
                kept.clicks += next.clicks;
            }
            is_same
        });
    }

    /// The stored form: for each value its kind, its length plus 1 (0 stands for other values), its text, and its
    /// clicks.
    ///
    /// # Panics
    /// Never, because values are short.
    pub fn to_bytes(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(self.size());
        for entry in &self.entries {
            let text = entry.text.as_deref();
            let length = text.map_or(0, |text| text.len() + 1);
            bytes.push(entry.kind);
            bytes.push(u8::try_from(length).expect("values are short"));
            bytes.extend_from_slice(text.unwrap_or_default().as_bytes());
            write_number(&mut bytes, entry.clicks);
        }
        bytes
    }

    /// Reads the stored form. `None` if it is damaged.
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let own = |((kind, text), clicks): Borrowed<'_>| {
            let text = text.map(std::str::from_utf8).transpose().ok()?;
            Some(Entry { kind, text: text.map(|text| Cow::Owned(text.to_owned())), clicks })
        };
        let entries = read_entries(bytes).filter(|entries| entries.is_sorted_by(|one, next| one.0 < next.0))?;
        Some(Self { entries: entries.into_iter().map(own).collect::<Option<_>>()? })
    }
}

fn clicks_with<'a>(entries: impl Iterator<Item = Borrowed<'a>>, kind: Kind, value: &str) -> u64 {
    let fits = |text| std::str::from_utf8(text).is_ok_and(|text| is_same(text, value));
    entries.filter(|((its, text), _)| *its == kind as u8 && text.is_some_and(fits)).map(|(_, clicks)| clicks).sum()
}

fn is_same(text: &str, other: &str) -> bool {
    if text.is_ascii() && other.is_ascii() {
        text.trim().eq_ignore_ascii_case(other.trim())
    } else {
        caseless(text) == caseless(other)
    }
}

/// Whether a value may be only the beginning of what was counted, or is too long to be stored whole. Cutting doesn't
/// split a character, so a cut value ends less than one character before the limit.
pub fn is_shortened(value: &str) -> bool {
    let widest = value.chars().map(char::len_utf8).max().unwrap_or(0);
    value.len() + widest > MAX_LENGTH
}

/// A value as the statistics know it, with `…` if that may be only its beginning.
pub fn marked(value: &str) -> String {
    if is_shortened(value) { format!("{}…", cut(value)) } else { value.to_owned() }
}

fn cut(text: &str) -> &str {
    &text[..text.floor_char_boundary(MAX_LENGTH)]
}

fn part_of_kind(bytes: &[u8], kind: u8) -> &[u8] {
    let from = skip_while(bytes, |other| other < kind);
    &from[..from.len() - skip_while(from, |other| other == kind).len()]
}

fn read_entries(bytes: &[u8]) -> Option<Vec<Borrowed<'_>>> {
    read_entries_up_to(bytes, u8::MAX)
}

fn read_entries_up_to(mut bytes: &[u8], last_kind: u8) -> Option<Vec<Borrowed<'_>>> {
    let mut entries = Vec::with_capacity(bytes.len() / 4);
    while let Some((entry, rest)) = read_entry(bytes) {
        if entry.0.0 > last_kind {
            return Some(entries);
        }
        entries.push(entry);
        bytes = rest;
    }
    bytes.is_empty().then_some(entries)
}

/// Skips the leading entries whose kind satisfies `fits`, and returns the remaining bytes.
fn skip_while(mut bytes: &[u8], fits: impl Fn(u8) -> bool) -> &[u8] {
    while let Some((_, rest)) = read_entry(bytes).filter(|(((kind, _), _), _)| fits(*kind)) {
        bytes = rest;
    }
    bytes
}

/// The first entry, and what follows it.
fn read_entry(bytes: &[u8]) -> Option<(Borrowed<'_>, &[u8])> {
    let (value, clicks, rest) = split_entry(bytes)?;
    Some(((kind_and_text(value), clicks), rest))
}

/// Splits off the first stored entry. Returns (the bytes of its kind, length and text; its clicks; the rest).
fn split_entry(bytes: &[u8]) -> Option<(&[u8], u64, &[u8])> {
    let length = usize::from(*bytes.get(1)?).saturating_sub(1);
    let (value, rest) = bytes.split_at_checked(2 + length)?;
    let (clicks, rest) = read_number(rest)?;
    Some((value, clicks, rest))
}

fn kind_and_text(value: &[u8]) -> (u8, Option<&[u8]>) {
    (value[0], (value[1] > 0).then(|| &value[2..]))
}

/// Writes 7 bits in each byte, the lowest first. The highest bit says that more follow.
fn write_number(bytes: &mut Vec<u8>, mut number: u64) {
    while number > 0x7f {
        bytes.push(number.to_le_bytes()[0] | 0x80);
        number >>= 7;
    }
    bytes.push(number.to_le_bytes()[0]);
}

fn read_number(bytes: &[u8]) -> Option<(u64, &[u8])> {
    let mut number = 0;
    for (at, byte) in bytes.iter().enumerate().take(9) {
        number |= u64::from(byte & 0x7f) << (7 * at);
        if byte & 0x80 == 0 {
            return Some((number, &bytes[at + 1..]));
        }
    }
    None
}
