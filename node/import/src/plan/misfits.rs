//! Watches a column that is imported only because of a heading with several meanings: `code` can be a name, or an HTTP
//! status.

use super::columns::{Column, Mapping};
use super::headings::words;
use super::products::Product;
use crate::field::{Field, is_among, plain};
use crate::refusal::{Refusal, Remedy, quote};

/// If a heading has one of these words, `start_date` and `end_date` may be the dates of an event, not of the link.
const OCCASIONS: &str = "event conference course webinar workshop session venue trip tour";

#[derive(Debug)]
pub(super) struct Misfit {
    meaning: OtherMeaning,
    /// How many cells don't fit the column's assumed field (such as `301` as a link name), minus how many do.
    surplus: i64,
    /// The row number and text of the first cell that doesn't fit the column's assumed field.
    first: Option<(u64, String)>,
}

#[derive(Debug)]
enum OtherMeaning {
    HttpStatus,
    /// Ordinary text, such as a street under `address`.
    Text,
    CampaignSource {
        has_other_part: bool,
    },
    /// The date of an event, not of the link. Holds the heading of the event's column.
    DateOf(String),
}

impl Misfit {
    /// Starts checking a column with an ambiguous heading. `None` if the heading has only one meaning.
    pub(super) fn watch(column: &Column, mapping: &Mapping) -> Option<Self> {
        let meaning = match (&*plain(&column.name), column.field) {
            ("code", Field::Alias) => OtherMeaning::HttpStatus,
            _ if mapping.product.is_some_and(|product| product != Product::Kutt) => return None,
            ("address" | "key" | "keyword", Field::Alias) => OtherMeaning::Text,
            ("source", Field::Alias) => OtherMeaning::CampaignSource {
                has_other_part: ["medium", "campaignname"].iter().any(|part| mapping.find_named(part).is_some()),
            },
            ("startdate" | "startsat", Field::ValidFrom) | ("enddate" | "endsat", Field::ExpiresAt) => {
                let is_occasion = |other: &&Column| words(&other.name).iter().any(|word| is_among(word, OCCASIONS));
                OtherMeaning::DateOf(mapping.columns.iter().find(is_occasion)?.name.clone())
            }
            _ => return None,
        };
        Some(Self { meaning, surplus: 0, first: None })
    }

    pub(super) fn examine(&mut self, line: u64, cell: &str, target: &str) {
        let fits = match &self.meaning {
            OtherMeaning::HttpStatus => is_among(cell, "301 302 303 307 308 404 410"),
            OtherMeaning::Text => cell.contains(' '),
            OtherMeaning::CampaignSource { has_other_part } => {
                !cell.contains('/') && (*has_other_part || target.contains(&format!("utm_source={cell}")))
            }
            OtherMeaning::DateOf(_) => true,
        };
        self.surplus += if fits { 1 } else { -1 };
        if fits {
            self.first.get_or_insert_with(|| (line, cell.to_owned()));
        }
    }

    /// If most cells don't fit `field`, such as HTTP statuses under the heading `code`: the first such
    /// row, and its error.
    pub(super) fn verdict(&self, heading: &str, field: Field) -> Option<(u64, Refusal)> {
        if self.surplus <= 0 {
            return None;
        }
        let (line, cell) = self.first.as_ref()?;
        let meaning = match &self.meaning {
            OtherMeaning::HttpStatus => "an HTTP status, and not the name".to_owned(),
            OtherMeaning::Text => "ordinary text, and not the name".to_owned(),
            OtherMeaning::CampaignSource { .. } => "the source of a campaign, and not the name".to_owned(),
            OtherMeaning::DateOf(occasion) => format!("a date of the {}, and not", quote(occasion)),
        };
        let likely: &[Field] = match field {
            Field::ValidFrom => &[Field::Ignore, Field::ValidFrom],
            Field::ExpiresAt => &[Field::Ignore, Field::ExpiresAt],
            _ if matches!(self.meaning, OtherMeaning::CampaignSource { .. }) => {
                &[Field::Ignore, Field::Alias, Field::Utm]
            }
            _ => &[Field::Ignore, Field::Alias],
        };
        let refusal = Refusal::invalid(format!("{} seems to be {meaning} of the link", quote(cell)));
        Some((*line, refusal.in_column(heading).with(Remedy::Column(heading.to_owned(), likely))))
    }
}
