//! Detects the format of lines from the first ones: a list of URLs, JSON objects, or a table. An ambiguous input is
//! refused.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::io;

use stint_model::links::hosts::is_shortener;

use super::header::{Header, column_names};
use super::lines::{Line, LineReader};
use super::settings::{Format, Settings};
use super::spaced::{Spaced, is_redirect, may_have_name, pair, web_server};
use super::table::{DELIMITERS, Table, cells};
use super::text::{Charset, is_comment};
use crate::address::{host_and_path, host_in, is_one_url, likely_target};
use crate::field::{Field, by_number, chosen};
use crate::hint::Hint;
use crate::refusal::{ReadError, Refusal, Remedy, Stop, quote};

/// How many bytes to examine at most.
const SAMPLE: usize = 64 << 10;
/// How many lines of text can precede the header row, if that text looks like data or like a header itself.
const TITLE_LINES: usize = 10;

/// The format of a line-based input.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Shape {
    /// One URL per line; `#` begins a comment.
    Urls {
        /// Whether the user chose this format. Then a line may contain a second URL.
        named: bool,
    },
    /// One JSON object per line.
    Ndjson,
    /// CSV, and the line of its header row if there is text above it.
    Table(Table, Option<u64>),
    /// Cells that are separated by spaces.
    Spaced(Spaced),
}

/// A line's number and text.
type Sampled<'a> = (u64, &'a str);

impl Shape {
    /// Detects the format of `lines`. Afterwards, the next line is the first one to import.
    pub(super) fn find(format: Format, settings: &Settings, lines: &mut LineReader) -> Result<Self, ReadError> {
        let is_table = match format {
            Format::Text => return Ok(Self::Urls { named: true }),
            Format::Ndjson => return Ok(Self::Ndjson),
            Format::Auto => !settings.columns.is_empty(),
            _ => true,
        };
        let (numbered, named): (Vec<_>, Vec<_>) =
            settings.columns.iter().cloned().partition(|(name, _)| name.parse::<u16>().is_ok());
        let mut sample: Vec<(Line, String)> = Vec::new();
        let (mut size, mut has_urls, mut found) = (0, false, None);
        while found.is_none()
            && size < SAMPLE
            && let Some(line) = lines.next()?
        {
            let text = text_of(&line, settings);
            if (!has_urls || sample.len() <= TITLE_LINES)
                && Table::named_by(&text, &named, settings)
                    .is_some_and(|(_, recognised)| !has_urls || recognised.imported_columns > 1)
                && let Some((mut table, _)) = Table::named_by(&text, &settings.columns, settings)
                && !is_title(&text, lines, settings)?
            {
                let has_title = sample.iter().any(|(_, text)| text.contains(char::is_alphanumeric) && !is_hint(text));
                table.above = sample.into_iter().map(|(line, text)| (line.number, text)).collect();
                return Ok(Self::Table(table, has_title.then_some(line.number)));
            }
            // If the first line of a stream is enough, this doesn't wait for more.
            found = match &*text {
                text if format == Format::Auto
                    && text.trim_start().starts_with('{')
                    && sample.iter().all(|(line, _)| is_comment(&line.bytes)) =>
                {
                    Some(Self::Ndjson)
                }
                text if !is_table && is_one_url(text) && !text.contains(is_delimiter) => {
                    Some(Self::Urls { named: false })
                }
                _ => None,
            };
            size += text.len();
            has_urls |= text.split(is_delimiter).any(|cell| is_one_url(cell.trim_matches(['"', ' '])));
            sample.push((line, text));
        }
        let rows = sample.iter().filter(|(_, text)| !text.trim_start().starts_with('#'));
        let rows: Vec<Sampled<'_>> = rows.map(|(line, text)| (line.number, &**text)).collect();
        let found = found.or_else(|| with_numbered_target(&rows, &numbered, settings));
        let mut shape = found.map_or_else(|| without_names(&rows, is_table, &numbered, settings), Ok);
        if let Ok(Self::Table(table, below_title)) = &mut shape
            && let Some(header) = *below_title
        {
            let above = sample.iter().filter(|(line, _)| line.number < header);
            table.above = above.map(|(line, text)| (line.number, text.clone())).collect();
            if table.above.is_empty() {
                *below_title = None;
            }
            sample.retain(|(line, _)| line.number > header);
        }
        lines.put_back(sample.into_iter().map(|(line, _)| line));
        let unit = if format == Format::Xlsx { "row" } else { "line" };
        shape.map_err(|(line, refusal)| ReadError::Unclear(Box::new(Stop { place: format!("{unit} {line}"), refusal })))
    }
}

