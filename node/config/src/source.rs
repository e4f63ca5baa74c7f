//! The sources of values, and access to configuration files.

use std::fmt;
use std::io;
use std::path::{Path, PathBuf};

/// The source of a value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Source {
    /// A default that depends on the role.
    Role,
    /// The file given with `--config`.
    File(PathBuf),
    /// An environment variable, by name. This can also be one that ends with `_FILE`.
    Variable(String),
    /// A command-line flag, such as `--listen`.
    Flag(&'static str),
}

/// A value given on the command line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Flag {
    /// The flag as typed, such as `--listen`.
    pub flag: &'static str,
    /// The setting that the flag sets, such as `http.listen`.
    pub key: &'static str,
    pub value: String,
}

/// Reads configuration files and secret files.
pub trait ReadFile {
    /// Reads a whole file as UTF-8.
    ///
    /// # Errors
    /// The file system's error.
    fn read(&self, path: &Path) -> io::Result<String>;
}

/// The machine's file system.
#[derive(Debug, Clone, Copy)]
pub struct Disk;

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Role => write!(f, "default of this command"),
            Self::File(path) => write!(f, "file {}", path.display()),
            Self::Variable(name) => write!(f, "environment variable {name}"),
            Self::Flag(flag) => write!(f, "flag {flag}"),
        }
    }
}

impl ReadFile for Disk {
    fn read(&self, path: &Path) -> io::Result<String> {
        std::fs::read_to_string(path)
    }
}
