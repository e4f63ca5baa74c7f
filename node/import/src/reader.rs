//! Recognises an input and reads its rows one by one.

use std::borrow::Cow;
use std::fmt;
use std::io::Read;
use std::sync::Arc;

use stint_model::domain::target_url::TargetUrl;

use super::columns::{Mapping, plain};
use super::convert::Converter;
use super::database::OtherTables;
use super::hint::{Hint, Message};
use super::json::{Document, is_document};
use super::lines::{Line, LineReader};
use super::objects::Objects;
use super::options::{Format, Options};
use super::row::{ReadError, Refusal, Remedy, Row, Stop};
use super::shape::{Shape, holds_two_urls};
use super::spaced::may_have_name;
use super::sql::{Dump, Values, is_dump};
use super::summary::Layout;
use super::text::{self, Charset, Opened, first_line};
use super::{MAX_ROW, xlsx};

/// The rows of an input. It reads no further than it must, so the rows of a slow stream don't wait for later ones.
pub struct Reader {
    source: Source,
    objects: Objects,
    charset: Charset,
    /// The sheet of a workbook, and the names of the others.
    sheets: Option<(String, Vec<String>)>,
    has_failed: bool,
}

enum Source {
    Lines(LineReader, Shape),
    Json(Document),
    Sql(Dump),
}

impl Reader {
    /// Recognises the input from its beginning.
    ///
    /// # Errors
    /// [`ReadError`] if it can't be read, or can be read in several ways.
    pub fn open(input: impl Read + Send + 'static, options: &Options) -> Result<Self, ReadError> {
        let (input, head, format, sheets) = match (text::open(input)?, options.format) {
            (Opened::Zip(input), _) => {
                let xlsx::Sheet { name, text, others } = xlsx::read(input, options)?;
                (text::prepend(Vec::new(), text), Vec::new(), Format::Xlsx, Some((name, others)))
            }
            (Opened::Text(..), Format::Xlsx) => {
                return Err(ReadError::unreadable(Hint::DetectFormat.after("the input is no xlsx workbook")));
            }
            (Opened::Text(input, head), Format::Auto) => {
                let format = detect(&head)?;
                (input, head, format, None)
            }
            (Opened::Text(input, head), format) => (input, head, format, None),
        };
        let mut objects = Objects::new(options);
        let source = match format {
            Format::Json => Source::Json(Document::new(input, &options.columns)?),
            Format::Sql => Source::Sql(Dump::new(input, &options.columns)?),
            _ => {
                let mut lines = LineReader::new(input, &head);
                let shape = Shape::find(format, options, &mut lines)?;
                if let Shape::Table(table, _) = &shape {
                    check_choices(&table.mapping, options)?;
                    objects.converter.use_columns(&table.mapping);
                }
                Source::Lines(lines, shape)
            }
        };
        let charset = Charset::new(options.encoding.filter(|_| sheets.is_none()));
        Ok(Self { source, objects, charset, sheets, has_failed: false })
    }

    /// What the input was recognised as. JSON and SQL show their columns only with their rows.
    pub fn layout(&self) -> Layout {
        let mut remarks = Vec::new();
        let (format, kind, unit) = match (&self.source, &self.sheets) {
            (_, Some((name, others))) => {
                if !others.is_empty() {
                    remarks.push(Hint::ChooseSheet.after(format!("sheets not imported: {}", others.join(", "))));
                }
                (Format::Xlsx, format!("sheet \"{name}\" of a workbook"), "row")
            }
            (Source::Lines(_, Shape::Urls { .. }), _) => (Format::Text, "a list of URLs".to_owned(), "line"),
            (Source::Lines(_, Shape::Ndjson), _) => (Format::Ndjson, "NDJSON".to_owned(), "line"),
            (Source::Lines(_, Shape::Table(table, _)), _) => {
                let separators = match table.delimiter {
                    b',' => "commas",
                    b';' => "semicolons",
                    b'|' => "bars",
                    _ => "tabs",
                };
                (Format::Csv, format!("CSV separated by {separators}"), "line")
            }
            (Source::Lines(_, Shape::Spaced(spaced)), _) => {
                let kind = if spaced.is_redirects { "a _redirects file" } else { "a list of names and URLs" };
                (Format::Csv, kind.to_owned(), "line")
            }
            (Source::Json(document), _) => {
                remarks.extend(document.remark().map(Message::from));
                (Format::Json, "JSON".to_owned(), "link")
            }
            (Source::Sql(_), _) => (Format::Sql, "SQL dump".to_owned(), "link"),
        };
        remarks.extend(self.other_tables().and_then(OtherTables::remark).map(Message::from));
        if let Source::Lines(_, Shape::Table(_, Some(header))) = &self.source {
            remarks.push(format!("the text above the header row in {unit} {header} is not imported").into());
        }
        let mut layout = Layout { remarks, ..self.objects.describe(format, &kind, unit) };
        if let Some(encoding) = self.charset.used() {
            layout.source = Hint::OtherEncoding.after(format!("{}, in {}", layout.source, encoding.name()));
        }
        layout
    }

    /// The options, with those that the rows so far have settled.
    pub(super) fn settled(&self) -> Options {
        let Converter { options, dates, names, seconds, .. } = &self.objects.converter;
        Options {
            dates: options.dates.or(dates.settled()),
            folder: options.folder.or_else(|| names.settled()),
            encoding: options.encoding.or_else(|| self.charset.settled()),
            columns: options.columns.iter().cloned().chain(seconds.dropped()).collect(),
            related: self.other_tables().map(|tables| Arc::new(tables.related.clone())).unwrap_or_default(),
            ..options.clone()
        }
    }

