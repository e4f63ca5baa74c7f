//! What `config.default.toml` says about each setting in its comments: who uses it, and what it means. The warnings
//! about unused settings and the manual's tables come from here.

use crate::layers::DEFAULTS;

/// A kind of process. The comment beside a setting lists those that use it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Process {
    Dev,
    Serve,
    /// A node without links: `stint serve --ids-only`, or the one inside `stint allocator --serve-ids`.
    Ids,
    Allocator,
}

/// One setting, as it is written.
#[derive(Debug)]
pub(crate) struct Declaration {
    /// Such as `http.limits.create`.
    pub(crate) key: String,
    pub(crate) default: &'static str,
    /// `all`, or a list such as `dev, serve`.
    pub(crate) users: &'static str,
    pub(crate) description: String,
    /// The page that explains the setting, as a path below `docs/`.
    pub(crate) manual: Option<&'static str>,
}

impl Process {
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Dev => "dev",
            Self::Serve => "serve",
            Self::Ids => "ids",
            Self::Allocator => "allocator",
        }
    }
}

impl Declaration {
    pub(crate) fn is_used_by(&self, process: Process) -> bool {
        self.users == "all" || self.users.split(", ").any(|user| user == process.name())
    }
}

/// All settings, in the order of the file.
pub(crate) fn declarations() -> Vec<Declaration> {
    let mut found = Vec::new();
    let mut section = "";
    let mut sentences = Vec::new();
    let mut manual = None;
    for line in DEFAULTS.lines() {
        if let Some(page) = line.strip_prefix("# See docs/") {
            manual = Some(page);
        } else if let Some(comment) = line.strip_prefix('#') {
            sentences.push(comment.trim());
        } else if let Some((name, rest)) = line.split_once(" = ") {
            let (default, users) = rest.rsplit_once(" # ").expect("a test checks that each setting names its roles");
            let key = format!("{section}.{name}");
            found.push(Declaration { key, default, users, description: sentences.join(" "), manual: manual.take() });
            sentences.clear();
        } else if line.starts_with('[') {
            section = line.trim_matches(['[', ']']);
            sentences.clear();
        }
    }
    found
}
