//! Converts JSON objects to create requests. Those with Stint's own fields are sent as they are, so that the server
//! refuses a misspelt field. Those of other products are read like the rows of a table.

use std::borrow::Cow;
use std::sync::Arc;

use serde_json::{Map, Value};

use super::convert::Converter;
use super::domains::Route;
use super::labels::{fit_notes, fit_title};
use super::notes::Note;
use super::options::Options;
use super::row::Row;
use super::summary::Layout;
use super::update::{fields_of_object, keep_target, mark_as_update};
use crate::address::{host_in, likely_target};
use crate::field::{Field, chosen};
use crate::plan::Format;
use crate::plan::columns::Mapping;
use crate::plan::products::Product;
use crate::record::Record;
use crate::refusal::{Refusal, Remedy, quote};

/// Fields of an exported link that only apply to its own deployment.
const DEPLOYMENT_FIELDS: [&str; 4] = ["short_url", "owner_id", "version", "warning"];
/// Fields of an exported link that can only be set when a link is restored.
const RESTORE_FIELDS: [&str; 7] =
    ["created_at", "visits", "deleted", "drawn_code", "former_codes", "password_hash", "clicks"];
/// Fields that other products don't have in this form.
const OWN_FIELDS: [&str; 7] = ["owner_id", "rules", "restore", "reuse", "other_names", "former_codes", "drawn_code"];
const SOCIAL_FIELDS: [Field; 3] = [Field::SocialTitle, Field::SocialDescription, Field::SocialImage];

/// The name of a field with a list of objects that have URLs, unless the object has a URL of its own.
fn inner_list(object: &Record) -> Option<&str> {
    let is_url = |value: &Value| value.as_str().is_some_and(|text| text.contains("://"));
    let is_link = |item: &Value| item.as_object().is_some_and(|fields| fields.values().any(is_url));
    if object.fields().any(|(_, value)| is_url(value)) {
        return None;
    }
    object
        .fields()
        .find(|(_, value)| value.as_array().is_some_and(|list| list.iter().any(is_link)))
        .map(|(name, _)| name)
}

/// Converts objects, such as the links that the API of Shlink or YOURLS lists.
#[derive(Debug)]
pub struct Objects {
    pub(super) converter: Converter,
    /// Caches the field names of the last object from another product, with their mapping.
    last: Option<(Vec<String>, Arc<Mapping>)>,
}

impl Objects {
    pub fn new(options: &Options) -> Self {
        Self { converter: Converter::new(options), last: None }
    }

    /// Converts the object with this number, starting with 1.
    pub fn row(&mut self, number: u64, object: Record) -> Row {
        let size = object.to_string().len();
        self.convert(number, object, Format::Json).at(number, number, size)
    }

    /// The product and the columns detected in the objects so far.
    pub fn layout(&self) -> Layout {
        self.describe(Format::Json, "JSON", "link")
    }

    pub(super) fn describe(&self, format: Format, kind: &str, unit: &'static str) -> Layout {
        let source =
            self.converter.survey.product.map_or_else(|| kind.to_owned(), |it| format!("{}, {kind}", it.name()));
        Layout { format, source: source.into(), unit, columns: self.converter.survey.columns(), remarks: Vec::new() }
    }

    /// The row for a line of a list of URLs.
    pub(super) fn of_url(&self, url: &str) -> Row {
        let mut link = Record::from_iter([("url", url.into())]);
        match self.place(&mut link) {
            Ok(routes) => Row { routes, ..Row::new(Ok(Some(link))) },
            Err(refusal) => Row::new(Err(refusal)),
        }
    }

    /// Converts the text of an object.
    pub(super) fn read(&mut self, number: u64, text: &str, format: Format) -> Row {
        match serde_json::from_str(text) {
            Ok(object) => self.convert(number, object, format),
            Err(error) => {
                // Each object is parsed on its own, so serde always reports line 1.
                let detail = error.to_string().replace(" at line 1 column 0", "");
                let (status, problem) = if error.is_data() { (422, "invalid-field") } else { (400, "malformed-body") };
                Row::new(Err(Refusal::new(status, problem, detail.replace(" at line 1 column ", " at column "))))
            }
        }
    }

