//! Prints tables as aligned plain text.

use unicode_width::UnicodeWidthStr as _;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Align {
    Left,
    Right,
}

/// A table with headings.
#[derive(Debug)]
pub(super) struct Table {
    aligns: Vec<Align>,
    rows: Vec<Vec<String>>,
}

impl Table {
    pub(super) fn new<const N: usize>(columns: [(&str, Align); N]) -> Self {
        let heading = columns.iter().map(|(name, _)| (*name).to_owned()).collect();
        Self { aligns: columns.iter().map(|(_, align)| *align).collect(), rows: vec![heading] }
    }

    pub(super) fn row<const N: usize>(&mut self, cells: &[String; N]) {
        self.rows.push(cells.iter().map(|cell| printable(cell)).collect());
    }

    /// Formats the lines, without trailing spaces.
    pub(super) fn lines(&self) -> Vec<String> {
        let width = |column: usize| {
            self.rows.iter().filter_map(|row| row.get(column)).map(|cell| cell.width()).max().unwrap_or(0)
        };
        let widths: Vec<_> = (0..self.aligns.len()).map(width).collect();
        let line = |row: &Vec<String>| {
            let cells = row.iter().zip(&widths).zip(&self.aligns).map(|((cell, width), align)| {
                let padding = " ".repeat(width - cell.width());
                match align {
                    Align::Left => format!("{cell}{padding}"),
                    Align::Right => format!("{padding}{cell}"),
                }
            });
            cells.collect::<Vec<_>>().join("  ").trim_end().to_owned()
        };
        self.rows.iter().map(line).collect()
    }
}

/// Converts a text to a single line. Control characters become `?`, so that a server can't send commands to the
/// terminal.
pub(super) fn printable(text: &str) -> String {
    text.chars().map(|c| if c.is_control() { '?' } else { c }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_are_as_wide_as_their_widest_cell() {
        let mut table = Table::new([("name", Align::Left), ("ids", Align::Right), ("note", Align::Left)]);
        table.row(&["bücher".into(), "7".into(), "x".into()]);
        table.row(&["a".into(), "12345".into(), String::new()]);
        assert_eq!(table.lines(), ["name      ids  note", "bücher      7  x", "a       12345"]);
    }

    #[test]
    fn a_wide_character_takes_two_columns_and_a_combining_one_none() {
        let mut table = Table::new([("name", Align::Left), ("ids", Align::Right)]);
        table.row(&["東京都".into(), "1".into()]);
        table.row(&["e\u{301}".into(), "2".into()]);
        assert_eq!(table.lines(), ["name    ids", "東京都    1", "e\u{301}         2"]);
    }

    #[test]
    fn control_characters_in_a_cell_are_replaced() {
        let mut table = Table::new([("name", Align::Left)]);
        table.row(&["a\u{1b}[2Jb\n".into()]);
        assert_eq!(table.lines()[1], "a?[2Jb?");
    }
}
