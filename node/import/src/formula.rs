//! The quote that keeps a spreadsheet from running a text as a formula. "Save as CSV" adds it, and an import removes it.

/// After these characters, a spreadsheet that expects semicolons begins a new cell, even within a text.
pub const CELL_ENDS: [char; 2] = [';', '\n'];

/// Whether a spreadsheet would take a cell with this text for a formula.
pub fn begins_formula(text: &str) -> bool {
    // The last four are what Japanese and Chinese keyboards write.
    const FORMULA: [char; 8] = ['=', '+', '-', '@', '＝', '＋', '－', '＠'];
    text.trim_start_matches(|c: char| c.is_whitespace() || c == '"').starts_with(FORMULA)
}

/// Whether a text must be escaped with a leading `'`. `'=1` is escaped too, so that an import keeps its own `'`.
pub fn needs_quote(text: &str) -> bool {
    begins_formula(text.trim_start_matches('\''))
}

/// Removes the quotes at the beginning of a cell and after its semicolons and line breaks.
pub(crate) fn unquote(cell: &str) -> String {
    let parts = cell
        .split_inclusive(CELL_ENDS)
        .map(|part| part.strip_prefix('\'').filter(|rest| needs_quote(rest)).unwrap_or(part));
    parts.collect()
}
