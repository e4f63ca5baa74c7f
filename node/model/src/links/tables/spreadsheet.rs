//! Cells of tables that people open in a spreadsheet. No text may become a formula there, because formulas can send
//! other cells to strangers.
//!
//! In many countries, Excel separates cells by semicolons. It then begins a new cell even at a semicolon or line break
//! within a text.

use super::retyping::looks_like_value;

/// After these characters, a spreadsheet that expects semicolons begins a new cell, even within a text.
const CELL_ENDS: [char; 2] = [';', '\n'];

/// Puts a quote before what a spreadsheet would take for a formula.
pub fn safe(cell: &str) -> String {
    cell.split_inclusive(CELL_ENDS).flat_map(|part| [if needs_quote(part) { "'" } else { "" }, part]).collect()
}

/// Like [`safe`], but also puts a quote before what a spreadsheet would turn into a number, a date or a truth value.
pub fn safe_text(cell: &str) -> String {
    if is_retyped(cell) { format!("'{cell}") } else { safe(cell) }
}

/// `'007` gets a second quote too, so that an import keeps its own.
fn is_retyped(cell: &str) -> bool {
    !cell.contains(CELL_ENDS) && looks_like_value(cell.trim_start_matches('\''))
}

/// Keeps a URL from starting a formula after a semicolon, by encoding that semicolon. A quote would break the URL.
pub fn safe_url(url: &str) -> String {
    let mut parts = url.split(';');
    let mut replaced = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        replaced.push_str(if needs_quote(part) { "%3B" } else { ";" });
        replaced.push_str(part);
    }
    replaced
}

/// Whether a spreadsheet would take a cell with this text for a formula.
fn begins_formula(text: &str) -> bool {
    // The last four are what Japanese and Chinese keyboards write.
    const FORMULA: [char; 8] = ['=', '+', '-', '@', '＝', '＋', '－', '＠'];
    text.trim_start_matches(|c: char| c.is_whitespace() || c == '"').starts_with(FORMULA)
}

/// Whether a text must be escaped with a leading `'`. `'=1` is escaped too, so that an import keeps its own `'`.
fn needs_quote(text: &str) -> bool {
    begins_formula(text.trim_start_matches('\''))
}

/// Removes the quotes that [`safe`] or [`safe_text`] has added, for an import.
pub fn unquote(cell: &str) -> String {
    if let Some(text) = cell.strip_prefix('\'').filter(|text| is_retyped(text)) {
        return text.to_owned();
    }
    let parts = cell
        .split_inclusive(CELL_ENDS)
        .map(|part| part.strip_prefix('\'').filter(|rest| needs_quote(rest)).unwrap_or(part));
    parts.collect()
}

#[cfg(test)]
mod tests {
    use csv::{QuoteStyle, ReaderBuilder, WriterBuilder};

    use super::*;

    #[test]
    fn a_cell_is_never_a_formula() {
        for cell in ["=1+1", "+1", "-1", "@SUM(A1)", " =1", "\u{a0}=1", "＝1"] {
            assert_eq!(safe(cell), format!("'{cell}"));
        }
        for cell in ["", "a=1", "https://example.com/?a=-1;b=2", "2026-11-03", "قائمة; a"] {
            assert_eq!((safe(cell), safe_url(cell)), (cell.to_owned(), cell.to_owned()));
        }
        assert_eq!(safe("To do:\n\n=1+1\nb"), "To do:\n\n'=1+1\nb");
        assert_eq!(safe_url("https://example.com/?a;=1;b"), "https://example.com/?a%3B=1;b");
        assert_eq!(safe(&safe_url("https://example.com/;'=1")), "https://example.com/%3B'=1", "a URL gets no quote");
    }

    #[test]
    fn text_that_looks_like_a_value_gets_a_quote_and_loses_it_again() {
        let values =
            "007|50%|1,5|(3)|$5|12E3|1/2|March 2027|5 Mar|3. März|mars 2027|2027年3月|9:30 PM|TRUE|wahr|'007|-1";
        for text in values.split('|').chain(["Monday, March 1, 2027"]) {
            assert_eq!(safe_text(text), format!("'{text}"));
            assert_eq!(unquote(&safe_text(text)), text);
        }
        for text in ["", "Sale 2027", "March", "Marketing 2027", "'90s", "Q3", "true story", "1\n2"] {
            assert_eq!(safe_text(text), text);
            assert_eq!(unquote(text), text);
        }
    }

    #[test]
    fn a_table_has_no_formulas_if_semicolons_separate_its_cells() {
        for text in ["a;=1+1", "a; =1+1", "a;\"=1+1;b", "a;b;@SUM(A1)", "=1;-1;\"\"+1"] {
            let mut table = WriterBuilder::new().quote_style(QuoteStyle::Always).from_writer(Vec::new());
            table.write_record(["2026", &safe(text), &safe_url(&format!("https://a.example/?{text}"))]).unwrap();
            let table = table.into_inner().unwrap();
            let mut reader = ReaderBuilder::new().delimiter(b';').has_headers(false).from_reader(&table[..]);
            let cells = reader.records().next().unwrap().unwrap();
            assert!(cells.iter().all(|cell| !cell.trim_start().starts_with(['=', '+', '-', '@'])), "{cells:?}");
        }
    }
}
