//! The program `stint`, put together from the crates in the folders beside `src`. **None of these libraries is an
//! interface:** their items are public only for the program and its tests, and any release may change them.
//!
//! - [`program`]: runs a command
//! - [`app`]: connects the components of each role. Only this module chooses the implementations
//! - [`data_dir`]: the directory of `stint dev` and of an allocator

pub mod app;
pub mod data_dir;
pub mod program;
