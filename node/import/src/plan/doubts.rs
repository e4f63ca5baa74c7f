//! Checks whether an ignored column holds names, targets or protection (such as an expiry) under an unknown heading.

use std::collections::HashSet;
use std::time::Duration;

use stint_model::links::alias::is_well_formed;
use stint_model::links::hosts::is_shortener;
use stint_model::values::timestamp::UnixMs;

use super::cells::{DELETED, STOPPED, Unclear, WORKING, count, flag, is_any, is_placeholder};
use super::columns::Names;
use super::dates::{DateOrder, Dates, is_never};
use super::headings::{Sign, protection};
use crate::address::{decode, host_and_path};
use crate::field::{Field, has_part, is_among, plain};
use crate::refusal::{Refusal, Remedy, quote};

/// How many cells of a column decide whether it has names.
const SAMPLE: usize = 200;
/// Headings of columns that never hold names of links. They also match with the suffix `name` or `id`.
const OTHER: &str = "campaign category topic owner author creator createdby user customer country countrycode language \
                     languagecode folder group channel medium team referrer referer uuid";
/// Substrings of headings whose columns are unlikely to hold names of links.
const UNLIKELY: &str = "note comment descr campaign categor owner author user customer utm qr zip postal country \
                        language status promo coupon product sku image thumb icon refer uuid domain folder group byid \
                        contact channel medium team";
/// Substrings of headings whose columns probably hold names of links.
const NAMING: &str = "code slug alias short kurz kürzel keyword vanity backhalf custom";
/// Whole headings under which plain words in lower case, such as `rota`, are names.
const VAGUE: &str = "name linkname from page old go go/ golink golinks go/link goname golinkname handle linkhandle \
                     urlhandle urlname urlkey linkkey urlpath linkpath urlsuffix linksuffix urlending linkending stub \
                     permalink redirect mnemonic";
/// The longest random text that counts as a code, unless the heading matches `NAMING`. Longer texts are database IDs.
const LONGEST_CODE: usize = 23;
/// The longest text that is tried as a date in a column with an unknown heading.
const LONGEST_DATE: usize = 48;

/// Tells past dates from future ones.
#[derive(Debug)]
pub(crate) struct Today {
    pub(crate) dates: Dates,
    pub(crate) now: Option<UnixMs>,
}

impl Today {
    /// Whether the cell is a date after tomorrow, whichever comes first in it, the day or the month. A time of today can
    /// seem to be in the future because of its zone, and a bare number is more likely an ID than a Unix time.
    fn is_before(&self, cell: &str) -> bool {
        let is_short_date = cell.len() <= LONGEST_DATE && cell.contains(char::is_numeric) && !cell.contains("://");
        let is_future = |order, now: UnixMs| {
            let moment = Dates::new(Some(order), None).read(cell).ok().and_then(|it| it.text.parse::<UnixMs>().ok());
            moment > Some(now.plus(Duration::from_hours(24)))
        };
        self.now
            .filter(|_| is_short_date && cell.parse::<f64>().is_err())
            .is_some_and(|now| is_future(DateOrder::DayFirst, now) || is_future(DateOrder::MonthFirst, now))
    }
}

/// The evidence so far that ignoring a column would lose names, targets or protection.
#[derive(Debug)]
pub(crate) struct Doubt {
    kind: Kind,
    sign: Option<Sign>,
    /// The first row whose link would lose an access restriction, such as a password or an expiry.
    protected: Option<u64>,
    /// The first date in the future, and its row. Whatever the heading, it may be a link's start or end.
    future: Option<(u64, String)>,
    /// The first name that would be lost, and its row.
    first: Option<(u64, String)>,
    /// The distinct cells that could be names of links.
    names: HashSet<String>,
    cells: usize,
    /// Whether any cell looks like the name of a link, rather than a person, a town or a product number.
    has_word: bool,
    /// Whether a cell is a short URL of a well-known shortener or, in an update, of this server.
    is_certain: bool,
    rival: Rival,
    /// Counts status words such as `disabled`. `None` if the column already has a field.
    statuses: Option<Statuses>,
}

/// The cells of a column that are words such as `active` or `disabled`.
#[derive(Debug, Default)]
struct Statuses {
    /// The number of cells with a status word, minus the number of other cells.
    surplus: i64,
    /// The row and text of the first status that disables or deletes a link.
    stopping: Option<(u64, String)>,
}

/// Whether this column holds the real targets, while the column mapped to `url` holds short URLs.
#[derive(Debug)]
enum Rival {
    Unseen,
    /// All rows so far suggest it. Holds the first row's number and the host of the short URLs.
    Since(u64, String),
    No,
}

