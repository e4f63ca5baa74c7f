//! Messages that end with a hint at a setting. The command and the page each have their own words for the hints.

/// Advice at the end of a message, which names an import option that would help.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Hint {
    DetectFormat,
    CellsOrOneUrl,
    NumberColumns,
    ChooseSheet,
    ChooseEncoding,
    /// The encoding was guessed.
    OtherEncoding,
    NoTimeZone,
    ChooseFolder,
    ChooseSite,
    ChooseNames,
    Update,
}

/// The words for each hint, with the punctuation before them.
pub type Wording = fn(Hint) -> &'static str;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Message {
    pub text: String,
    pub hint: Option<Hint>,
}

impl Hint {
    /// The hint as the command line words it, with the names of flags.
    pub const fn as_flags(self) -> &'static str {
        match self {
            Self::DetectFormat => "; leave out --format",
            Self::CellsOrOneUrl => "; use --format csv if they are cells, or --format text if they are one URL",
            Self::NumberColumns => ", or use --format text if each line is one URL",
            Self::ChooseSheet => "; choose one with --sheet",
            Self::ChooseEncoding => ", or use --encoding",
            Self::OtherEncoding => " (--encoding sets another)",
            Self::NoTimeZone => ", without --time-zone",
            Self::ChooseSite => ", or give such paths a host with --site https://example.com",
            Self::ChooseNames => ", use --column 'HEADING=alias'",
            Self::Update => "; if your team's link has this name, --update changes it or brings it back",
            Self::ChooseFolder => "; see --folder",
        }
    }

    pub(crate) fn after(self, text: impl Into<String>) -> Message {
        Message { text: text.into(), hint: Some(self) }
    }
}

impl Message {
    pub fn worded(&self, wording: Wording) -> String {
        format!("{}{}", self.text, self.hint.map_or("", wording))
    }
}

impl From<String> for Message {
    fn from(text: String) -> Self {
        Self { text, hint: None }
    }
}

impl From<&str> for Message {
    fn from(text: &str) -> Self {
        text.to_owned().into()
    }
}

/// Words the hint for the command line.
impl std::fmt::Display for Message {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.worded(Hint::as_flags))
    }
}
