//! Reads people's files of links, and converts each row to a create request. It knows neither HTTP nor the terminal.
//!
//! There are three stages, and each uses only the one before: `formats` reads records, `plan` maps their columns to
//! fields, and `links` makes the requests. The other modules are small types that all stages share.
//!
//! **Nothing is lost in silence.** What a row has is kept, or it gets a [`Note`], or the row is refused. Names and
//! protection are never just a note. If a choice of the user would keep more, [`preview()`] stops the import before it
//! begins. Memory doesn't grow with the input, except for the texts of a workbook, the [`Related`] tables of a dump,
//! and [`Chains`].

mod address;
mod field;
mod formats;
mod hint;
mod links;
mod plan;
mod record;
mod refusal;

pub use address::host_in;
pub use field::{Field, UnknownField, with_choices};
pub use hint::{Hint, Message, Wording};
pub use links::*;
pub use plan::cells::DecimalMark;
pub use plan::dates::DateOrder;
pub use plan::survey::PlannedColumn;
pub use plan::{Format, Related};
pub use record::Record;
pub use refusal::{ReadError, Refusal, Remedy, Stop, column_flags};
