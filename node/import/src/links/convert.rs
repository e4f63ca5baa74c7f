//! Converts the cells of a row to a create request. Tables, workbooks, dumps and other products' JSON all end here.

use std::borrow::Cow;
use std::sync::Arc;

use serde_json::{Map, Value};
use stint_model::links::link::MAX_RESTORED_CLICKS;
use stint_model::links::link::disabled::Disabled;
use stint_model::links::tables::spreadsheet::unquote;

use super::campaign;
use super::domains::{Group, Placed};
use super::draft::{Draft, unknown};
use super::names::NameReader;
use super::notes::Note;
use super::options::Options;
use super::row::{Origin, Row};
use super::shlink_rules;
use super::update::{clearable, fields_of_cells, keep_target, keep_unedited_cells, mark_as_update};
use crate::field::{DAYS_AND_TIMES, Field};
use crate::plan::cells::{Unclear, count, flag, is_any, is_formula_error, is_placeholder};
use crate::plan::columns::{Column, Mapping};
use crate::plan::dates::{Dates, is_never};
use crate::plan::doubts::Today;
use crate::plan::products::Product;
use crate::plan::survey::Survey;
use crate::plan::{DATE_MARK, UNCALCULATED};
use crate::record::Record;
use crate::refusal::{Refusal, Remedy, quote};

/// The bytes that a password counts as in a batch. Hashing is slow, so a batch must have few passwords.
const PASSWORD_SIZE: usize = 8 << 10;
const MAX_UNSETTLED: usize = 50;

/// Converts rows to create requests, and collects evidence about the input, such as its date order.
#[derive(Debug)]
pub(super) struct Converter {
    pub(super) options: Options,
    pub(super) dates: Dates,
    pub(super) names: NameReader,
    pub(super) survey: Survey,
    /// Whether any row had a creation date, clicks or additional names, which need [`Options::may_restore`].
    pub(super) has_history: bool,
    /// Row errors that the user can fix with an import option, such as the date order. Holds the first error for each
    /// fix, with its row number.
    pub(super) unsettled: Vec<(u64, Refusal)>,
}

impl Converter {
    pub(super) fn new(options: &Options) -> Self {
        let mut options = options.clone();
        if options.update {
            // Only the server knows whether a row on a closed domain changes a link, or would create one.
            options.domains.open.append(&mut options.domains.closed);
        }
        Self {
            dates: options.date_reader(),
            names: NameReader::default(),
            survey: Survey::new(options.update, Today { dates: options.date_reader(), now: options.now }),
            has_history: false,
            unsettled: Vec::new(),
            options,
        }
    }

