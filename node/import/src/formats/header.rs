//! The columns of a table, as its format names them.

use std::sync::Arc;

use super::xlsx::LINE_BREAK;
use crate::field::Field;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Header {
    pub(crate) names: Vec<String>,
    /// The fields that the user has chosen for columns. Without a header row, they can be inferred from the cells.
    pub(crate) choices: Vec<(String, Field)>,
    /// The options that are on for all links of this format, such as `forward_query` in a `_redirects` file.
    pub(crate) implied: &'static [Field],
}

impl Header {
    pub(super) fn new(headings: &[impl AsRef<str>], choices: &[(String, Field)]) -> Arc<Self> {
        Arc::new(Self { names: column_names(headings), choices: choices.to_vec(), implied: &[] })
    }
}

/// The headings, trimmed and without line breaks. A column without a heading is named by its number.
pub(crate) fn column_names(headings: &[impl AsRef<str>]) -> Vec<String> {
    let name = |(at, heading): (usize, &str)| {
        if heading.is_empty() { (at + 1).to_string() } else { heading.replace(LINE_BREAK, " ") }
    };
    headings.iter().map(|heading| heading.as_ref().trim()).enumerate().map(name).collect()
}
