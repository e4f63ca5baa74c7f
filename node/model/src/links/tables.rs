//! Links in the tables that people save, edit in a spreadsheet, and import again.

pub mod retyping;
pub mod saved_cells;
pub mod spreadsheet;
