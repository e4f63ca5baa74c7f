//! Reads the rows of an input one by one, each with its create request.

use std::fmt;
use std::io::Read;
use std::sync::Arc;

use stint_model::links::target_url::TargetUrl;

use super::claims::Claims;
use super::convert::Converter;
use super::domains::Domains;
use super::notes::Note;
use super::objects::Objects;
use super::options::Options;
use super::row::Row;
use super::summary::Layout;
use super::table_rows::{TableRows, comment, has_comment_mark};
use crate::address::begins_with_file;
use crate::hint::Hint;
use crate::plan::mapped::MappedRecords;
use crate::plan::{Content, Description, Position};
use crate::refusal::{ReadError, Refusal, Stop};

/// Streams the rows of an input. It reads ahead as little as possible, so a slow pipe doesn't delay rows.
pub struct Reader {
    input: MappedRecords,
    objects: Objects,
    table_rows: TableRows,
    has_failed: bool,
    unit: &'static str,
    /// In an update, the names of the rows so far.
    earlier_rows: Option<Claims>,
    domains: Arc<Domains>,
}

impl Reader {
    /// Recognises the input from its beginning.
    ///
    /// # Errors
    /// [`ReadError`] if it can't be read, or can be read in several ways.
    pub fn open(input: impl Read + Send + 'static, options: &Options) -> Result<Self, ReadError> {
        let mut objects = Objects::new(options);
        let mut input = MappedRecords::open(input, &options.for_format())?;
        let above_header = input.records.above_header();
        if let Some(mapping) = input.table_mapping() {
            objects.converter.survey.use_columns(mapping);
            for (line, cells) in &above_header {
                objects.converter.survey.collect_headings(*line, mapping, cells);
            }
        }
        Ok(Self {
            unit: input.records.describe().unit,
            earlier_rows: options.update.then(Claims::default),
            domains: Arc::new(options.domains.clone()),
            input,
            objects,
            table_rows: TableRows::new(options),
            has_failed: false,
        })
    }

    /// What the input was recognised as. JSON and SQL show their columns only with their rows.
    pub fn layout(&self) -> Layout {
        let Description { format, kind, unit, remarks, encoding } = self.input.records.describe();
        let mut layout = Layout { remarks, ..self.objects.describe(format, &kind, unit) };
        if let Some(encoding) = encoding {
            layout.source = Hint::OtherEncoding.after(format!("{}, in {}", layout.source, encoding.name()));
        }
        layout
    }

    /// The user's options, completed with what was detected from the rows so far, such as the date order.
    pub(super) fn settled(&self) -> Options {
        let Converter { options, dates, names, survey, .. } = &self.objects.converter;
        Options {
            dates: options.dates.or(dates.settled()),
            has_one_folder: options.has_one_folder || names.have_one_folder(),
            encoding: options.encoding.or_else(|| self.input.records.settled_encoding()),
            columns: options.columns.iter().cloned().chain(survey.extra_names.dropped()).collect(),
            related: Arc::new(self.input.records.related()),
            ..options.clone()
        }
    }

    /// Everything that the user has to decide before the import can begin.
    pub(super) fn doubts(&self) -> Vec<Stop> {
        let Converter { survey, unsettled, .. } = &self.objects.converter;
        let all = survey.doubts().into_iter().chain(unsettled.iter().cloned());
        all.map(|(line, refusal)| Stop { place: format!("{} {line}", self.unit), refusal }).collect()
    }

    pub(super) const fn has_history(&self) -> bool {
        self.objects.converter.has_history
    }

    fn read(&mut self) -> Result<Option<Row>, ReadError> {
        let Self { input, objects, table_rows, .. } = self;
        let is_table = input.records.header().is_some();
        let is_workbook = input.records.is_workbook();
        input.next(|Position { number, end, size }, content| {
            let row = match content {
                Ok(Content::Cells { columns, cells, loses_wildcard }) => {
                    let mut row = if is_table {
                        table_rows.row(&mut objects.converter, number, columns, &cells)
                    } else {
                        objects.converter.row(number, columns, &cells)
                    };
                    if loses_wildcard {
                        row.notes.push(Note::Wildcard);
                    }
                    if is_workbook { explain_hyperlink(row) } else { row }
                }
                Ok(Content::Malformed { columns, cells, refusal }) => {
                    TableRows::malformed(&mut objects.converter, number, columns, &cells, refusal)
                }
                Ok(Content::Object(text, _)) if has_comment_mark(text) && !text.contains("://") => comment(),
                Ok(Content::Object(text, format)) => objects.read(number, text, format),
                Ok(Content::Url(url)) => objects.of_url(url),
                Ok(Content::Nothing) => Row::new(Ok(None)),
                Err(refusal) => Row::new(Err(refusal)),
            };
            row.at(number, end, size)
        })
    }
}

impl Iterator for Reader {
    type Item = Result<Row, ReadError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.has_failed {
            return None;
        }
        let row = self.read();
        self.has_failed = row.is_err();
        Some(row.transpose()?.map(|mut row| {
            // The server would take `prices.html` for a host.
            if let Some(path) =
                row.text("url").map(str::trim).filter(|url| begins_with_file(url)).map(|url| format!("/{url}"))
            {
                row.requests_mut().for_each(|request| request.set("url", path.as_str()));
            }
            if row.text("url").is_some_and(|url| url.contains(char::REPLACEMENT_CHARACTER)) {
                let cause = "the target has a damaged character, shown as \u{fffd}; correct it in the file";
                row.refuse(Refusal { column: row.column_of("url"), ..Refusal::new(422, "invalid-url", cause) });
            }
            let mut row = self.objects.converter.options.chains.apply(row);
            if let Some(earlier) = &mut self.earlier_rows {
                row.is_update = true;
                row.domains = Some(Arc::clone(&self.domains));
                earlier.guard_earlier_rows(&mut row, self.unit);
            }
            if let Err(refusal) = &row.link {
                self.objects.converter.note_unsettled(row.line, refusal);
            }
            row
        }))
    }
}

impl fmt::Debug for Reader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Reader").field(&self.layout()).finish()
    }
}

/// Refuses a row of a workbook whose target is a text such as "Our shop", which may have a hyperlink.
fn explain_hyperlink(mut row: Row) -> Row {
    let url = row.link.iter().flatten().find_map(|link| link.get("url")?.as_str());
    if let Some(error) = url
        .filter(|url| !url.is_empty() && !url.starts_with('/') && !url.contains("://"))
        .and_then(|url| url.parse::<TargetUrl>().err())
    {
        let cause = format!("{error}; a cell's hyperlink isn't read, so write the address as its text");
        row.link = Err(Refusal { column: row.column_of("url"), ..Refusal::new(422, "invalid-url", cause) });
    }
    row
}
