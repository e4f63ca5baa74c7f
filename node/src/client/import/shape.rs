//! Detects an input's format from its first lines: a list of URLs, JSON objects, or a table. An ambiguous input is
//! refused.

use std::io;

use tokio::io::AsyncBufRead;

use super::lines::{Line, LineReader, MAX_ROW};
use super::table::{DELIMITERS, Table, cells};
use crate::cli::ImportFormat;
use crate::domain::hosts::is_shortener;

/// How many bytes to examine at most.
const SAMPLE: usize = 64 << 10;

/// How an input is read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Shape {
    /// One URL per line; `#` begins a comment.
    Urls {
        /// Whether the user chose this format. Then a line may contain a second URL.
        named: bool,
    },
    /// One JSON object per line.
    Ndjson,
    /// CSV.
    Table(Table),
}

/// Why an input's format can't be detected.
#[derive(Debug, thiserror::Error)]
pub(super) enum UnclearShape {
    #[error("cannot read the input")]
    Read(#[from] io::Error),
    #[error("line {0} can be one URL or the cells of a table: use --format text or --format csv")]
    Ambiguous(u64),
    #[error(
        "line {0} looks like a table, but its columns have no names: add a header row such as \
         short_url,url,title, or use --format text if each line is one URL"
    )]
    MissingHeader(u64),
}

impl Shape {
    /// Detects the format of `lines`. Afterwards, the next line is the first one to import.
    pub(super) async fn find<R: AsyncBufRead + Unpin>(
        format: ImportFormat,
        lines: &mut LineReader<R>,
    ) -> Result<Self, UnclearShape> {
        let is_table = match format {
            ImportFormat::Text => return Ok(Self::Urls { named: true }),
            ImportFormat::Ndjson => return Ok(Self::Ndjson),
            ImportFormat::Csv => true,
            ImportFormat::Auto => false,
        };
        let mut sample: Vec<(Line, String)> = Vec::new();
        let (mut size, mut has_urls) = (0, false);
        let mut found = None;
        while found.is_none()
            && size < SAMPLE
            && let Some(line) = lines.next().await?
        {
            let text = String::from_utf8_lossy(&line.bytes);
            let text = text.trim_matches(' ').to_owned();
            if !has_urls && let Some(table) = Table::named_by(&text) {
                // Lines above the header row are a title.
                return Ok(Self::Table(table));
            }
            // If the first line of a stream is enough, this doesn't wait for more.
            found = match &*text {
                _ if is_table => None,
                text if sample.is_empty() && text.trim_start().starts_with('{') => Some(Self::Ndjson),
                text if is_one_url(text) && !text.contains(is_delimiter) => Some(Self::Urls { named: false }),
                _ => None,
            };
            size += text.len();
            has_urls |= text.contains("://");
            sample.push((line, text));
        }
        let rows = sample.iter().filter(|(_, text)| !text.starts_with('#'));
        let rows: Vec<(u64, &str)> = rows.map(|(line, text)| (line.number, &**text)).collect();
        let shape = found.map_or_else(|| without_names(&rows, is_table), Ok);
        lines.put_back(sample.into_iter().map(|(line, _)| line));
        shape
    }

    /// The name of the format, as in `--format`.
    pub(super) fn name(&self) -> &'static str {
        match self {
            Self::Urls { .. } => "text",
            Self::Ndjson => "ndjson",
            Self::Table(_) => "csv",
        }
    }

    /// Whether the input can contain codes for links to keep.
    pub(super) fn has_codes(&self) -> bool {
        match self {
            Self::Urls { .. } => false,
            Self::Ndjson => true,
            Self::Table(table) => table.has_codes(),
        }
    }

    /// The next row. Skips comments in a list of URLs, and table rows whose cells are all empty.
    pub(super) async fn next_row<R: AsyncBufRead + Unpin>(
        &self,
        lines: &mut LineReader<R>,
    ) -> io::Result<Option<Line>> {
        while let Some(line) = lines.next().await? {
            match self {
                Self::Urls { .. } if line.bytes.starts_with(b"#") => {}
                Self::Table(table) if table.is_blank(&line.bytes) => {}
                Self::Table(table) => return whole_row(table, line, lines).await.map(Some),
                Self::Urls { .. } | Self::Ndjson => return Ok(Some(line)),
            }
        }
        Ok(None)
    }
}

/// Returns the whole row, with all lines that its quoted cells span. If a quote is never closed, returns only the
/// first line, so that the lines after it are still imported.
async fn whole_row<R: AsyncBufRead + Unpin>(table: &Table, first: Line, lines: &mut LineReader<R>) -> io::Result<Line> {
    let mut row = first.clone();
    let mut read = Vec::new();
    let mut goes_on = table.goes_on(false, &first.bytes);
    while goes_on {
        match lines.next().await? {
            Some(next) if row.bytes.len() + next.bytes.len() < MAX_ROW => {
                goes_on = table.goes_on(true, &next.bytes);
                row.bytes.push(b'\n');
                row.bytes.extend_from_slice(&next.bytes);
                row.end = next.end;
                read.push(next);
            }
            next => {
                lines.put_back(read.into_iter().chain(next));
                return Ok(first);
            }
        }
    }
    Ok(row)
}

