//! The second stage: each column gets a field. Where headings and cells leave a doubt, the user is asked.

pub(crate) mod cells;
pub(crate) mod columns;
pub(crate) mod dates;
pub(crate) mod doubts;
pub(crate) mod extra_names;
pub(crate) mod headings;
pub(crate) mod mapped;
mod misfits;
pub(crate) mod products;
mod stray_headings;
pub(crate) mod survey;
mod targets;

pub use crate::formats::database::Related;
pub(crate) use crate::formats::records::{Content, Description, Position};
pub use crate::formats::settings::Format;
pub(crate) use crate::formats::settings::Settings;
pub(crate) use crate::formats::xlsx::{DATE_MARK, UNCALCULATED};