    fn convert(&mut self, number: u64, mut object: Record, format: Format) -> Row {
        let is_column = |value: &Value| value.get("0").is_some();
        if object.fields().any(|(name, value)| is_column(value) && Field::named(name) == Some(Field::Url)) {
            let cause = "this is a table by columns; in pandas, write it with to_json(orient=\"records\")";
            return Row::new(Err(Refusal::invalid(cause)));
        }
        if !self.converter.options.columns.is_empty() && object.get("owner_id").is_none() || !is_own(&object, format) {
            return self.foreign(number, &object);
        }
        if object.get("owner_id").is_some() {
            self.converter.survey.product.get_or_insert(Product::Stint);
        }
        let routes = match self.place(&mut object) {
            Ok(routes) => routes,
            Err(refusal) => return Row::new(Err(refusal)),
        };
        let mut notes = Vec::new();
        let Options { keep_codes, update, .. } = self.converter.options;
        let fields = update.then(|| fields_of_object(&object));
        let mut link = self.own(object, keep_codes || update || format != Format::Ndjson, &mut notes);
        if let (Ok(Some(link)), Some(fields)) = (&mut link, fields) {
            mark_as_update(link, &fields, false);
        }
        let mut row = Row { routes, notes, ..Row::new(link) };
        if update && row.requests().any(|link| link.get("url").is_none()) {
            keep_target(&mut row);
        }
        row
    }

    /// Sets the domain of a link in Stint's own format. An explicit `domain` must be registered on this server.
    fn place(&self, record: &mut Record) -> Result<Vec<Route>, Refusal> {
        let Options { domains, columns, .. } = &self.converter.options;
        if chosen(columns, "domain") == Some(Field::Ignore) {
            record.take("domain");
        }
        let host = |field: &str| record.get(field).and_then(Value::as_str).and_then(host_in);
        let (stated, printed) = (host("domain"), host("short_url"));
        match &stated {
            Some(stated) => domains.require(stated)?,
            // An invalid `domain` is sent as it is, so that the server reports the error.
            None if record.get("domain").is_some_and(|domain| !domain.is_null()) => return Ok(Vec::new()),
            None => {}
        }
        let mut placed = domains.place(stated.or(printed).as_deref(), Vec::new())?;
        match placed.groups.pop().and_then(|group| group.domain) {
            Some(domain) => record.set("domain", domain),
            None => drop(record.take("domain")),
        }
        Ok(placed.routes)
    }

    /// Converts an exported link into a create request; `None` for a deleted link whose code isn't kept. A link that
    /// keeps its code also keeps its whole history. A link with a new code keeps its remaining visits, and its expiry
    /// even if that has passed.
    fn own(&mut self, mut record: Record, keep_codes: bool, notes: &mut Vec<Note>) -> Result<Option<Record>, Refusal> {
        if record.take("has_password") == Some(Value::Bool(true))
            && record.get("password_hash").or(record.get("password")).is_none()
        {
            let cause = "the link would lose its password; export it with a key that has the scope `links:write`";
            return Err(Refusal::invalid(cause));
        }
        if record.get("mode").is_some() {
            return Err(Refusal::invalid("unknown field `mode`; correct or remove it"));
        }
        record.retain(|field, value| !DEPLOYMENT_FIELDS.contains(&field) && !value.is_null());
        if let Some(mut title) = record.get("title").and_then(Value::as_str).map(str::to_owned) {
            fit_title(&mut title, notes);
            record.set("title", title);
        }
        match record.text("notes").map(|text| fit_notes(text, notes)) {
            Some(Some(text)) => record.set("notes", text),
            Some(None) => drop(record.take("notes")),
            None => {}
        }
        let code = record.take("code");
        let team = code.as_ref().and_then(|_| record.take("team"));
        // Only with `restore` does the server accept an expiry in the past, or a redirect rule for an unknown country.
        let needs_restore = code.is_some() && ["expires_at", "rules"].iter().any(|field| record.get(field).is_some());
        if code.is_some() && !keep_codes {
            notes.push(Note::NewCode);
        }
        let code = if keep_codes { code } else { None };
        let take = |field: &&str| Some(((*field).to_owned(), record.take(field)?));
        let mut restore: Map<String, Value> = RESTORE_FIELDS.iter().filter_map(take).collect();
        if code.is_none() && restore.get("deleted") == Some(&Value::Bool(true)) {
            *notes = vec![Note::Skipped];
            return Ok(None);
        }
        let is_limited = record.get("max_visits").is_some();
        restore
            .retain(|field, _| if field == "visits" { is_limited } else { code.is_some() || field == "password_hash" });
        if restore.contains_key("created_at") || restore.contains_key("clicks") {
            self.converter.has_history = true;
            if !self.converter.options.may_restore {
                restore.remove("clicks");
                notes.push(Note::NoHistory);
            }
        }
        // A deleted link may lack `team`, because its team may have been removed. It is imported only
        // to reserve its names.
        if self.converter.options.keep_teams && (team.is_some() || restore.get("deleted") != Some(&Value::Bool(true))) {
            let cause = "the line names no `team`; export it again with this version, or remove --keep-teams";
            restore.insert("team".to_owned(), team.ok_or_else(|| Refusal::invalid(cause))?);
        }
        if code.is_some() || needs_restore || !restore.is_empty() {
            if record.get("restore").is_some() {
                let cause =
                    "the line has both `restore` and fields of an export, such as `code`; remove one or the other";
                return Err(Refusal::invalid(cause));
            }
            record.set("restore", restore);
        }
        if let Some(code) = code
            && record.get("alias").is_none()
        {
            record.set("alias", code);
        }
        Ok(Some(record))
    }

