//! Reads people's files of links, and converts each row to a create request. It knows neither HTTP nor the terminal.
//!
//! **Nothing is lost in silence.** What a row has is kept, or it gets a [`Note`], or the row is refused. Names and
//! protection are never just a note. If a choice of the user would keep more, [`preview()`] stops the import before it
//! begins. Memory doesn't grow with the input, except for the texts of a workbook, the [`Related`] tables of a dump,
//! and [`Chains`].

mod campaign;
mod cells;
mod chains;
mod columns;
mod convert;
mod database;
mod dates;
mod domains;
mod doubts;
mod draft;
mod forecast;
pub mod formula;
mod headings;
mod hint;
mod json;
mod labels;
mod lines;
mod name_map;
mod names;
mod objects;
mod options;
mod preview;
mod products;
mod reader;
mod record;
mod row;
mod seconds;
mod shape;
mod spaced;
mod sql;
mod summary;
mod table;
mod text;
mod xlsx;

pub use chains::Chains;
pub use columns::{Column, Field, UnknownField};
pub use database::Related;
pub use domains::{Domains, host_in};
pub use hint::{Hint, Message, Wording};
pub use objects::Objects;
pub use options::{DateOrder, DecimalMark, Folder, Format, Options};
pub use preview::{MAX_HOSTS, Preview, preview};
pub use reader::Reader;
pub use record::Record;
pub use row::{Note, Outcome, ReadError, Refusal, Remedy, Route, Row, Stop};
pub use summary::{Layout, Summary};

/// The maximum length of a row. It has room for a link with every field at its limit.
const MAX_ROW: usize = 256 << 10;
