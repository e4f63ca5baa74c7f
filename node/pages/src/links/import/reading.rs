//! Reads an upload into memory, within the limits of the page. This takes too long for the threads that serve requests.

use std::collections::HashSet;
use std::io::Cursor;

use axum::body::Bytes;
use stint_api::format::sentence;
use stint_import::{
    Answer, Domains, Field, Forecast, Hint, Layout, Message, Options, Outcome, Preview, ReadError, Reader, Record,
    Refusal, Remedy, Row, Stop, Summary, preview,
};
use stint_model::values::timestamp::UnixMs;

use super::form::Choices;

/// The most rows of an input.
pub(super) const MAX_ROWS: usize = 10_000;
/// The most bytes of all rows together. The cells of a small workbook can repeat a long text.
const MAX_SIZE: usize = 4 << 20;
/// Roughly how much memory a row takes besides its texts.
const ROW_WEIGHT: usize = 1 << 10;
/// How many characters of a text from the input are shown.
const SHOWN: usize = 400;

/// An input that was read to its end.
pub(super) struct Reading {
    pub(super) options: Options,
    pub(super) layout: Layout,
    pub(super) rows: Vec<Row>,
    /// The predicted outcome of each row. `None` for a skipped row.
    pub(super) outcomes: Vec<Option<Outcome>>,
    /// Ambiguities in the input, which the user must resolve before the import can begin.
    pub(super) doubts: Vec<Stop>,
    pub(super) suggested: Vec<(String, Field)>,
    /// The indexes of the rows that get the link of an earlier import.
    pub(super) recalled: HashSet<usize>,
    /// How many rows without a name were imported from this file before, with other settings.
    pub(super) with_other_settings: u64,
}

/// Why an input wasn't read.
pub(super) enum ReadFailure {
    TooLarge,
    Unreadable {
        /// The error message for the user, as a full sentence.
        cause: String,
        names_setting: bool,
    },
    /// The input is ambiguous, so the user has to choose how to parse it.
    Unclear(Box<Stop>),
}

impl Reading {
    pub(super) fn of(input: &Bytes, choices: &Choices, domains: Domains, now: UnixMs) -> Result<Self, ReadFailure> {
        let open = || Cursor::new(input.clone());
        let options =
            choices.options(domains).map_err(|cause| ReadFailure::Unreadable { cause, names_setting: true })?;
        let options = Options { now: Some(now), ..options };
        // `preview` has no size limits, so first let `rows` refuse an input that is too large.
        match rows(input, &options) {
            Ok(_) | Err(ReadFailure::Unclear(_)) => {}
            Err(failure) => return Err(failure),
        }
        let Preview { options, layout, doubts, suggested, .. } = preview(|| Ok(open()), &options)?;
        let (mut rows, forecast) = (rows(input, &options)?, Forecast::new(&options));
        for row in &mut rows {
            forecast.check(row);
        }
        let mut reading = Self {
            options,
            layout,
            rows,
            outcomes: Vec::new(),
            doubts,
            suggested,
            recalled: HashSet::new(),
            with_other_settings: 0,
        };
        reading.predict(Vec::new());
        Ok(reading)
    }

    /// Sets the outcomes, with the server's answers to a dry run of all requests if there are any.
    pub(super) fn predict(&mut self, answers: Vec<Answer>) {
        let (mut forecast, mut answers) = (Forecast::new(&self.options), answers.into_iter());
        self.outcomes = self.rows.iter().map(|row| forecast.of(row, self.layout.unit, &mut answers)).collect();
    }

    /// The create requests of the rows that can get a link, each with the index of its row.
    pub(super) fn requests(&self) -> Vec<(usize, &Record)> {
        let accepted = self
            .rows
            .iter()
            .enumerate()
            .filter(|(at, _)| self.outcomes[*at].as_ref().is_some_and(Outcome::needs_requests));
        accepted.filter_map(|(at, row)| Some((at, row.link.as_ref().ok()?.as_ref()?))).collect()
    }

    /// Roughly how much memory the rows take until their results are shown.
    pub(super) fn weight(&self) -> usize {
        self.rows.iter().map(|row| ROW_WEIGHT + 4 * row.size).sum()
    }
}

fn rows(input: &Bytes, options: &Options) -> Result<Vec<Row>, ReadFailure> {
    let (mut rows, mut size) = (Vec::new(), 0);
    for row in Reader::open(Cursor::new(input.clone()), options)? {
        let row = row?;
        size += row.size;
        if rows.len() == MAX_ROWS || size > MAX_SIZE {
            return Err(ReadFailure::TooLarge);
        }
        rows.push(row);
    }
    Ok(rows)
}

impl From<ReadError> for ReadFailure {
    fn from(error: ReadError) -> Self {
        let cause = match error {
            ReadError::Unclear(stop) => return Self::Unclear(stop),
            ReadError::Io(error) => error.to_string().into(),
            ReadError::Unreadable(cause) => cause,
        };
        let own = in_own_words(&cause);
        Self::Unreadable { cause: sentence(&shown(&own)), names_setting: cause.hint.is_some() }
    }
}

