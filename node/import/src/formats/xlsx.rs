//! Converts a sheet of a workbook to CSV in a temporary file, with one line for each row. A workbook is a ZIP archive,
//! so its size is checked twice: as a file, and unpacked.

use std::fmt::Display;
use std::fs::File;
use std::io::{self, BufReader, BufWriter, Read, Seek, Write};

use calamine::{DataRef, Reader as _, SheetType, SheetVisible, Xlsx};
use zip::ZipArchive;

use super::settings::Settings;
use crate::refusal::ReadError;

/// The largest workbook. A full sheet of links has about half of this.
const MAX_FILE: u64 = 128 << 20;
const MAX_UNPACKED: u64 = 512 << 20;
/// The most files in the archive, and the most rows and columns that Excel has.
const MAX_PARTS: usize = 10_000;
const MAX_ROWS: u32 = 1 << 20;
const MAX_COLUMNS: u32 = 1 << 14;
/// How many sheets are searched for a URL.
const MAX_SHEETS: usize = 16;
/// Stands for a formula whose result isn't in the workbook, as when a script has written it.
pub(crate) const UNCALCULATED: &str = "#UNCALCULATED!";
/// Follows the text of a cell that the workbook formats as a date. It is white space, so most readers trim it.
pub(crate) const DATE_MARK: char = '\u{2029}';
/// Stands for a line break in a cell, so that each row is one line.
pub(super) const LINE_BREAK: &str = "\u{2028}";

type Workbook = Xlsx<BufReader<File>>;

/// A sheet as CSV.
pub(super) struct Sheet {
    pub(super) name: String,
    pub(super) text: File,
    /// The number of cells in the longest row.
    pub(super) width: usize,
    /// The names of the other sheets.
    pub(super) others: Vec<String>,
}

/// Reads the chosen sheet, or else the first visible one that has a URL.
pub(super) fn read(input: impl Read, settings: &Settings) -> Result<Sheet, ReadError> {
    let limit = settings.max_unpacked.unwrap_or(MAX_UNPACKED);
    let mut file = tempfile::tempfile()?;
    if io::copy(&mut input.take(MAX_FILE + 1), &mut file)? > MAX_FILE {
        return Err(ReadError::unreadable(format!(
            "the workbook is larger than {} MiB; save it as CSV",
            MAX_FILE >> 20
        )));
    }
    check_archive(&file, limit)?;
    file.rewind()?;
    let mut workbook: Workbook = Xlsx::new(BufReader::new(file)).map_err(damaged)?;
    let mut sheets = workbook.sheets_metadata().to_vec();
    sheets.retain(|sheet| sheet.typ == SheetType::WorkSheet);
    sheets.sort_by_key(|sheet| sheet.visible != SheetVisible::Visible);
    let names: Vec<String> = sheets.into_iter().map(|sheet| sheet.name).collect();
    let (mut found, mut budget) = (None, limit);
    for name in
        names.iter().filter(|name| settings.sheet.as_ref().is_none_or(|chosen| chosen == *name)).take(MAX_SHEETS)
    {
        let mut text = tempfile::tempfile()?;
        let (has_urls, width) = write_sheet(&mut workbook, name, &text, &mut budget)
            .map_err(|error| error.unwrap_or_else(|| too_large(limit)))?;
        text.rewind()?;
        if has_urls || found.is_none() {
            let others = names.iter().filter(|other| *other != name).cloned().collect();
            found = Some(Sheet { name: name.clone(), text, width, others });
        }
        if has_urls {
            break;
        }
    }
    found.ok_or_else(|| ReadError::unreadable(format!("the workbook has no such sheet, only: {}", names.join(", "))))
}

fn damaged(error: impl Display) -> ReadError {
    ReadError::unreadable(format!("the workbook is damaged ({error}); save it again as xlsx or CSV"))
}

fn too_large(limit: u64) -> ReadError {
    ReadError::unreadable(format!("the workbook unpacks to more than {} MiB; save it as CSV", limit >> 20))
}

