//! Reads the rows of a CSV file and maps its columns to fields of a link.

use serde_json::Value;

use crate::client::record::Record;

/// The fields that a table may contain, as an exported link names them, each with the column names that people and
/// other shorteners use. The first name that matches an unassigned column wins: `url` is the target, unless there is
/// also a `long_url`.
const NAMES: [(&str, &str); 9] = [
    ("url", "longurl destinationurl destination targeturl target originalurl original url link"),
    (
        "code",
        "alias code shortcode slug customslug customalias keyword backhalf custombackhalf slashtag shortid key path \
         address",
    ),
    ("short_url", "shorturl shortlink bitlink short link url"),
    ("title", "title"),
    ("tags", "tags tag"),
    ("expires_at", "expiresat expires expirationdate expirydate validuntil"),
    ("max_visits", "maxvisits maxclicks visitlimit clicklimit"),
    ("visits", "visits clicks visitcount clickcount"),
    ("has_options", "hasoptions"),
];
/// Separators for the tags in a cell. The first one that occurs in the cell is used.
const TAG_SEPARATORS: [char; 3] = [',', '|', ';'];
/// Possible separators for cells.
pub(super) const DELIMITERS: [u8; 4] = [b'\t', b'|', b';', b','];

/// How to read the rows of a table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Table {
    pub(super) delimiter: u8,
    /// The field in each column. `None` if the column isn't imported.
    pub(super) columns: Vec<Option<&'static str>>,
    /// The names of the columns that are not imported.
    pub(super) ignored: Vec<String>,
}

impl Table {
    /// Reads a header row; `None` if no column contains targets.
    pub(super) fn named_by(line: &str) -> Option<Self> {
        if line.contains("://") {
            return None;
        }
        DELIMITERS.into_iter().find_map(|delimiter| {
            let names = cells(line.as_bytes(), delimiter);
            let plain = |name: &String| name.to_lowercase().replace([' ', '_', '-', '#'], "");
            let plain: Vec<String> = names.iter().map(plain).collect();
            let mut columns = vec![None; names.len()];
            for (field, known) in NAMES {
                if field == "visits" && !columns.contains(&Some("max_visits")) {
                    continue; // Visits are imported only for links with a limit.
                }
                let find = |name: &str| (0..names.len()).find(|at| plain[*at] == name && columns[*at].is_none());
                if let Some(at) = known.split(' ').find_map(find) {
                    columns[at] = Some(field);
                }
            }
            let ignored = names.into_iter().zip(&columns).filter(|(name, column)| column.is_none() && !name.is_empty());
            let ignored = ignored.map(|(name, _)| name).collect();
            columns.contains(&Some("url")).then_some(Self { delimiter, columns, ignored })
        })
    }

    pub(super) fn has_codes(&self) -> bool {
        self.columns.iter().flatten().any(|column| matches!(*column, "code" | "short_url"))
    }

    /// Whether all cells of the row are empty.
    pub(super) fn is_blank(&self, row: &[u8]) -> bool {
        let holds_nothing = |byte: &u8| *byte == self.delimiter || *byte == b'"' || byte.is_ascii_whitespace();
        row.iter().all(holds_nothing) && !self.goes_on(false, row)
    }

    /// Whether a quoted cell continues on the next line. `inside` tells whether this line began inside a quoted cell.
    pub(super) fn goes_on(&self, inside: bool, line: &[u8]) -> bool {
        let (mut quoted, mut at_start) = (inside, !inside);
        let mut bytes = line.iter().peekable();
        while let Some(byte) = bytes.next() {
            if !quoted {
                quoted = at_start && *byte == b'"';
                at_start = *byte == self.delimiter;
            } else if *byte == b'"' && bytes.next_if_eq(&&b'"').is_none() {
                quoted = false;
            }
        }
        quoted
    }

    /// Converts the row to a record like those of an export. The code is taken from the end of a short URL.
    pub(super) fn read(&self, row: &str) -> Result<Record, String> {
        if self.goes_on(false, row.as_bytes()) {
            return Err("a quote is never closed".to_owned());
        }
        let cells = cells(row.as_bytes(), self.delimiter);
        let (count, columns) = (cells.len(), self.columns.len());
        if cells.iter().skip(columns).any(|cell| !cell.is_empty()) {
            return Err(format!(
                "the row has {count} cells for {columns} columns; put cells that contain a separator in quotes"
            ));
        }
        let mut record = Record::default();
        let mut short = None;
        for (column, cell) in self.columns.iter().zip(cells).filter(|(_, cell)| !cell.is_empty()) {
            match column {
                Some("short_url") => short = Some(code_of(&cell).to_owned()),
                Some("has_options") => {
                    return Err(
                        "the link would lose its password or other options; use `stint links export`".to_owned()
                    );
                }
                Some(field) => record.set(field, value(field, cell)),
                None => {}
            }
        }
        if let Some(code) = short.filter(|_| record.get("code").is_none()) {
            record.set("code", code);
        }
        Ok(record)
    }
}