/// The host of `target`, if `target` looks like the row's own short URL: its path is one plain segment, which equals
/// each name that the row imports (`kept`).
pub(crate) fn short_host<'a>(target: &'a str, kept: &Names) -> Option<&'a str> {
    let (host, path) = host_and_path(target);
    let is_name = is_well_formed(path) && !path.contains(['/', '.']) && !target.contains('?');
    host.filter(|_| is_name && kept.iter().all(|(_, name)| name == path))
}

/// How likely a column is to hold names of links, judged by its heading.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Other,
    Unlikely,
    Naming,
    Vague,
    Unknown,
}

/// Whether the cell restricts access to its link. `sign` says which values do so in this column, such as a future date.
pub(super) fn protects(sign: Sign, cell: &str, today: &Today) -> bool {
    match sign {
        Sign::Anything => flag(cell) != Some(false) && !is_never(cell),
        Sign::AnythingButYes => flag(cell) != Some(true),
        Sign::Status => flag(cell) != Some(true) && !is_any(cell, &WORKING),
        Sign::Yes => flag(cell) == Some(true),
        Sign::Number => !matches!(count(cell, None), Ok(0) | Err(Unclear::Unreadable)),
        Sign::Date | Sign::FutureDate => match today.dates.clone().read(cell) {
            Ok(moment) => sign == Sign::Date || moment.text.parse::<UnixMs>().ok() > today.now,
            Err(unclear) => unclear == Unclear::Ambiguous,
        },
    }
}

/// True for `x7Kp2` and `may-fair`, but not for `red`, `Anne-Marie` or `SH-100`.
fn is_code(text: &str) -> bool {
    text.len() <= LONGEST_CODE
        && !text.contains('.')
        && text.contains(char::is_lowercase)
        && !text.chars().all(char::is_lowercase)
        && (!text.starts_with(char::is_uppercase) || text.contains(char::is_numeric))
}

fn is_id(text: &str) -> bool {
    let is_uuid = text.bytes().all(|byte| byte.is_ascii_hexdigit() || byte == b'-');
    text.len() > LONGEST_CODE && (is_uuid || !text.contains(['-', '/']) && text.contains(char::is_numeric))
}

impl Doubt {
    /// Starts checking a column. `is_decided` is true if the column is imported, or is ignored on purpose: by the
    /// user's choice, or as a known column of the exporting shortener.
    pub(crate) fn new(heading: &str, is_decided: bool) -> Self {
        let (sign, heading) = (protection(heading).filter(|_| !is_decided).map(|(sign, _)| sign), plain(heading));
        let is_other = |end: &&str| heading.strip_suffix(*end).is_some_and(|start| is_among(start, OTHER));
        let kind = match () {
            () if is_decided || ["", "name", "id"].iter().any(is_other) => Kind::Other,
            () if has_part(&heading, UNLIKELY) => Kind::Unlikely,
            () if has_part(&heading, NAMING) => Kind::Naming,
            () if is_among(&heading, VAGUE) => Kind::Vague,
            () => Kind::Unknown,
        };
        let rival = if matches!(kind, Kind::Other | Kind::Unlikely) { Rival::No } else { Rival::Unseen };
        let names = HashSet::new();
        Self {
            kind,
            sign,
            protected: None,
            future: None,
            first: None,
            names,
            cells: 0,
            has_word: false,
            is_certain: false,
            statuses: (!is_decided).then(Statuses::default),
            rival,
        }
    }

    /// Collects evidence that this column has the real targets: the row's supposed target looks like a short URL on
    /// `short_host`, and `cell` is a URL on another host.
    pub(crate) fn compare(&mut self, line: u64, cell: &str, short_host: Option<&str>) {
        if matches!(self.rival, Rival::No) || is_placeholder(cell) {
            return;
        }
        let is_elsewhere = |short: &&str| {
            cell.contains("://") && host_and_path(cell).0.is_some_and(|host| host != *short && !is_shortener(host))
        };
        match (&self.rival, short_host.filter(is_elsewhere)) {
            (Rival::Unseen, Some(host)) => self.rival = Rival::Since(line, host.to_owned()),
            (Rival::Since(_, first), Some(host)) if first == host => {}
            _ => self.rival = Rival::No,
        }
    }