    /// Converts the row with the number `line`.
    pub(super) fn row(&mut self, line: u64, mapping: &Arc<Mapping>, cells: &[Cow<'_, str>]) -> Row {
        self.survey.use_columns(mapping);
        self.dates.zone = self.options.zone_in(mapping.product);
        let mut draft = Draft::default();
        let placed = self.names.read(mapping, cells, &self.options, &mut draft.notes);
        let is_own = |url: &str| url.parse().is_ok_and(|url| self.options.domains.name_in(&url).is_some());
        let is_other_link = |url: &str| placed.as_ref().is_ok_and(|it| it.lacks_own_url(url, &self.options.domains));
        self.survey.examine(
            line,
            mapping,
            cells,
            placed.as_ref().ok().map(Placed::names).as_ref(),
            &is_own,
            &is_other_link,
        );
        let is_uncalculated =
            |(column, cell): &(&Column, &Cow<'_, str>)| column.field != Field::Ignore && *cell == UNCALCULATED;
        if let Some((column, _)) = mapping.columns.iter().zip(cells).find(is_uncalculated) {
            let cause = "the workbook lacks the result of the formula; open it in a spreadsheet program, and save it";
            return Row::new(Err(Refusal::invalid(cause).in_column(&column.name)));
        }
        let refused = self.read_cells(&mut draft, line, mapping, cells);
        let refused = refused.or_else(|| self.read_shlink_rules(&mut draft, mapping, cells).err());
        if self.options.update && !draft.device_rules.is_empty() {
            draft.notes.push(Note::RulesStay);
        }
        draft.complete(mapping.implied, mapping.product);
        self.count_visits(&mut draft, mapping, cells);
        let has_password = draft.link.get("password").is_some() || draft.restore.contains_key("password_hash");
        let mut lost_password = draft.lost_password.take().filter(|_| !has_password);
        let refused = refused.or(lost_password.take_if(|_| !self.options.update));
        let url = draft.link.get("url").and_then(Value::as_str).map(str::to_owned);
        let names = placed.as_ref().ok().and_then(|placed| placed.groups.first()).map(|group| &group.names);
        let columns = names.and_then(|names| Some((names.first()?.0, names.last()?.0)));
        let size = if draft.link.get("password").is_some() { PASSWORD_SIZE } else { 0 };
        let (mut routes, mut printed) = (Vec::new(), Vec::new());
        let mut links = placed.and_then(|placed| match refused {
            Some(refusal) if !draft.is_deleted => Err(refusal),
            _ => {
                (routes, printed) = (placed.routes, placed.printed);
                self.finish(&mut draft, mapping, placed.groups)
            }
        });
        for link in links.iter_mut().flatten() {
            draft.notes.extend(differences(mapping.product, link));
            if self.options.update {
                mark_as_update(link, &fields_of_cells(mapping, cells), lost_password.is_some());
                keep_unedited_cells(link, draft.saved_cells.as_deref(), self.options.overwrite, mapping, cells);
            }
        }
        let siblings = links.as_mut().map_or_default(|links| links.split_off(links.len().min(1)));
        let request = links.map(|mut links| links.pop());
        let size = size + siblings.iter().map(|link| size + link.to_string().len()).sum::<usize>();
        draft.notes.sort_unstable();
        draft.notes.dedup();
        let origin = Origin { mapping: Arc::clone(mapping), names: columns, url, printed };
        let mut row = Row { size, siblings, routes, notes: draft.notes, origin: Some(origin), ..Row::new(request) };
        if self.keeps_targets(mapping) {
            keep_target(&mut row);
        } else if draft.lacks_options {
            row.forbid_new_link("the table lacks its password or other options");
        }
        row
    }

    fn keeps_targets(&self, mapping: &Mapping) -> bool {
        self.options.update && mapping.find(Field::Url).is_none()
    }

    /// Reads all cells, because a later one may say that the link was deleted, or need another choice of the user.
    fn read_cells(
        &mut self,
        draft: &mut Draft,
        line: u64,
        mapping: &Mapping,
        cells: &[Cow<'_, str>],
    ) -> Option<Refusal> {
        let mut refusals = Vec::new();
        for (column, cell) in mapping.columns.iter().zip(cells) {
            // Stint's own table has no formulas until somebody edits it, and a title can be `#N/A`.
            if is_formula_error(cell.trim()) && (self.options.update || mapping.product != Some(Product::Stint)) {
                if clearable().any(|field| field == column.field) {
                    draft.notes.push(Note::FormulaError);
                    continue;
                } else if matches!(column.field, Field::Password | Field::Utm) && !is_placeholder(cell.trim()) {
                    refusals.push(Refusal::invalid("the cell's formula has failed").in_column(&column.name));
                }
            }
            let cell = cell.trim_suffix(DATE_MARK);
            let is_quoted = mapping.may_be_saved_table && mapping.product.is_none() && column.field.is_text();
            let cell = if is_quoted { Cow::Owned(unquote(cell)) } else { Cow::Borrowed(cell) };
            let read = with_time_of_day(cell, column.field, mapping, cells)
                .and_then(|cell| self.cell(draft, column, &cell, mapping.product));
            refusals.extend(read.err().map(|refusal| refusal.in_column(&column.name)));
        }
        if !draft.is_deleted {
            for refusal in &refusals {
                self.note_unsettled(line, refusal);
            }
        }
        refusals.into_iter().min_by_key(|refusal| refusal.remedy.is_none())
    }

    pub(super) fn note_unsettled(&mut self, line: u64, refusal: &Refusal) {
        if refusal.remedy.is_some()
            && self.unsettled.len() < MAX_UNSETTLED
            && self.unsettled.iter().all(|(_, known)| known.remedy != refusal.remedy)
        {
            self.unsettled.push((line, refusal.clone()));
        }
    }

    /// Takes a Shlink link's clicks from the dump's tables of visits, because its table of links has no count.
    fn count_visits(&self, draft: &mut Draft, mapping: &Mapping, cells: &[Cow<'_, str>]) {
        if mapping.product != Some(Product::Shlink) || draft.clicks.or(draft.visits).is_some() {
            return;
        }
        let Some(id) = mapping.find_named("id").and_then(|at| cells.get(at)) else { return };
        draft.clicks = self.options.related.visits(id.trim());
        if draft.clicks.is_none() && draft.link.get("max_visits").is_some() {
            let cause = "the link would get back the visits that it has used, because the file doesn't count them; \
                         dump the table `visits` too, or add a column `visits`";
            draft.bad_count.get_or_insert_with(|| Refusal::invalid(cause));
        }
    }

    /// Converts a Shlink link's redirect rules. They are in other tables of a dump, or in a column of `--from`.
    fn read_shlink_rules(&self, draft: &mut Draft, mapping: &Mapping, cells: &[Cow<'_, str>]) -> Result<(), Refusal> {
        let cell = |name| Some(cells.get(mapping.find_named(name)?)?.trim()).filter(|cell| !cell.is_empty());
        let in_dump = || self.options.related.rules(cell("id").filter(|_| mapping.product == Some(Product::Shlink))?);
        let rules = match cell("redirectrules") {
            Some(rules) if mapping.product == Some(Product::Shlink) => serde_json::from_str(rules).ok(),
            _ => in_dump(),
        };
        match rules {
            Some(rules) => draft.device_rules = shlink_rules::convert(&rules)?,
            None if cell("hasredirectrules").and_then(flag) == Some(true) => return Err(shlink_rules::missing()),
            None => {}
        }
        Ok(())
    }

    fn cell(
        &mut self,
        draft: &mut Draft,
        column: &Column,
        text: &str,
        product: Option<Product>,
    ) -> Result<(), Refusal> {
        let (cell, field) = (text.trim(), column.field);
        if field == Field::Password && is_any(cell, &["none", "-", "--", "?", "TBD"]) {
            draft.notes.push(Note::NoPassword);
        }
        let is_label = matches!(field, Field::Title | Field::Tags)
            || matches!(field, Field::Notes | Field::SocialTitle | Field::SocialDescription)
                && product == Some(Product::Stint);
        let is_null = if is_label { cell == "\\N" && product != Some(Product::Stint) } else { is_placeholder(cell) };
        if cell.is_empty() || is_null {
            return Ok(());
        }
        let yes = || flag(cell).ok_or_else(|| unknown(cell, "yes or no", column));
        match field {
            Field::Url => draft.target(cell, product)?,
            Field::ExpiredUrl => draft.link.set("expired_url", cell),
            Field::IosUrl => draft.device_target("ios", cell),
            Field::AndroidUrl => draft.device_target("android", cell),
            Field::Utm => draft.campaign.push((campaign::parameter(&column.name), cell.to_owned())),
            Field::Notes => draft.link_notes(text, product),
            Field::Title => draft.title(text, product),
            Field::SocialTitle => draft.social("title", text, product),
            Field::SocialDescription => draft.social("description", text, product),
            Field::SocialImage => draft.social("image", text, product),
            Field::RedirectStatus => draft.redirect_status(cell),
            Field::AliasLength => {
                let number = count(cell, self.options.decimal_mark);
                draft.link.set("alias_length", number.map_err(|_| unknown(cell, "a whole number", column))?);
            }
            Field::Tags => draft.tags(cell, product),
            Field::CreatedAt | Field::ValidFrom | Field::ExpiresAt => self.time(draft, field, cell)?,
            Field::Clicks | Field::Visits | Field::MaxVisits => self.number(draft, column, cell)?,
            Field::Password => draft.password(cell, &column.name),
            Field::Disabled => match stored_disabled(text) {
                Some(disabled) => draft.disable(if disabled.is_legal() { 451 } else { 410 }, disabled.reason()),
                None if self.has_happened(cell, column)? => draft.disable(410, None),
                None => {}
            },
            Field::Enabled if !yes()? => draft.disable(410, None),
            Field::Deleted => draft.is_deleted |= self.has_happened(cell, column)?,
            Field::Status => draft.status(cell, column)?,
            Field::ForwardQuery | Field::ForwardPath if yes()? => draft.link.set(field.to_string(), true),
            Field::Rules if cell != "[]" => {
                let rules: Vec<Value> = serde_json::from_str(&unquote(cell))
                    .map_err(|_| unknown(cell, "a list of Stint's rules in JSON", column))?;
                draft.link.set("rules", rules);
            }
            Field::Ignore if matches!(&*column.name, "has" | "missing") && cell.starts_with("[{") => {
                return Err(Refusal::invalid("the rule has conditions, which a link would lose"));
            }
            // Sink and Dub have columns such as `geo.DE`.
            Field::Ignore if column.name.starts_with("geo.") => draft.notes.push(Note::RedirectRules),
            Field::SavedCells if self.options.update => draft.remember_saved_cells(cell)?,
            Field::HasOptions if self.options.update => draft.lacks_options = flag(cell) != Some(false),
            Field::HasOptions if flag(cell) != Some(false) => {
                return Err(Refusal::invalid(
                    "the link would lose its password or other options; use `stint links export`",
                ));
            }
            _ => {}
        }
        Ok(())
    }

    /// Reads a cell of a column such as `deleted` or `archived_at`: yes, no, or a date, which means yes.
    fn has_happened(&self, cell: &str, column: &Column) -> Result<bool, Refusal> {
        match flag(cell) {
            Some(yes) => Ok(yes),
            None if is_never(cell) => Ok(false),
            None if is_any(cell, &[&column.name]) => Ok(true),
            None => match self.options.date_reader().read(cell) {
                Ok(_) | Err(Unclear::Ambiguous) => Ok(true),
                Err(Unclear::Unreadable) => Err(unknown(cell, "yes, no or a date", column)),
            },
        }
    }

    fn time(&mut self, draft: &mut Draft, field: Field, cell: &str) -> Result<(), Refusal> {
        if is_never(cell) {
            return Ok(());
        }
        let read = if field == Field::ExpiresAt { Dates::read_end } else { Dates::read };
        match read(&mut self.dates, cell) {
            Ok(moment) => {
                if moment.lacks_zone {
                    draft.notes.push(Note::NoTimeZone);
                }
                if field == Field::CreatedAt {
                    draft.restore.insert("created_at".to_owned(), moment.text.into());
                } else {
                    draft.link.set(field.to_string(), moment.text);
                }
            }
            Err(Unclear::Ambiguous) => {
                let cause = format!("{} can have the day or the month first", quote(cell));
                return Err(Refusal::invalid(cause).with(Remedy::Dates));
            }
            Err(Unclear::Unreadable) if field == Field::CreatedAt => draft.notes.push(Note::BadDate),
            Err(Unclear::Unreadable) => {
                let cause = format!("{} is no date from 1970 to 9999; write it like 2031-12-31 23:59", quote(cell));
                return Err(Refusal::invalid(cause));
            }
        }
        Ok(())
    }

    fn number(&self, draft: &mut Draft, column: &Column, cell: &str) -> Result<(), Refusal> {
        match (count(cell, self.options.decimal_mark), column.field) {
            (Ok(number), Field::MaxVisits) => draft.link.set("max_visits", number),
            (Ok(number), Field::Visits) => draft.visits = Some(number),
            (Ok(number @ ..=MAX_RESTORED_CLICKS), _) => draft.clicks = Some(number),
            (Err(Unclear::Ambiguous), _) => {
                let cause = format!("the point in {} can mark a fraction or thousands", quote(cell));
                return Err(Refusal::invalid(cause).with(Remedy::DecimalMark));
            }
            (_, Field::MaxVisits) if is_any(cell, &["unlimited", "none", "no", "never"]) => {}
            (_, field) => {
                let refusal = Refusal::invalid(format!("{} is no whole number", quote(cell)));
                if field == Field::MaxVisits {
                    return Err(refusal);
                }
                draft.bad_count = Some(refusal.in_column(&column.name));
            }
        }
        Ok(())
    }

    /// Builds a create request for each short domain on which the row has names. Empty if the row is skipped.
    fn finish(&mut self, draft: &mut Draft, mapping: &Mapping, groups: Vec<Group>) -> Result<Vec<Record>, Refusal> {
        let (mut link, mut restore) = (std::mem::take(&mut draft.link), std::mem::take(&mut draft.restore));
        if draft.is_deleted {
            let has_names = groups.iter().any(|group| !group.names.is_empty());
            draft.notes = vec![if has_names { Note::Deleted } else { Note::Skipped }];
            if !has_names {
                return Ok(Vec::new());
            }
            link = Record::from_iter([("url", "".into())]);
            restore.retain(|field, _| field == "created_at");
            restore.insert("deleted".to_owned(), true.into());
        } else if link.get("url").is_none() && !self.keeps_targets(mapping) {
            let column = mapping.find(Field::Url).map_or("url", |at| &mapping.columns[at].name);
            return Err(Refusal::new(422, "invalid-url", "the row has no target").in_column(column));
        } else {
            let is_limited = link.get("max_visits").is_some();
            if is_limited && groups.len() > 1 {
                let cause = "the names are on several domains, whose links can't share a visit limit; give each domain \
                             a row of its own";
                return Err(Refusal::invalid(cause));
            }
            match draft.bad_count.take() {
                // Without the count, a link with a visit limit would get back the visits that it has used.
                Some(refusal) if is_limited => return Err(refusal),
                Some(_) => draft.notes.push(Note::BadClicks),
                None => {}
            }
            let visits = if is_limited { draft.visits.or(draft.clicks) } else { None };
            let counts = [("visits", visits), ("clicks", draft.clicks.filter(|clicks| *clicks > 0))];
            restore.extend(counts.into_iter().filter_map(|(field, count)| Some((field.to_owned(), count?.into()))));
        }
        let has_history = restore.contains_key("created_at") || restore.contains_key("clicks");
        self.has_history |= has_history || groups.iter().any(|group| group.names.len() > 1);
        if has_history && !self.options.may_restore {
            restore.retain(|field, _| field != "created_at" && field != "clicks");
            draft.notes.push(Note::NoHistory);
        }
        if groups.len() > 1 {
            draft.notes.push(Note::SeveralDomains);
        }
        let (copies, mut requests) = (std::iter::repeat_n((link, restore), groups.len()), Vec::new());
        for (group, (link, mut restore)) in groups.into_iter().zip(copies) {
            if !requests.is_empty() {
                restore.remove("clicks");
            }
            requests.push(named(link, restore, group, mapping, self.options.update));
        }
        Ok(requests)
    }
}

/// The status and the reason in a cell of "Save as CSV". pandas writes the numbers of a column with gaps as `410.0`.
fn stored_disabled(text: &str) -> Option<Disabled> {
    Disabled::from_stored(&unquote(text)).or_else(|| Disabled::from_stored(text.trim().trim_end_matches(".0")))
}

/// Notes on how the link will behave differently in Stint than in the shortener that exported it.
fn differences(product: Option<Product>, link: &Record) -> Vec<Note> {
    let has = |field: &str, character: char| link.text(field).is_some_and(|text| text.contains(character));
    match product {
        Some(Product::Golink) if has("alias", '-') => vec![Note::AnyCase, Note::AnyDashes],
        Some(Product::Golink | Product::Dub) if link.get("alias").is_some() => vec![Note::AnyCase],
        Some(Product::Shlink) if has("url", '?') && link.get("forward_query").is_some() => vec![Note::OwnParameters],
        _ => Vec::new(),
    }
}

fn may_be_code(name: &str) -> bool {
    name.len() <= 10 && name.bytes().all(|byte| byte.is_ascii_alphanumeric())
}

/// Joins a date with its time of day, if that has a column of its own. Refuses a time whose date is missing.
fn with_time_of_day<'a>(
    cell: Cow<'a, str>,
    field: Field,
    mapping: &Mapping,
    cells: &[Cow<'_, str>],
) -> Result<Cow<'a, str>, Refusal> {
    let Some((day_field, time_field)) = DAYS_AND_TIMES.into_iter().find(|(day, time)| [day, time].contains(&&field))
    else {
        return Ok(cell);
    };
    let filled =
        |field| Some(cells.get(mapping.find(field)?)?.trim()).filter(|cell| !cell.is_empty() && !is_placeholder(cell));
    match (filled(day_field), filled(time_field)) {
        (Some(day), Some(time)) if !is_never(day) => Ok(format!("{day} {time}").into()),
        (None, Some(time)) => Err(Refusal::invalid(format!("{} has no date in “{}”", quote(time), day_field.label()))),
        _ => Ok(cell),
    }
}

fn is_drawn(mapping: &Mapping, column: usize, name: &str) -> bool {
    mapping.columns[column].field == Field::DrawnCode && may_be_code(name)
}

/// Gives a link its domain and its names there.
fn named(
    mut link: Record,
    mut restore: Map<String, Value>,
    group: Group,
    mapping: &Mapping,
    is_update: bool,
) -> Record {
    let Group { domain, mut names, find_by, added, same_link, .. } = group;
    // The defaults are left out, because most rows of a large file need none of this.
    if let Some(((_, alias), further)) = names.split_first()
        && is_update
    {
        if find_by.is_empty() || find_by.iter().any(|name| name != alias) {
            link.set_mode("find_by", find_by);
        }
        if !same_link.is_empty() {
            link.set_mode("same_link", same_link);
        }
        if further.iter().any(|(at, name)| !added.contains(name) && !is_drawn(mapping, *at, name)) {
            link.set_mode("add_names", added);
        }
    }
    if !names.is_empty() {
        link.set("alias", names.remove(0).1);
        link.take("alias_length");
    }
    if !names.is_empty() {
        // A name that looks like a generated code can be decoded to the new link's link key (its numeric ID), which
        // saves the server a transaction. But link keys are shared by all domains, so doing this on a further domain
        // would block the name on the first domain. And in an update, `drawn_code` says which link a row is from.
        let is_code = |(at, name): &mut (usize, String)| {
            is_drawn(mapping, *at, name) || domain.is_none() && !is_update && may_be_code(name)
        };
        restore.extend(names.pop_if(is_code).map(|(_, code)| ("drawn_code".to_owned(), code.into())));
        restore.insert("former_codes".to_owned(), names.into_iter().map(|(_, name)| name).collect());
    }
    if let Some(domain) = domain {
        link.set("domain", domain);
    }
    if link.get("alias").is_some() || !restore.is_empty() {
        link.set("restore", restore);
    }
    link
}
