//! Imports, and updates from files.

mod cases;
mod chains;
mod csv;
mod from_shortener;
mod own_export;
mod page;
pub(crate) mod products;
mod restored_export;
mod saved_tables;
mod updates;
