//! Arguments of `stint links import` that say how to read its input.

use std::fmt;

use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use encoding_rs::Encoding;
use jiff::tz::TimeZone;
use stint_import::{DateOrder, DecimalMark, Field, Folder};
use stint_model::links::target_url::TargetUrl;
use stint_model::values::time_zone;

/// Flags that resolve ambiguities in the input.
#[derive(Debug, Clone, Args)]
pub struct ReadingArgs {
    /// What a column contains, such as 'Poster code=alias' or 'Status=ignore'; without a header row, NAME is its number
    #[arg(long, value_name = "NAME=FIELD", value_parser = column)]
    pub column: Vec<(String, Field)>,
    /// How to read 03/04/2031 [default: as the other dates of the input show]
    #[arg(long, value_name = "ORDER",
          value_parser = either(("day-first", DateOrder::DayFirst), ("month-first", DateOrder::MonthFirst)))]
    pub dates: Option<DateOrder>,
    /// The zone of times that have none, such as Europe/Berlin [default: UTC]
    #[arg(long, value_name = "ZONE", value_parser = time_zone::find)]
    pub time_zone: Option<TimeZone>,
    /// What stands before the fraction of a number, which decides whether 1.000 is 1 or 1000
    #[arg(long, value_name = "MARK",
          value_parser = either(("point", DecimalMark::Point), ("comma", DecimalMark::Comma)))]
    pub decimal_mark: Option<DecimalMark>,
    /// The encoding of text that isn't UTF-8, such as windows-1250 [default: detected]
    #[arg(long, value_name = "NAME", value_parser = encoding)]
    pub encoding: Option<&'static Encoding>,
    /// Whether the short URL example.com/go/sale has the name go/sale (keep) or sale (drop)
    #[arg(long, value_name = "CHOICE", value_parser = either(("keep", Folder::Keep), ("drop", Folder::Drop)))]
    pub folder: Option<Folder>,
    /// The sheet of a workbook [default: the first one with a URL]
    #[arg(long, value_name = "NAME")]
    pub sheet: Option<String>,
    /// The site of targets that are only a path, such as /files/rules.pdf in a _redirects file
    #[arg(long, value_name = "URL")]
    pub site: Option<TargetUrl>,
}

impl ReadingArgs {
    /// Applies an answer at the prompt: `NAME=FIELD`, or a value of another flag, such as `day-first`.
    pub(crate) fn answer(&mut self, text: &str) -> Result<(), String> {
        match text {
            "day-first" => self.dates = Some(DateOrder::DayFirst),
            "month-first" => self.dates = Some(DateOrder::MonthFirst),
            "point" => self.decimal_mark = Some(DecimalMark::Point),
            "comma" => self.decimal_mark = Some(DecimalMark::Comma),
            "keep" => self.folder = Some(Folder::Keep),
            "drop" => self.folder = Some(Folder::Drop),
            _ => self.column.push(column(text)?),
        }
        Ok(())
    }
}

/// A stable text, saved with an import's progress to detect changed arguments when the import resumes.
impl fmt::Display for ReadingArgs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { column, dates, time_zone, decimal_mark, encoding, folder, sheet, site } = self;
        let (zone, encoding) = (time_zone.as_ref().and_then(TimeZone::iana_name), encoding.map(Encoding::name));
        write!(f, "{column:?} {dates:?} {zone:?} {decimal_mark:?} {encoding:?} {folder:?} {sheet:?}")?;
        site.as_ref().map_or(Ok(()), |site| write!(f, " {}", site.as_str()))
    }
}

fn either<T: Copy + Send + Sync + 'static>(
    first: (&'static str, T),
    second: (&'static str, T),
) -> impl TypedValueParser<Value = T> {
    PossibleValuesParser::new([first.0, second.0]).map(move |name| if name == first.0 { first.1 } else { second.1 })
}

fn column(text: &str) -> Result<(String, Field), String> {
    let (name, field) = text.rsplit_once('=').ok_or("write it as NAME=FIELD")?;
    Ok((name.to_owned(), field.trim().parse().map_err(|error| format!("`{field}` is no field; {error}"))?))
}

fn encoding(name: &str) -> Result<&'static Encoding, &'static str> {
    let known = Encoding::for_label(name.as_bytes()).filter(|encoding| encoding.is_ascii_compatible());
    known.ok_or("use a name such as windows-1252, iso-8859-2 or shift_jis; UTF-16 is always detected")
}
