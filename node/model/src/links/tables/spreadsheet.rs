//! Cells of tables that people open in a spreadsheet. No text may become a formula there, because formulas can send
//! other cells to strangers.
//!
//! In many countries, Excel separates cells by semicolons. It then begins a new cell even at a semicolon or line break
//! within a text.

/// After these characters, a spreadsheet that expects semicolons begins a new cell, even within a text.
const CELL_ENDS: [char; 2] = [';', '\n'];

/// Puts a quote before what a spreadsheet would take for a formula.
pub fn safe(cell: &str) -> String {
    cell.split_inclusive(CELL_ENDS).flat_map(|part| [if needs_quote(part) { "'" } else { "" }, part]).collect()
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

/// Removes the quotes that [`safe`] has added, for an import.
pub fn unquote(cell: &str) -> String {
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
