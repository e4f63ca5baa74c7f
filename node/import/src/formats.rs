//! The first stage: the bytes of an input become records, which are cells, a JSON object or a URL.

pub(crate) mod database;
pub(crate) mod header;
mod json;
mod lines;
mod name_map;
pub(crate) mod records;
pub(crate) mod settings;
mod shape;
mod spaced;
mod sql;
mod table;
mod text;
pub(crate) mod xlsx;