    /// Checks whether ignoring this cell would lose a link name or an access restriction. `kept` has the names that the
    /// row imports from other columns.
    pub(crate) fn examine(&mut self, line: u64, cell: &str, kept: &Names, today: &Today) {
        if self.protected.is_some() || is_placeholder(cell) {
            return;
        }
        if self.sign.is_some_and(|sign| protects(sign, cell, today)) {
            self.protected = Some(line);
        }
        if let Some(statuses) = &mut self.statuses {
            if self.future.is_none() && today.is_before(cell) {
                self.future = Some((line, cell.to_owned()));
            }
            let stops = is_any(cell, &STOPPED) || is_any(cell, &DELETED);
            statuses.surplus += if stops || is_any(cell, &WORKING) { 1 } else { -1 };
            if stops {
                statuses.stopping.get_or_insert_with(|| (line, cell.to_owned()));
            }
        }
        let is_done = self.kind == Kind::Other || self.is_certain || self.cells >= SAMPLE;
        if !is_done && flag(cell).is_none() && !is_never(cell) {
            self.examine_name(line, cell, kept, today);
        }
    }

    /// Notes a short URL of this server, which in an update may mean another link than the row's names.
    pub(crate) fn note_own_url(&mut self, line: u64, url: &str) {
        if !self.is_certain {
            (self.is_certain, self.first) = (true, Some((line, url.to_owned())));
        }
    }

    fn examine_name(&mut self, line: u64, cell: &str, kept: &Names, today: &Today) {
        // A sentence with a URL in it, such as `More at https://t.co/x1y2`, is no name.
        if cell.split_once("://").is_some_and(|(before, _)| before.contains(' ')) {
            self.cells += 1;
            return;
        }
        // `guide.html` looks like a host.
        let (host, path) = Some(host_and_path(cell)).filter(|(host, _)| *host != Some(cell)).unwrap_or((None, cell));
        let name = decode(path);
        if kept.iter().any(|(_, kept)| *kept == name) {
            return;
        }
        if host.is_some_and(is_shortener) && !name.is_empty() && !cell.split('/').next().unwrap_or(cell).contains(' ') {
            (self.is_certain, self.first) = (true, Some((line, cell.to_owned())));
            return;
        }
        self.cells += 1;
        let is_other_address = host.is_some() && (self.kind == Kind::Unlikely || name.contains('.'));
        let fits = self.kind == Kind::Naming
            || kept.is_empty() && !is_other_address && !is_id(&name) && !protects(Sign::Date, cell, today);
        if fits && is_well_formed(&name) {
            let is_page = name.rsplit_once('.').is_some_and(|(_, end)| is_among(end, "html htm php"));
            let is_host = host_and_path(cell).0 == Some(cell) && !is_page;
            self.has_word |= !is_host
                && match self.kind {
                    Kind::Naming => true,
                    Kind::Vague if name.starts_with(char::is_lowercase) => true,
                    Kind::Vague | Kind::Unknown => {
                        (host.is_some() || cell.starts_with('/'))
                            && name.contains(char::is_alphabetic)
                            && name.len() <= LONGEST_CODE
                            || is_code(&name)
                    }
                    Kind::Unlikely | Kind::Other => false,
                };
            self.first.get_or_insert_with(|| (line, cell.to_owned()));
            self.names.insert(name.into_owned());
        }
    }

    /// Whether enough cells are distinct, valid names. Real lists have some duplicates and invalid
    /// names, so a fraction can suffice.
    fn has_names(&self) -> bool {
        let quarters = if self.names.len() >= SAMPLE / 10 {
            2
        } else if self.kind == Kind::Unknown {
            4
        } else {
            3
        };
        self.is_certain || self.has_word && self.names.len() * 4 >= self.cells * quarters
    }

    /// If this ignored column seems to hold targets, link names or access restrictions: the first affected row, and the
    /// error to show.
    pub(crate) fn verdict(&self, heading: &str) -> Option<(u64, Refusal)> {
        let (line, cause, likely): (_, _, &[Field]) = if let Rival::Since(line, host) = &self.rival {
            (
                *line,
                format!("it may have the real targets, because those of all links look like short URLs of {host}"),
                &[Field::Url],
            )
        } else if let Some((line, (_, fields))) = self.protected.zip(protection(heading)) {
            (line, "it seems to protect the link, which would be open to all".to_owned(), fields)
        } else if let Some((line, cell)) = &self.future {
            (*line, format!("{} is in the future, so the link may begin or end then", quote(cell)), &[])
        } else if let Some(Statuses { surplus: 0.., stopping: Some((line, cell)) }) = &self.statuses {
            (
                *line,
                format!("{} seems to be the status of the link, which would be open to all", quote(cell)),
                &[Field::Status],
            )
        } else {
            if !self.has_names() {
                return None;
            }
            let (line, cell) = self.first.as_ref()?;
            let is_url = cell.contains('/') && host_and_path(cell).0.is_some();
            (
                *line,
                format!("{} seems to be a name of the link, which would be lost", quote(cell)),
                if is_url { &[Field::ShortUrl] } else { &[Field::Alias] },
            )
        };
        Some((line, Refusal::invalid(cause).in_column(heading).with(Remedy::Column(heading.to_owned(), likely))))
    }
}
