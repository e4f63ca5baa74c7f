//! Redirect chains: rows whose target is the short URL of another row. The server refuses targets on its own domains,
//! and targets on the old shortener break when it is shut down. So the pointing row becomes an additional name of the
//! link at the end of the chain.
//!
//! The pointing row sends the final link's create request, with its own names added. Whichever row comes first creates
//! the link, so each row has a result of its own, and an import can be resumed at any row.
//!
//! **No row loses its protection (such as a password or expiry), or bypasses another row's.** A row with protection or
//! a query of its own gets its own link to the final target, but only if the link at which it points is unprotected.

pub(super) mod resolve;
pub(super) mod search;

use std::collections::HashMap;
use std::sync::Arc;

use serde_json::{Map, Value};

use super::notes::Note;
use super::row::Row;
use crate::record::Record;
use crate::refusal::Refusal;

/// What becomes of the rows that point at other rows.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Chains {
    /// The decision for each row whose target is another row's short URL, by row number.
    verdicts: HashMap<u64, Verdict>,
    /// Rows that are merged into one link all send its create request. Maps the number of the link's own row to the
    /// number of the first of these rows.
    first_rows: HashMap<u64, u64>,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    NameOf(Arc<Link>),
    /// The row gets a link of its own to this URL.
    Target(String),
    /// The row's target is a bare path, such as `/rules.pdf`, and no row's short URL. Holds its full
    /// URL under `--site`.
    OnSite(String),
    Refused(Refusal),
}

/// A create request, with the number and size of its row.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Link {
    pub(super) line: u64,
    pub(super) size: usize,
    pub(super) request: Record,
}

impl Link {
    fn of(row: &Row, request: &Record) -> Arc<Self> {
        Arc::new(Self { line: row.line, size: row.size, request: request.clone() })
    }

    pub(super) fn with_target(&self, url: &str) -> Arc<Self> {
        let mut request = self.request.clone();
        request.set("url", url);
        Arc::new(Self { line: self.line, size: self.size + url.len(), request })
    }
}

impl Chains {
    pub(super) fn is_empty(&self) -> bool {
        self.verdicts.is_empty()
    }

    /// Changes a row that points at another one.
    pub(super) fn apply(&self, mut row: Row) -> Row {
        let is_later = |link: u64| self.first_rows.get(&link).is_some_and(|first| *first < row.line);
        row.shares_link = is_later(row.line);
        let Ok(Some(request)) = &mut row.link else { return row };
        match self.verdicts.get(&row.line) {
            None => {}
            Some(Verdict::NameOf(link)) => {
                let joined = with_names(&link.request, request);
                row.pointer = Some(std::mem::replace(request, joined));
                row.shares_link = is_later(link.line);
                row.size += link.size;
                row.notes = vec![Note::FurtherName];
            }
            Some(verdict @ (Verdict::Target(url) | Verdict::OnSite(url))) => {
                for request in [request].into_iter().chain(&mut row.siblings) {
                    request.set("url", url.as_str());
                    row.size += url.len();
                }
                if matches!(verdict, Verdict::Target(_)) {
                    row.notes.push(Note::FinalTarget);
                }
            }
            Some(Verdict::Refused(refusal)) => row.refuse(Refusal { column: row.column_of("url"), ..refusal.clone() }),
        }
        row
    }
}

/// Builds the request for the row `pointer`, which redirects to `link`: a copy of `link` with the names of `pointer` as
/// its additional names. The link's original additional names are left out, because its own row sends them. In an
/// update, that row can't add all of them once the link exists, so the request keeps those.
fn with_names(link: &Record, pointer: &Record) -> Record {
    let mut request = link.clone();
    let mut restore = if let Some(Value::Object(restore)) = request.take("restore") { restore } else { Map::new() };
    let mut names: Vec<_> = pointer.link_names().filter(|name| Some(*name) != link.text("alias")).collect();
    if link.get("mode").is_some() {
        let added: Vec<_> = pointer.names_in_update().collect();
        let drawn = link.restored("drawn_code").and_then(Value::as_str);
        names.extend(link.link_names().filter(|name| link.names_in_update().chain(drawn).all(|it| it != *name)));
        if names != added {
            request.set_mode("add_names", added);
        }
    } else if restore.contains_key("former_codes") {
        restore.remove("drawn_code");
    }
    restore.insert("former_codes".to_owned(), names.into());
    request.set("restore", restore);
    request
}