fn text_of(line: &Line, settings: &Settings) -> String {
    let text = Charset::new(settings.encoding).decode(&line.bytes);
    text.unwrap_or_else(|_| String::from_utf8_lossy(&line.bytes)).trim_matches(' ').to_owned()
}

fn filled_cells(row: &str) -> usize {
    cells(row, widest_delimiter(row)).iter().filter(|cell| !cell.trim().is_empty()).count()
}

/// Whether a line that is just a word such as `Link` stands above the real header row. It consumes no lines.
fn is_title(text: &str, lines: &mut LineReader, settings: &Settings) -> io::Result<bool> {
    let (mut read, mut is_title, mut has_headings) = (Vec::new(), false, false);
    while !is_title
        && read.len() < TITLE_LINES
        && filled_cells(text) == 1
        && let Some(line) = lines.next()?
    {
        let next = text_of(&line, settings);
        read.push(line);
        let is_wide = filled_cells(&next) > 1;
        if next.contains("://") {
            is_title = has_headings && is_wide;
            break;
        }
        is_title = (is_wide || read.len() == 1) && Table::named_by(&next, &settings.columns, settings).is_some();
        has_headings = is_wide;
    }
    lines.put_back(read.into_iter());
    Ok(is_title)
}

/// Whether a line with a URL is one of YAML, such as `fair: https://example.com/` or `- url: https://example.com/`.
fn is_yaml(line: &str) -> bool {
    line.trim_start().trim_start_matches("- ").split_once(": ").is_some_and(|(key, value)| {
        !key.contains(|c: char| c == ' ' || is_delimiter(c)) && is_one_url(value.trim_matches([' ', '"', '\'']))
    })
}

