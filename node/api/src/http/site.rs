//! What all pages of a site have in common: its look, its languages, the time zone and the manual.

pub mod brand;
pub mod language;
pub mod manual;
pub mod texts;
pub mod zone;