/// Checks that the archive is a workbook, and that no part is larger than the archive says.
fn check_archive(file: &File, limit: u64) -> Result<(), ReadError> {
    let mut archive = ZipArchive::new(BufReader::new(file)).map_err(damaged)?;
    if archive.index_for_name("[Content_Types].xml").is_none() {
        let cause = "the input is a ZIP archive, but no xlsx workbook; unpack it, or save it as xlsx or CSV";
        return Err(ReadError::unreadable(cause.to_owned()));
    }
    if archive.len() > MAX_PARTS {
        return Err(damaged(format_args!("it has more than {MAX_PARTS} parts")));
    }
    let mut declared = 0_u64;
    for index in 0..archive.len() {
        declared = declared.saturating_add(archive.by_index(index).map_err(damaged)?.size());
    }
    if declared > limit {
        return Err(too_large(limit));
    }
    for index in 0..archive.len() {
        let part = archive.by_index(index).map_err(damaged)?;
        let size = part.size();
        if io::copy(&mut part.take(size + 1), &mut io::sink()).map_err(damaged)? > size {
            return Err(damaged("a part is larger than the archive says"));
        }
    }
    Ok(())
}

/// Writes a sheet as CSV, and returns whether it has a URL, and its width. The error is `None` if the CSV exceeds
/// `budget` bytes. The CSV can be far larger than the sheet, because any number of cells can share one string.
fn write_sheet(
    workbook: &mut Workbook,
    name: &str,
    file: &File,
    budget: &mut u64,
) -> Result<(bool, usize), Option<ReadError>> {
    let mut cells = workbook.worksheet_cells_reader(name).map_err(damaged)?;
    let (mut text, mut has_urls) = (BufWriter::new(file), false);
    let (mut row, mut column, mut width) = (0, 0, 0);
    while let Some(cell) = cells.next_cell_with_formula_metadata().map_err(damaged)? {
        let is_uncalculated = cell.formula.is_some() && matches!(cell.value, DataRef::Empty);
        let value = if is_uncalculated { UNCALCULATED.to_owned() } else { text_of(&cell.value) };
        let value = if matches!(cell.value, DataRef::DateTime(_)) { format!("{value}{DATE_MARK}") } else { value };
        let (at_row, at_column) = cell.pos;
        *budget = budget.checked_sub(1).ok_or(None)?;
        if value.is_empty() {
            continue;
        }
        if (at_row, at_column) < (row, column) || at_row >= MAX_ROWS || at_column >= MAX_COLUMNS {
            return Err(Some(damaged("its cells are out of order")));
        }
        let skipped = if at_row == row { at_column - column } else { at_column };
        let gap = "\n".repeat((at_row - row) as usize) + &"\t".repeat(skipped as usize);
        let quoted = value.replace('"', "\"\"").replace("\r\n", "\n").replace(['\n', '\r'], LINE_BREAK);
        *budget = budget.checked_sub((gap.len() + quoted.len()) as u64).ok_or(None)?;
        write!(text, "{gap}\"{quoted}\"").map_err(ReadError::Io)?;
        (row, column) = (at_row, at_column);
        width = width.max(column as usize + 1);
        has_urls |= value.contains("://");
    }
    text.flush().map_err(ReadError::Io)?;
    Ok((has_urls, width))
}

fn text_of(value: &DataRef<'_>) -> String {
    match value {
        DataRef::Empty => String::new(),
        DataRef::SharedString(text) => (*text).to_owned(),
        DataRef::String(text) | DataRef::DateTimeIso(text) | DataRef::DurationIso(text) => text.clone(),
        DataRef::Int(number) => number.to_string(),
        DataRef::Float(number) => number.to_string(),
        DataRef::Bool(yes) => yes.to_string(),
        DataRef::Error(error) => error.to_string(),
        // The last day that Excel has is 31 December 9999.
        DataRef::DateTime(time) if !(0.0..2_958_466.0).contains(&time.as_f64()) => "#NUM!".to_owned(),
        DataRef::DateTime(time) => match time.to_ymd_hms_milli() {
            // A workbook stores a time alone as a fraction of day 0, and a date alone as its midnight.
            (.., hour, minute, second, _) if time.as_f64() < 1.0 => format!("{hour:02}:{minute:02}:{second:02}"),
            (year, month, day, 0, 0, 0, 0) => format!("{year:04}-{month:02}-{day:02}"),
            (year, month, day, hour, minute, second, milli) => {
                format!("{year:04}-{month:02}-{day:02} {hour:02}:{minute:02}:{second:02}.{milli:03}")
            }
        },
    }
}