/// Detects space-separated lines, and refuses YAML and web server configurations. `None` for other input.
fn with_spaces(rows: &[Sampled<'_>], is_table: bool, settings: &Settings) -> Option<Result<Shape, (u64, Refusal)>> {
    let spaced = |is_redirects| Some(Ok(Shape::Spaced(Spaced::new(is_redirects, settings))));
    let mut with_urls = rows.iter().filter(|(_, row)| row.contains("://"));
    let of_servers: Vec<_> = with_urls.clone().filter_map(|(line, row)| Some((*line, web_server(row)?))).collect();
    if let Some((line, server)) = of_servers.first()
        && 2 * of_servers.len() > with_urls.clone().count()
    {
        let cause = format!(
            "the input is a configuration of {server}, which isn't read; keep only a path and its target on each \
             line, without `;` or quotes, as in `/tickets https://example.com/buy`"
        );
        return Some(Err((*line, Refusal::invalid(cause))));
    }
    if is_redirect(rows.first()?.1) {
        return spaced(true);
    }

    let (line, first) = with_urls.clone().next()?;
    if with_urls.clone().all(|(_, row)| is_yaml(row)) {
        let cause = "the input is YAML; convert it to JSON, for example with `yq -o json`";
        return Some(Err((*line, Refusal::invalid(cause))));
    }
    // A word after a URL may be part of that URL, so it is only read as a name if the user has asked for a table.
    let is_named = |row: &str| may_have_name(row) && !row.contains(is_delimiter);
    let is_spaced =
        pair(first).is_some_and(|(_, url)| first.ends_with(url)) || is_table && with_urls.any(|(_, row)| is_named(row));
    if is_spaced { spaced(false) } else { None }
}

/// Whether the line tells Excel the separator.
fn is_hint(line: &str) -> bool {
    line.starts_with("sep=")
}

/// The table whose column of targets the user has chosen by its number. For an update, that of short URLs is enough.
/// Above the column's first URL, the header is the row with the most known headings, or else the first with words.
fn with_numbered_target(rows: &[Sampled<'_>], numbered: &[(String, Field)], settings: &Settings) -> Option<Shape> {
    let column_of = |wanted: Field| numbered.iter().rfind(|(_, field)| *field == wanted);
    let (number, field) = match column_of(Field::Url) {
        None if !settings.needs_targets => column_of(Field::ShortUrl)?,
        of_targets => of_targets?,
    };
    let target = |row: &str| by_number(number, &cells(row, widest_delimiter(row))).map(|cell| cell.trim().to_owned());
    let is_address = |cell: String| !cell.contains(' ') && cell.contains(['/', '.']);
    let is_link = |row: &str| row.contains("://") || row.starts_with('/') || target(row).is_some_and(is_address);
    let (above, links) = rows.split_at(rows.iter().position(|(_, row)| is_link(row)).unwrap_or(0));
    let (_, first) = links.first()?;
    let may_miss_targets = *field != Field::Url && !likely_columns(links, settings).is_empty();
    if may_miss_targets {
        return None;
    }
    let delimiter =
        if cells(first, widest_delimiter(first)).len() == 1 && number != "1" { b' ' } else { widest_delimiter(first) };
    // A row with digits is more likely a link. As such, it is refused instead of lost.
    let has_headings = |row: &str| {
        !is_hint(row)
            && !row.contains(char::is_numeric)
            && target(row).is_some_and(|cell| cell.contains(char::is_alphabetic))
    };
    let with_words = above.iter().find(|(_, row)| has_headings(row));
    let known_headings =
        |row: &str| cells(row, delimiter).iter().filter(|cell| Field::named(cell.trim()).is_some()).count();
    // A single word such as `Links` can be a title.
    let is_known =
        |row: &str| known_headings(row) > 0 && (filled_cells(row) > 1 || with_words.is_none() && target(row).is_some());
    let header =
        above.iter().rev().filter(|(_, row)| is_known(row)).max_by_key(|(_, row)| known_headings(row)).or(with_words);
    let headings = match header {
        Some((_, row)) => cells(row, delimiter),
        None => vec![Cow::from(""); cells(first, delimiter).len()],
    };
    Some(Shape::Table(
        Table {
            delimiter,
            header: Header::new(&headings, &settings.columns),
            guessed_header: header.map(|(_, row)| quote(&row.replace('\t', ", "))),
            above: Vec::new(),
        },
        header.map(|(line, _)| *line),
    ))
}

/// Whether `row` has text in a column in which `first` has a URL.
fn is_filled_above_url(row: &str, first: &str) -> bool {
    let delimiter = widest_delimiter(first);
    let mut pairs = cells(row, delimiter).into_iter().zip(cells(first, delimiter));
    pairs.any(|(above, cell)| cell.contains("://") && !above.trim().is_empty())
}

/// The format of rows without a known header row.
fn without_names(
    rows: &[Sampled<'_>],
    is_table: bool,
    numbered: &[(String, Field)],
    settings: &Settings,
) -> Result<Shape, (u64, Refusal)> {
    if let Some(shape) = with_spaces(rows, is_table, settings)
        && numbered.is_empty()
    {
        return shape;
    }
    let (above, rows) = rows.split_at(rows.iter().position(|(_, row)| row.contains("://")).unwrap_or(rows.len()));
    let has_headings = |(_, row): &&Sampled<'_>| is_table || row.contains(is_delimiter);
    let header = match rows.first() {
        None => above.iter().find(has_headings),
        // The first rows below the header may lack their targets.
        Some((_, first)) => above
            .iter()
            .filter(has_headings)
            .rfind(|(_, row)| is_filled_above_url(row, first))
            .or_else(|| above.iter().rfind(has_headings)),
    };
    if let Some((line, header)) = header {
        return Err((*line, unknown_header(header, rows.first().map_or("", |(_, row)| row), settings)));
    }
    let Some((line, _)) = rows.first() else { return Ok(Shape::Urls { named: false }) };
    let has_cells =
        |row: &str| row.starts_with('"') || holds_two_urls(row) || row.contains(is_delimiter) && !is_one_url(row);
    let is_table = is_table || rows.iter().any(|(_, row)| has_cells(row));
    let regular: Vec<_> = DELIMITERS.into_iter().filter_map(|delimiter| Grid::read(rows, delimiter)).collect();
    // The input counts as a table with one column only if no delimiter splits its lines.
    let is_row = |grid: &&Grid<'_>| grid.width() > 1 || is_table && regular.len() == DELIMITERS.len();
    let widest = regular.iter().max_by_key(|grid| grid.width()).filter(is_row);
    let refusal = match widest.map(|grid| grid.table(numbered)) {
        Some(Some(table)) if is_table => return Ok(Shape::Table(table, None)),
        None if !is_table => return Ok(Shape::Urls { named: false }),
        _ if is_table => Refusal::invalid(Hint::NumberColumns.after(
            "this looks like a table, but its columns have no names: add a header row such as short_url,url,title",
        ))
        .with(Remedy::Numbers(likely_columns(rows, settings))),
        _ => Refusal::invalid("this can be one URL or the cells of a table").with(Remedy::Format),
    };
    Err((*line, refusal))
}

/// The likely columns of rows without headings. Of two URLs, the longer one is the target.
fn likely_columns(rows: &[Sampled<'_>], settings: &Settings) -> Vec<(String, Field)> {
    let delimiter = widest_delimiter(rows[0].1);
    let rows: Vec<_> = rows.iter().take(TITLE_LINES).map(|(_, row)| cells(row, delimiter)).collect();
    let number = |at: usize| (at + 1).to_string();
    let open = || (0..rows[0].len()).filter(|at| chosen(&settings.columns, &number(*at)).is_none());
    let urls = open().map(|at| (at, rows[0][at].trim())).filter(|(_, cell)| is_one_url(cell));
    let Some((target, _)) = urls.max_by_key(|(_, cell)| (may_be_target(cell, settings), cell.len())) else {
        return Vec::new();
    };
    let kind = |cell: &str| match host_and_path(cell) {
        _ if cell.contains(' ') => None,
        (Some(_), path) if !path.is_empty() => Some(Field::ShortUrl),
        (None, path) if is_code(path) && path.contains(char::is_alphabetic) => Some(Field::Alias),
        _ => None,
    };
    let name = open().filter(|at| *at != target).find_map(|at| {
        let filled: Vec<_> =
            rows.iter().filter_map(|row| Some(row.get(at)?.trim())).filter(|it| !it.is_empty()).collect();
        // A word that most rows repeat, such as `OK`, is no name.
        let names: BTreeSet<_> = filled.iter().filter(|cell| kind(cell).is_some()).collect();
        Some((at, kind(names.first().filter(|_| 2 * names.len() > filled.len())?)?))
    });
    [(target, Field::Url)].into_iter().chain(name).map(|(at, field)| (number(at), field)).collect()
}

/// Whether a cell is a URL, and no short URL of this server or of a well-known shortener.
fn may_be_target(cell: &str, settings: &Settings) -> bool {
    is_one_url(cell) && !is_short_url(cell) && host_in(cell).is_none_or(|host| !settings.short_hosts.contains(&host))
}

fn widest_delimiter(row: &str) -> u8 {
    DELIMITERS.into_iter().rev().max_by_key(|delimiter| cells(row, *delimiter).len()).unwrap_or(b',')
}

/// The refusal for a header row without a known target column. `first`, the next row, is used to suggest one.
fn unknown_header(header: &str, first: &str, settings: &Settings) -> Refusal {
    let delimiter = widest_delimiter(header);
    if header.starts_with('/') {
        return Refusal::invalid("these look like paths without a header row: add one, such as alias,url")
            .with(Remedy::Numbers(Vec::new()));
    }
    let names = column_names(&cells(header, delimiter));
    let is_target = |(name, cell): &(&String, Cow<'_, str>)| {
        (may_be_target(cell.trim(), settings) || cell.trim().starts_with('/'))
            && chosen(&settings.columns, name).or_else(|| Field::named(name)).is_none()
    };
    let guess =
        likely_target(names.iter().zip(cells(first, delimiter)).filter(is_target)).map(|name| name.trim().to_owned());
    let cause = format!("none of the columns {} is known as the target", quote(&names.join(", ")));
    Refusal::invalid(cause).with(Remedy::Target(guess))
}

/// Rows that all have the same number of cells.
struct Grid<'a> {
    delimiter: u8,
    rows: Vec<Vec<Cow<'a, str>>>,
}

impl<'a> Grid<'a> {
    fn read(rows: &[Sampled<'a>], delimiter: u8) -> Option<Self> {
        let rows: Vec<_> = rows.iter().map(|(_, row)| cells(row, delimiter)).collect();
        rows.iter().all(|row| row.len() == rows[0].len()).then_some(Self { delimiter, rows })
    }

    fn width(&self) -> usize {
        self.rows[0].len()
    }

    /// The table, if its cells show what the columns are: a target alone, or with a code or a short URL.
    /// The user's `numbered` choices apply to the columns that are empty so far.
    fn table(&self, numbered: &[(String, Field)]) -> Option<Table> {
        use Field::{Alias, ShortUrl, Url};
        let found = |column: usize| Some(((column + 1).to_string(), self.column(column)?));
        let choices: Vec<_> = (0..self.width()).filter_map(found).collect();
        let is_known =
            matches!(choices[..], [(_, Url)] | [(_, Url), (_, Alias | ShortUrl)] | [(_, Alias | ShortUrl), (_, Url)]);
        let header = Header::new(&vec![""; self.width()], &[numbered, &choices].concat());
        is_known.then_some(Table { delimiter: self.delimiter, header, guessed_header: None, above: Vec::new() })
    }

    /// What a column contains, judged by its cells; `None` if it is empty.
    fn column(&self, column: usize) -> Option<Field> {
        let cells = || self.rows.iter().map(|row| row[column].trim()).filter(|cell| !cell.is_empty());
        cells().next()?;
        Some(match () {
            () if cells().all(is_short_url) => Field::ShortUrl,
            () if cells().all(is_one_url) => Field::Url,
            // Numbers and dates look like codes, but rarely are.
            () if cells().all(is_code) && cells().any(|cell| cell.contains(char::is_alphabetic)) => Field::Alias,
            () => Field::Ignore,
        })
    }
}

fn is_delimiter(character: char) -> bool {
    DELIMITERS.map(char::from).contains(&character)
}

/// Whether the URL belongs to a well-known shortener. For other shorteners, the table needs a header row.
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
