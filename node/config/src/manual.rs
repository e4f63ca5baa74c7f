//! Writes the tables of `docs/reference/configuration.md` from `config.default.toml`.

use std::fmt::Write as _;

use crate::declarations::{Declaration, declarations};

/// Begins a table. The names of its sections follow, as in `<!-- settings: log trace -->`.
const START: &str = "<!-- settings: ";
const END: &str = "<!-- /settings -->";

/// Returns the page with current tables between its marks.
pub fn with_current_tables(page: &str) -> String {
    let mut pieces = page.split(START);
    let mut current = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        let (sections, rest) = piece.split_once(" -->").expect("a mark ends with `-->`");
        let (_, below) = rest.split_once(END).expect("each table has a mark at its end");
        // Writing to a String can't fail.
        let _ = write!(current, "{START}{sections} -->\n\n{}\n{END}{below}", table(sections));
    }
    current
}

fn table(sections: &str) -> String {
    let mut table = "| key | default | roles | meaning |\n|---|---|---|---|\n".to_owned();
    let settings = declarations();
    for section in sections.split(' ') {
        let prefix = format!("{section}.");
        table.extend(settings.iter().filter(|setting| setting.key.starts_with(&prefix)).map(row));
    }
    table
}

fn row(Declaration { key, default, users, description, manual }: &Declaration) -> String {
    let name = match manual {
        Some(page) => format!("[`{key}`](../{page})"),
        None => format!("`{key}`"),
    };
    format!("| {name} | `{default}` | {users} | {description} |\n")
}