    /// Whether the object has `"social": null`, and none of its other fields sets a part of the preview.
    fn removes_preview(&self, object: &Record) -> bool {
        let field_of = |name: &str| chosen(&self.converter.options.columns, name).or_else(|| Field::named(name));
        object.get("social").is_some_and(Value::is_null)
            && field_of("social").is_none()
            && !object.names().filter_map(field_of).any(|field| SOCIAL_FIELDS.contains(&field))
    }

    fn foreign(&mut self, number: u64, object: &Record) -> Row {
        let (mut names, mut cells) = (Vec::new(), Vec::new());
        for (name, value) in object.fields() {
            if let Value::Object(inner) = value {
                names.extend(inner.keys().map(|inner| format!("{name}.{inner}")));
                cells.extend(inner.values().map(cell));
            } else if name == "social" && self.removes_preview(object) {
                // Like empty cells, this lets an update remove the link's preview.
                names.extend(SOCIAL_FIELDS.map(Field::api_name));
                cells.resize(names.len(), Cow::default());
            } else {
                names.push(name.to_owned());
                cells.push(cell(value));
            }
        }
        let mapping = match &self.last {
            Some((last, mapping)) if *last == names => Arc::clone(mapping),
            _ => {
                let mapping = Arc::new(Mapping::new(&names, &self.converter.options.columns));
                self.last = Some((names, Arc::clone(&mapping)));
                mapping
            }
        };
        if mapping.find(Field::Url).is_none()
            && let Some(name) = inner_list(object)
        {
            let cause = format!("the links seem to be in the list {}; keep only that list in the file", quote(name));
            return Row::new(Err(Refusal::invalid(cause)));
        }
        let open = mapping.columns.iter().zip(&cells).filter(|(it, _)| it.field == Field::Ignore && !it.is_chosen);
        if mapping.find(Field::Url).is_none()
            && let Some(column) = likely_target(open)
        {
            if cells.len() > 1 && column.name.contains('.') && cells.iter().all(|cell| cell.contains("://")) {
                let cause = "the names are in groups; put them into one object, for example with `jq add`";
                return Row::new(Err(Refusal::invalid(cause)));
            }
            let refusal = Refusal::new(422, "invalid-url", "no field is known as the target");
            return Row::new(Err(refusal.with(Remedy::Target(Some(column.name.clone())))));
        }
        self.converter.row(number, &mapping, &cells)
    }
}

/// Whether an object is in Stint's own format: a create request or an exported link. NDJSON is assumed to be, unless
/// its fields show otherwise.
fn is_own(object: &Record, format: Format) -> bool {
    let has = |field: &str| object.get(field).is_some_and(|value| !value.is_null());
    let is_foreign = |name: &str| {
        let common = ["url", "alias", "code", "short_url", "title", "tags", "expires_at", "max_visits", "version"];
        let is_known = common.iter().chain(&OWN_FIELDS).chain(&RESTORE_FIELDS).any(|known| *known == name);
        !is_known && matches!(Field::named(name), Some(Field::Url | Field::Alias | Field::ShortUrl))
    };
    if object.names().any(is_foreign) {
        return false;
    }
    // Stint's own format drops these fields if there is no `code`, so read the object like a table row.
    let has_more = !has("code") && ["short_url", "created_at", "clicks"].into_iter().any(has);
    OWN_FIELDS.into_iter().any(has)
        || object.get("disabled").is_some_and(Value::is_object)
        || format == Format::Ndjson && !has_more
}

fn cell(value: &Value) -> Cow<'_, str> {
    match value {
        Value::Null => "".into(),
        Value::String(text) => text.into(),
        other => other.to_string().into(),
    }
}