    const fn other_tables(&self) -> Option<&OtherTables> {
        match &self.source {
            Source::Lines(..) => None,
            Source::Json(document) => Some(&document.others),
            Source::Sql(dump) => Some(&dump.others),
        }
    }

    /// Why the import must not begin, if a column that isn't imported seems to have names or protection.
    pub(super) fn doubt(&self) -> Option<Stop> {
        self.objects.converter.doubt().map(|(line, refusal)| self.stop(line, refusal))
    }

    pub(super) fn stop(&self, line: u64, refusal: Refusal) -> Stop {
        Stop { place: format!("{} {line}", self.layout().unit), refusal }
    }

    pub(super) const fn has_history(&self) -> bool {
        self.objects.converter.has_history
    }

    fn read(&mut self) -> Result<Option<Row>, ReadError> {
        let Self { source, objects, charset, sheets, .. } = self;
        let refused = |refusal| Row::new(Err(refusal));
        Ok(match source {
            Source::Lines(lines, shape) => next_line(lines, shape)?.map(|Line { number, end, bytes }| {
                let text = decode(charset, &bytes)
                    .map(|text| if sheets.is_some() { Cow::Owned(text.replace(xlsx::LINE_BREAK, "\n")) } else { text });
                let row = text.and_then(|text| read_line(objects, shape, number, &text));
                let row = if sheets.is_some() { row.map(explain_hyperlink) } else { row };
                row.unwrap_or_else(refused).at(number, end, bytes.len())
            }),
            Source::Json(document) => document.next()?.map(|(bytes, end)| {
                let row = decode(charset, &bytes).map(|text| objects.read(document.count, &text, Format::Json));
                row.unwrap_or_else(refused).at(document.count, end, bytes.len())
            }),
            Source::Sql(dump) => dump.next()?.map(|values| {
                let row = read_values(&mut objects.converter, charset, dump.count, &values);
                row.unwrap_or_else(refused).at(dump.count, dump.scanner.offset, values.size)
            }),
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
        Some(row.transpose()?.map(|row| self.objects.converter.options.chains.apply(row)))
    }
}

impl fmt::Debug for Reader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Reader").field(&self.layout()).finish()
    }
}

/// [`Format::Auto`] for an input of lines.
fn detect(head: &[u8]) -> Result<Format, ReadError> {
    let (first_line, _) = first_line(head);
    let line = first_line.to_ascii_lowercase();
    if ["<?xml", "<!doctype", "<html", "<table"].iter().any(|start| line.starts_with(start.as_bytes())) {
        return Err(ReadError::unreadable("the input is XML or a web page; export the links as CSV".to_owned()));
    }
    Ok(match () {
        () if is_document(head) => Format::Json,
        () if is_dump(head) => Format::Sql,
        () => Format::Auto,
    })
}

/// Refuses a choice for a column that doesn't exist.
fn check_choices(mapping: &Mapping, options: &Options) -> Result<(), ReadError> {
    let names: Vec<_> = mapping.columns.iter().map(|column| column.name.as_str()).collect();
    match options.columns.iter().find(|(chosen, _)| names.iter().all(|name| plain(name) != plain(chosen))) {
        Some((chosen, _)) => {
            Err(ReadError::unreadable(format!("the table has no column \"{chosen}\", only: {}", names.join(", "))))
        }
        None => Ok(()),
    }
}

fn next_line(lines: &mut LineReader, shape: &Shape) -> Result<Option<Line>, ReadError> {
    if let Shape::Table(table, _) = shape {
        return Ok(table.next_row(lines)?);
    }
    while let Some(line) = lines.next()? {
        if *shape == Shape::Ndjson || !line.bytes.trim_ascii_start().starts_with(b"#") {
            return Ok(Some(line));
        }
    }
    Ok(None)
}

fn decode<'a>(charset: &mut Charset, bytes: &'a [u8]) -> Result<Cow<'a, str>, Refusal> {
    if bytes.len() > MAX_ROW { Err(Refusal::too_long()) } else { charset.decode(bytes) }
}

fn read_line(objects: &mut Objects, shape: &Shape, number: u64, text: &str) -> Result<Row, Refusal> {
    match shape {
        Shape::Urls { named: false } if holds_two_urls(text) => {
            let cause = Hint::CellsOrOneUrl.after("the line has two URLs");
            Err(Refusal::new(422, "invalid-url", cause))
        }
        Shape::Urls { named: false } if may_have_name(text) => {
            Err(Refusal::invalid("this can be a URL with a space, or a URL and its name").with(Remedy::Format))
        }
        Shape::Spaced(spaced) => spaced.row(&mut objects.converter, number, text),
        Shape::Urls { .. } => Ok(objects.of_url(text)),
        Shape::Ndjson => Ok(objects.read(number, text, Format::Ndjson)),
        Shape::Table(table, _) => Ok(match table.read(text)? {
            Some(cells) => objects.converter.row(number, &table.mapping, &cells),
            None => Row::new(Ok(None)),
        }),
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

fn read_values(converter: &mut Converter, charset: &mut Charset, number: u64, values: &Values) -> Result<Row, Refusal> {
    let Values { mapping, cells, size } = values;
    if *size > MAX_ROW {
        return Err(Refusal::too_long());
    }
    if cells.len() != mapping.columns.len() {
        let (cells, columns) = (cells.len(), mapping.columns.len());
        let cause = format!("the row has {cells} values for {columns} columns; dump the table with its CREATE TABLE");
        return Err(Refusal::invalid(cause));
    }
    let cells: Vec<_> = cells.iter().map(|cell| charset.decode(cell)).collect::<Result<_, _>>()?;
    Ok(converter.row(number, mapping, &cells))
}