/// The beginning of a text from the input, without control characters.
pub(super) fn shown(text: &str) -> String {
    let start = text.chars().take(SHOWN).map(|character| if character.is_control() { ' ' } else { character });
    start.chain(text.chars().nth(SHOWN).map(|_| '…')).collect()
}

/// Why a row is refused, as a sentence with the name of its column.
pub(super) fn reason(refusal: &Refusal) -> String {
    let column =
        refusal.column.as_ref().map(|name| format!("column “{}”: ", shown(&name.replace("\" or \"", "” or “"))));
    sentence(&format!("{}{}", column.unwrap_or_default(), shown(&in_own_words(&refusal.cause))))
}

/// What to do so that the import can begin.
pub(super) fn advice(remedy: &Remedy) -> String {
    match remedy {
        Remedy::Dates => "Choose the order of dates below.".to_owned(),
        Remedy::DecimalMark => "Choose below how numbers are written.".to_owned(),
        Remedy::Folder => "Choose below whether folders are a part of the names.".to_owned(),
        Remedy::Format => "Choose below whether this is a list or a table.".to_owned(),
        Remedy::Column(name, _) | Remedy::Key(name) | Remedy::Drop(name) => {
            format!("Choose below what the column “{}” becomes.", shown(name))
        }
        Remedy::Target(None) | Remedy::Numbers(_) => "Enter the column with the targets below.".to_owned(),
        Remedy::Target(Some(name)) => {
            format!("Enter the column with the targets below. It may be “{}”.", shown(name))
        }
        Remedy::Domain(host) => {
            format!("Ask an operator to add {} under “Domains”, and update the preview.", shown(host))
        }
    }
}

/// Notes for the user about data that the import changes or drops.
pub(super) fn notes(summary: &Summary, layout: &Layout) -> Vec<String> {
    let random_codes = layout.random_codes(summary);
    let remarks = random_codes.iter().chain(&layout.remarks).map(|remark| remark.worded(as_settings));
    let notes = remarks.chain(summary.routes()).chain(summary.notes(layout.unit, as_settings));
    notes.map(|note| sentence(&shown(&with_quotation_marks(&note)))).collect()
}

pub(super) fn in_own_words(message: &Message) -> String {
    with_quotation_marks(&message.worded(as_settings))
}

const fn as_settings(hint: Hint) -> &'static str {
    match hint {
        Hint::DetectFormat => "; leave out the format",
        Hint::CellsOrOneUrl => {
            "; use the format “A table” if they are cells, or the format “A list of targets” if they are one URL"
        }
        Hint::NumberColumns => {
            ", enter the number of the column with the targets, or use the format “A list of targets” if each \
             line is one URL"
        }
        Hint::ChooseSite => ", or fill in the setting “Site”",
        Hint::ChooseNames => ", let it become “Name” in the preview",
        Hint::Update => "; if your team’s link has this name, import again with “Update links that exist”",
        Hint::ChooseSheet => "; choose one with the setting “Sheet”",
        Hint::ChooseEncoding | Hint::OtherEncoding => "",
        Hint::NoTimeZone => ", because none is set",
        Hint::ChooseFolder => "; see the setting “Folders”",
    }
}

/// Replaces the backticks in messages of the import reader and the API with typographic quotation marks.
pub(super) fn with_quotation_marks(text: &str) -> String {
    let quotes = std::iter::once("").chain(["“", "”"].into_iter().cycle());
    quotes.zip(text.split('`')).flat_map(<[&str; 2]>::from).collect()
}

/// The words with a capital letter at their beginning.
pub(super) fn heading(words: &str) -> String {
    sentence(words).trim_end_matches('.').to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refusals(input: &'static str) -> Result<Vec<String>, ReadError> {
        let (forecast, mut reasons) = (Forecast::new(&Options::default()), Vec::new());
        for row in Reader::open(Cursor::new(input), &Options::default())? {
            let mut row = row?;
            forecast.check(&mut row);
            reasons.extend(row.link.as_ref().err().map(reason));
        }
        Ok(reasons)
    }

    #[test]
    fn a_cell_that_looks_like_a_flag_is_quoted_as_it_is() {
        let reasons = refusals("url,max_visits\nhttps://a.example/,--format").unwrap();
        assert!(reasons[0].contains("“--format”"), "{reasons:?}");
    }

    #[test]
    fn the_preview_accepts_the_limits_that_the_server_accepts() {
        assert_eq!(refusals(r#"{"url":"https://a.example/","max_visits":60.0}"#).unwrap(), [""; 0]);
        assert_eq!(refusals(r#"{"url":"https://a.example/","max_visits":60.5}"#).unwrap().len(), 1);
    }

    #[test]
    fn no_column_is_suggested_if_none_has_links() {
        let Err(ReadError::Unclear(stop)) = refusals("a,b\n1,2") else { panic!("there is no target") };
        assert_eq!(advice(&stop.refusal.remedy.unwrap()), "Enter the column with the targets below.");
    }
}