/// The format of rows without a header row.
fn without_names(rows: &[(u64, &str)], is_table: bool) -> Result<Shape, UnclearShape> {
    let (above, rows) = rows.split_at(rows.iter().position(|(_, row)| row.contains("://")).unwrap_or(rows.len()));
    if let Some((line, _)) = above.iter().find(|(_, row)| is_table || row.contains(is_delimiter)) {
        return Err(UnclearShape::MissingHeader(*line));
    }
    let Some((line, _)) = rows.first() else { return Ok(Shape::Urls { named: false }) };
    let has_cells =
        |row: &str| row.starts_with('"') || holds_two_urls(row) || row.contains(is_delimiter) && !is_one_url(row);
    let is_table = is_table || rows.iter().any(|(_, row)| has_cells(row));
    let regular: Vec<_> = DELIMITERS.into_iter().filter_map(|delimiter| Grid::read(rows, delimiter)).collect();
    // A single cell counts as a row only if no delimiter splits the lines.
    let is_row = |grid: &&Grid| grid.width() > 1 || is_table && regular.len() == DELIMITERS.len();
    let widest = regular.iter().max_by_key(|grid| grid.width()).filter(is_row);
    match widest.map(Grid::table) {
        Some(Some(table)) if is_table => Ok(Shape::Table(table)),
        _ if is_table => Err(UnclearShape::MissingHeader(*line)),
        Some(_) => Err(UnclearShape::Ambiguous(*line)),
        None => Ok(Shape::Urls { named: false }),
    }
}

/// Rows that all have the same number of cells.
struct Grid {
    delimiter: u8,
    rows: Vec<Vec<String>>,
}

impl Grid {
    fn read(rows: &[(u64, &str)], delimiter: u8) -> Option<Self> {
        let rows: Vec<_> = rows.iter().map(|(_, row)| cells(row.as_bytes(), delimiter)).collect();
        rows.iter().all(|row| row.len() == rows[0].len()).then_some(Self { delimiter, rows })
    }

    fn width(&self) -> usize {
        self.rows[0].len()
    }

    /// The table, if its cells show what the columns are: a target alone, or with a code or a short URL.
    fn table(&self) -> Option<Table> {
        let columns: Vec<_> = (0..self.width()).map(|column| self.column(column)).collect();
        let filled: Vec<_> = columns.iter().copied().flatten().collect();
        let is_known = matches!(filled[..], ["url"] | ["url", "code" | "short_url"] | ["code" | "short_url", "url"]);
        is_known.then_some(Table { delimiter: self.delimiter, columns, ignored: Vec::new() })
    }

    /// What a column contains, judged by its cells; `None` if it is empty.
    fn column(&self, column: usize) -> Option<&'static str> {
        let cells = || self.rows.iter().map(|row| &*row[column]).filter(|cell| !cell.is_empty());
        cells().next()?;
        Some(match () {
            () if cells().all(is_short_url) => "short_url",
            () if cells().all(is_one_url) => "url",
            // Numbers and dates look like codes, but rarely are.
            () if cells().all(is_code) && cells().any(|cell| cell.contains(char::is_alphabetic)) => "code",
            () => "unknown",
        })
    }
}

fn is_delimiter(character: char) -> bool {
    DELIMITERS.map(char::from).contains(&character)
}

/// Whether the whole text may be one URL.
fn is_one_url(text: &str) -> bool {
    let scheme = text.split_once("://").map(|(scheme, _)| scheme);
    scheme.is_some_and(|scheme| !scheme.is_empty() && scheme.bytes().all(|byte| byte.is_ascii_alphabetic()))
        && !text.contains(char::is_whitespace)
}

/// Whether the URL is one of a well-known shortener. For other shorteners, the table needs a header row.
fn is_short_url(text: &str) -> bool {
    let host = text.split_once("://").and_then(|(_, rest)| rest.split('/').next());
    host.is_some_and(is_shortener)
}

fn is_code(text: &str) -> bool {
    text.len() <= 64 && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_' || byte == b'-')
}

