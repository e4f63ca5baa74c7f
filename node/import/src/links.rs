//! The third stage: records become create requests, and their results a summary.

mod campaign;
mod chains;
mod claims;
mod convert;
mod domains;
mod draft;
mod effect;
mod excerpt;
mod forecast;
mod labels;
mod names;
mod notes;
mod objects;
mod options;
mod outcome;
mod preview;
mod reader;
mod row;
mod summary;
mod update;

pub use chains::Chains;
pub use chains::search::MAX_HOSTS;
pub use domains::Domains;
pub use effect::{Effect, EffectKind};
pub use excerpt::Excerpt;
pub use forecast::Forecast;
pub use notes::Note;
pub use objects::Objects;
pub use options::{Folder, Options};
pub use outcome::{Answer, Change, Made, Outcome, Rejection};
pub use preview::{Preview, preview};
pub use reader::Reader;
pub use row::{Route, Row};
pub use summary::{Layout, LinkCounts, Summary};
