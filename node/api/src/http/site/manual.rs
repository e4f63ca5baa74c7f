//! The pages for operators that a node serves below `/docs`.

/// The documents for operators, in Markdown. The binary crate embeds the files and fills this struct.
#[derive(Clone, Copy, Debug, Default)]
pub struct Manual {
    /// `docs/runbook.md`
    pub runbook: &'static str,
    /// `docs/running/allocator.md`
    pub allocator: &'static str,
    /// `docs/running/backup.md`
    pub backup: &'static str,
    /// `docs/running/database.md`
    pub database: &'static str,
}
