//! The pages for operators that a node serves below `/docs`.

/// The pages, in Markdown. The binary contains them, and passes them in.
#[derive(Clone, Copy, Debug, Default)]
pub struct Manual {
    /// `docs/runbook.md`
    pub runbook: &'static str,
    /// `docs/running/allocator.md`
    pub allocator: &'static str,
    /// `docs/running/database.md`
    pub database: &'static str,
}