fn value(field: &str, cell: String) -> Value {
    match field {
        "title" => cell.split_whitespace().collect::<Vec<_>>().join(" ").into(),
        "tags" => {
            let separator = TAG_SEPARATORS.into_iter().find(|separator| cell.contains(*separator)).unwrap_or(',');
            cell.split(separator).map(str::trim).filter(|tag| !tag.is_empty()).collect()
        }
        // If the value isn't a number, the server refuses it.
        "max_visits" | "visits" => cell.parse::<u64>().map_or_else(|_| cell.into(), Value::from),
        _ => cell.into(),
    }
}

/// The code at the end of a short URL.
fn code_of(short_url: &str) -> &str {
    let path = short_url.split(['?', '#']).next().unwrap_or_default().trim_end_matches('/');
    path.rsplit('/').next().unwrap_or_default()
}

/// Splits a row into cells and removes surrounding white space. The input was already split into lines. A carriage
/// return must therefore not end the row, or the text after it would be lost.
pub(super) fn cells(row: &[u8], delimiter: u8) -> Vec<String> {
    let mut reader = csv::ReaderBuilder::new()
        .delimiter(delimiter)
        .has_headers(false)
        .terminator(csv::Terminator::Any(b'\n'))
        .trim(csv::Trim::All)
        .buffer_capacity(row.len().max(1))
        .from_reader(row);
    let row = reader.records().next().and_then(Result::ok).unwrap_or_default();
    row.iter().map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn table(names: &str) -> Table {
        Table::named_by(names).unwrap_or_else(|| panic!("{names} names no targets"))
    }

    fn read(names: &str, row: &str) -> String {
        serde_json::to_string(&table(names).read(row).unwrap()).unwrap()
    }

    #[test]
    fn the_column_with_the_clearest_name_is_the_target() {
        for (names, columns) in [
            ("url", [Some("url"), None]),
            ("URL,Link", [Some("url"), Some("short_url")]),
            ("link;long_url", [Some("short_url"), Some("url")]),
            ("Back-half\tDestination URL", [Some("code"), Some("url")]),
            ("url,Clicks", [Some("url"), None]),
            ("# code | url", [Some("code"), Some("url")]),
        ] {
            assert_eq!(table(names).columns, columns[..table(names).columns.len()], "{names}");
        }
        assert_eq!(table("url,Clicks,,ip").ignored, ["Clicks", "ip"]);
        for nameless in ["short_url,clicks", "https://example.com/url,url", "hello", ""] {
            assert_eq!(Table::named_by(nameless), None, "{nameless}");
        }
    }

    #[test]
    fn cells_become_the_fields_of_an_exported_link() {
        let names = "url,alias,short url,title,tags,expires,max visits";
        let row = r#" http://a/ ,,https://s.test/x/abc/?y=/z," a  ""b"" ",x | y,2030-01-01T00:00:00Z,3"#;
        let expected = r#"{"url":"http://a/","title":"a \"b\"","tags":["x","y"],"expires_at":"2030-01-01T00:00:00Z","max_visits":3,"code":"abc"}"#;
        assert_eq!(read(names, row), expected);
        assert_eq!(read(names, "http://a/,own,https://s.test/abc"), r#"{"url":"http://a/","code":"own"}"#);
        assert_eq!(read(names, "http://a/,,,,,,many,,"), r#"{"url":"http://a/","max_visits":"many"}"#);
    }

    #[test]
    fn a_quote_opens_a_cell_only_at_its_beginning() {
        let table = table("url,title");
        for (row, inside, goes_on) in [
            ("a,b", false, false),
            ("a,\"b", false, true),
            ("a,\"b\"\"", false, true),
            ("a,\"b\"\"\"", false, false),
            ("a,5\" b", false, false),
            ("b\"\" c", true, true),
            ("b\",\"c\"", true, false),
        ] {
            assert_eq!(table.goes_on(inside, row.as_bytes()), goes_on, "{row}");
        }
    }
}
