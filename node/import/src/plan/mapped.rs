//! Reads the records of an input, each with the mapping from its columns to fields.

use std::io::Read;
use std::sync::Arc;

use super::columns::Mapping;
use crate::formats::header::Header;
use crate::formats::records::{Content, Position, Records};
use crate::formats::settings::Settings;
use crate::refusal::{ReadError, Refusal};

pub(crate) struct MappedRecords {
    pub(crate) records: Records,
    last: LastHeader,
}

/// The latest header and its mapping. All rows of a table share them.
#[derive(Default)]
struct LastHeader(Option<(Arc<Header>, Arc<Mapping>)>);

impl LastHeader {
    fn map(&mut self, header: &Arc<Header>) -> &Arc<Mapping> {
        self.0.take_if(|(last, _)| !Arc::ptr_eq(last, header));
        let (_, mapping) = self.0.get_or_insert_with(|| {
            let mut mapping = Mapping::new(&header.names, &header.choices);
            if !header.implied.is_empty() {
                mapping.implied = header.implied;
            }
            (Arc::clone(header), Arc::new(mapping))
        });
        mapping
    }
}

impl MappedRecords {
    pub(crate) fn open(input: impl Read + Send + 'static, settings: &Settings) -> Result<Self, ReadError> {
        Ok(Self { records: Records::open(input, settings)?, last: LastHeader::default() })
    }

    /// The mapping of a table, which is known before its first row.
    pub(crate) fn table_mapping(&mut self) -> Option<&Arc<Mapping>> {
        Some(self.last.map(self.records.header()?))
    }

    /// Passes the next record to `convert`. `None` at the end of the input.
    pub(crate) fn next<T>(
        &mut self,
        convert: impl FnOnce(Position, Result<Content<'_, Mapping>, Refusal>) -> T,
    ) -> Result<Option<T>, ReadError> {
        self.records.next(|position, content| {
            let mapped = content.map(|content| match content {
                Content::Cells { columns, cells, loses_wildcard } => {
                    Content::Cells { columns: self.last.map(columns), cells, loses_wildcard }
                }
                Content::Malformed { columns, cells, refusal } => {
                    Content::Malformed { columns: self.last.map(columns), cells, refusal }
                }
                Content::Object(text, format) => Content::Object(text, format),
                Content::Url(url) => Content::Url(url),
                Content::Nothing => Content::Nothing,
            });
            convert(position, mapped)
        })
    }
}