/// Whether a line in a list of URLs looks like several cells with one URL each.
pub(super) fn holds_two_urls(line: &str) -> bool {
    line.split(is_delimiter).flat_map(str::split_whitespace).filter(|cell| is_one_url(cell)).count() > 1
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn shape(format: ImportFormat, input: &str) -> Result<Shape, UnclearShape> {
        Shape::find(format, &mut LineReader::new(input.as_bytes())).await
    }

    async fn found(input: &str) -> String {
        match shape(ImportFormat::Auto, input).await {
            Ok(Shape::Urls { .. }) => "urls".to_owned(),
            Ok(Shape::Ndjson) => "ndjson".to_owned(),
            Ok(Shape::Table(table)) => {
                table.columns.iter().map(|column| column.unwrap_or("-")).collect::<Vec<_>>().join(" ")
            }
            Err(UnclearShape::Ambiguous(line)) => format!("ambiguous in {line}"),
            Err(UnclearShape::MissingHeader(line)) => format!("no header in {line}"),
            Err(UnclearShape::Read(error)) => panic!("{error}"),
        }
    }

    #[tokio::test]
    async fn the_format_is_detected_from_all_sampled_lines() {
        for (input, expected) in [
            ("", "urls"),
            ("hello\n", "urls"),
            (" {\"url\":1}", "ndjson"),
            ("http://a/1,2 \nhttp://a/ \n", "urls"),
            ("http://a/{", "urls"),
            ("# {\nhttp://a/\n", "urls"),
            ("http://a/1,2\nhttp://a/\n", "urls"),
            ("http://a/1,2\nhttp://a/1,2,3\n", "urls"),
            ("http://a/1 2\nhttp://a/1\n", "urls"),
            ("http://a/1,2\nhttp://a/3,4\n", "ambiguous in 1"),
            ("# note\n\nhttp://a/1;2.5", "ambiguous in 3"),
            ("http://a/1,Two words\nhttp://a/2,b\n", "no header in 1"),
            ("http://a/1,Two words\nhttp://a/2,b,c\n", "no header in 1"),
            ("http://a/1,http://b/1\n", "no header in 1"),
            ("\"http://a/1\",b\nhttp://a/2,b,c\n", "no header in 1"),
            ("Ziel;Klicks\nhttp://a/1;12\n", "no header in 1"),
            ("http://a/1\t2024-01-31\n", "no header in 1"),
            ("http://a/1\thttp://b/1\n", "no header in 1"),
            ("http://a/1|http://b/1\n", "no header in 1"),
            ("http://bit.ly/1,http://a/1\rhttp://bit.ly/2,http://a/2\r", "no header in 1"),
            ("http://a/1,http://bit.ly/1\n", "url short_url"),
            ("http://bit.ly/1|http://a/1\n", "short_url url"),
            ("http://www.rb.gy/1|http://a/1\n", "short_url url"),
            ("http://bit.ly/1;http://a/1;\n", "short_url url -"),
            ("a,http://a/1\n,http://a/2\n", "code url"),
            ("http://a/1\ta\n", "url code"),
            ("\"http://a/1,2\"\n\"http://a/\"\n", "url"),
            ("Our links\n\nTitle,URL\n", "title url"),
        ] {
            assert_eq!(found(input).await, expected, "{input}");
        }
    }

    #[tokio::test]
    async fn a_format_chosen_by_the_user_is_not_questioned() {
        assert_eq!(shape(ImportFormat::Text, "url\n").await.unwrap(), Shape::Urls { named: true });
        assert_eq!(shape(ImportFormat::Ndjson, "url\n").await.unwrap(), Shape::Ndjson);
        let Ok(Shape::Table(table)) = shape(ImportFormat::Csv, "http://a/1,b\n").await else { panic!("it is a table") };
        assert_eq!((table.delimiter, &table.columns[..]), (b',', &[Some("url"), Some("code")][..]));
        assert!(matches!(shape(ImportFormat::Csv, "hello\n").await, Err(UnclearShape::MissingHeader(1))));
    }

    #[test]
    fn a_url_within_a_url_does_not_count_as_a_second_one() {
        assert!(holds_two_urls("http://a/,http://b/") && holds_two_urls("http://a/; http://b/"));
        assert!(!holds_two_urls("http://a/?u=http://b/,c") && !holds_two_urls("http://a/x,y/http://b/"));
    }

    async fn rows(input: &[u8], shape: &Shape) -> Vec<(u64, u64, String)> {
        let (mut lines, mut rows) = (LineReader::new(input), Vec::new());
        while let Some(row) = shape.next_row(&mut lines).await.unwrap() {
            rows.push((row.number, row.end, String::from_utf8(row.bytes).unwrap()));
        }
        rows
    }

    fn row(number: u64, end: u64, text: &str) -> (u64, u64, String) {
        (number, end, text.to_owned())
    }

    #[tokio::test]
    async fn comments_are_skipped_only_in_a_list_of_urls() {
        assert_eq!(rows(b"# a\nb\n", &Shape::Urls { named: true }).await, [row(2, 6, "b")]);
        assert_eq!(rows(b"# a\nb\n", &Shape::Ndjson).await, [row(1, 4, "# a"), row(2, 6, "b")]);
    }

    #[tokio::test]
    async fn a_quoted_cell_can_span_lines_if_it_is_closed() {
        let table = Shape::Table(Table::named_by("url,title").unwrap());
        let input = b"a,\"b\n\nc\",d\n,\" \"\ne,\"f\ng,h\ni\n";
        let expected = [row(1, 11, "a,\"b\nc\",d"), row(5, 21, "e,\"f"), row(6, 25, "g,h"), row(7, 27, "i")];
        assert_eq!(rows(input, &table).await, expected);
        let endless = format!("a,\"b\n{}", "c\n".repeat(MAX_ROW));
        assert_eq!(rows(endless.as_bytes(), &table).await.len(), 1 + MAX_ROW);
    }
}
