//! A link while the cells of its row are read.

use serde_json::{Map, Value, json};
use stint_model::links::campaign::with_campaign;
use stint_model::links::hosts::{is_private, is_shortener};
use stint_model::links::tables::saved_cells::SavedCells;
use stint_model::links::tables::spreadsheet::unquote;
use stint_model::links::target_url::TargetUrl;

use super::campaign;
use super::labels::{fit_notes, fit_tags, fit_title, one_line};
use super::notes::Note;
use crate::address::begins_with_file;
use crate::field::Field;
use crate::plan::cells::{DELETED, STOPPED, WORKING, flag, is_any, list, redirect_status};
use crate::plan::columns::Column;
use crate::plan::products::Product;
use crate::record::Record;
use crate::refusal::{Refusal, Remedy, quote};

/// The longest target of a rule that the server accepts, in bytes.
const MAX_RULE_TARGET: usize = 2048;

#[derive(Default)]
pub(super) struct Draft {
    pub(super) link: Record,
    pub(super) restore: Map<String, Value>,
    pub(super) notes: Vec<Note>,
    /// The UTM parameters and their values.
    pub(super) campaign: Vec<(String, String)>,
    /// The rules from columns with targets for devices.
    pub(super) device_rules: Vec<Value>,
    pub(super) is_deleted: bool,
    /// Whether the link has options for which the table has no column.
    pub(super) lacks_options: bool,
    /// In an update: the cell `saved_cells`.
    pub(super) saved_cells: Option<String>,
    pub(super) clicks: Option<u64>,
    pub(super) visits: Option<u64>,
    /// Why the clicks or visits can't be read.
    pub(super) bad_count: Option<Refusal>,
    /// The refusal for a masked password or an unusable hash. It is dropped if another column has the password.
    pub(super) lost_password: Option<Refusal>,
}

impl Draft {
    pub(super) fn title(&mut self, text: &str, product: Option<Product>) {
        let mut title = match product {
            Some(Product::Stint) if !text.contains(char::is_control) => unquote(text),
            // YOURLS stores titles as HTML.
            Some(Product::Yourls) => one_line(&html_escape::decode_html_entities(text)),
            _ => one_line(text),
        };
        fit_title(&mut title, &mut self.notes);
        if !title.is_empty() {
            self.link.set("title", title);
        }
    }

    pub(super) fn redirect_status(&mut self, cell: &str) {
        match redirect_status(cell) {
            Some(status) => self.link.set("redirect_status", status),
            None => self.notes.push(Note::BadRedirectStatus),
        }
    }

    /// Sets one field of the social preview.
    pub(super) fn social(&mut self, field: &str, text: &str, product: Option<Product>) {
        let is_exported = product == Some(Product::Stint) && !text.contains(char::is_control);
        let mut social = self.link.take("social").unwrap_or_default();
        social[field] = if is_exported { unquote(text) } else { one_line(text) }.into();
        self.link.set("social", social);
    }

    pub(super) fn link_notes(&mut self, text: &str, product: Option<Product>) {
        let text = if product == Some(Product::Stint) { unquote(text) } else { text.trim().to_owned() };
        if let Some(text) = fit_notes(&text, &mut self.notes) {
            self.link.set("notes", text);
        }
    }

    pub(super) fn target(&mut self, cell: &str, product: Option<Product>) -> Result<(), Refusal> {
        let is_golink = product == Some(Product::Golink);
        // `go` is the host of golink itself.
        let path = cell.strip_prefix("http://go").filter(|path| is_golink && path.starts_with('/'));
        self.link.set("url", path.unwrap_or(cell));
        if is_golink && cell.contains("{{") {
            let cause = "the target is a template, which Stint can't fill in; replace it with a plain URL";
            return Err(Refusal::new(422, "invalid-url", cause));
        }
        Ok(())
    }

    /// Adds a redirect rule for a device. If the server would refuse its target, adds a note instead.
    pub(super) fn device_target(&mut self, device: &str, cell: &str) {
        let is_usable = |url: TargetUrl| {
            let is_public = url.hosts().all(|host| !is_shortener(&host) && !is_private(&host));
            url.is_web() && is_public && url.as_str().len() <= MAX_RULE_TARGET
        };
        if !begins_with_file(cell) && cell.parse::<TargetUrl>().is_ok_and(is_usable) {
            self.device_rules.push(json!({ "url": cell, "devices": [device] }));
        } else {
            self.notes.push(Note::RedirectRules);
        }
    }

    /// Adds the UTM parameters, the device rules and the `implied` options, after all cells were read.
    pub(super) fn complete(&mut self, implied: &[Field], product: Option<Product>) {
        if let Some(url) = self.link.text("url")
            && !self.campaign.is_empty()
        {
            let url = campaign::add(url, &self.campaign, &mut self.notes);
            self.link.set("url", url);
        } else if !self.campaign.is_empty() {
            self.notes.push(Note::CampaignWithoutTarget);
        }
        // The links of an export must lead where they did.
        if product.is_none() || !self.campaign.is_empty() {
            self.pass_on_campaign(product);
        }
        if !self.device_rules.is_empty() {
            let mut rules = self.link.get("rules").and_then(Value::as_array).cloned().unwrap_or_default();
            rules.append(&mut self.device_rules);
            self.link.set("rules", rules);
        }
        for field in implied {
            self.link.set(field.to_string(), true);
            self.notes.push(if *field == Field::ForwardPath { Note::ForwardsPath } else { Note::ForwardsQuery });
        }
    }

    /// Gives the other targets the campaign of the link's own, as the form does.
    fn pass_on_campaign(&mut self, product: Option<Product>) {
        let Some(target) = self.link.text("url").map(str::to_owned) else { return };
        if let Some(url) = self.link.text("expired_url") {
            let url = with_campaign(url, "", &target);
            self.link.set("expired_url", url);
        }
        if product.is_none() {
            for rule in &mut self.device_rules {
                rule["url"] = with_campaign(rule["url"].as_str().unwrap_or_default(), "", &target).into();
            }
        }
    }

    pub(super) fn tags(&mut self, cell: &str, product: Option<Product>) {
        let mut tags = if product == Some(Product::Stint) {
            unquote(cell).split(',').map(|tag| tag.trim().to_owned()).collect()
        } else {
            list(cell, &[',', '|', ';'])
        };
        fit_tags(&mut tags, &mut self.notes);
        if !tags.is_empty() {
            self.link.set("tags", tags);
        }
    }

    pub(super) fn remember_saved_cells(&mut self, cell: &str) -> Result<(), Refusal> {
        cell.parse::<SavedCells>().map_err(|error| Refusal::invalid(error.to_string()))?;
        self.saved_cells = Some(cell.to_owned());
        Ok(())
    }

    pub(super) fn disable(&mut self, status: u16, reason: Option<&str>) {
        if self.link.get("disabled").is_none() {
            self.link.set("disabled", json!({ "status": status, "reason": reason }));
        }
        self.notes.push(Note::Disabled);
    }

    pub(super) fn status(&mut self, cell: &str, column: &Column) -> Result<(), Refusal> {
        if is_any(cell, &DELETED) {
            self.is_deleted = true;
        } else if is_any(cell, &STOPPED) || flag(cell) == Some(false) {
            self.disable(410, None);
        } else if !(is_any(cell, &WORKING) || flag(cell).is_some() || matches!(cell.parse::<u16>(), Ok(200..400))) {
            return Err(unknown(cell, "a status such as active, disabled or deleted", column));
        }
        Ok(())
    }

    /// Reads a password or its hash. Messages never quote the cell, since it is secret.
    pub(super) fn password(&mut self, cell: &str, column: &str) {
        let heading = column.to_lowercase();
        let is_encoded = |byte: u8| byte.is_ascii_alphanumeric() || b":$+/=_-.,".contains(&byte);
        // A method, a salt and a hash, as in `sink-pwd:v1:…`, `pbkdf2_sha256$…` or `{SSHA}…`.
        let has_method = cell.matches([':', '$']).count() > 1 && cell.bytes().all(is_encoded)
            || cell.starts_with('{') && cell.contains('}');
        let is_hash = heading.contains("hash")
            || cell.starts_with('$') && cell.matches('$').count() > 2
            || cell.len() >= 32 && (has_method || cell.bytes().all(|byte| byte.is_ascii_hexdigit()));
        let is_hidden = flag(cell).is_some()
            || heading.starts_with("has") && !is_hash
            || heading.contains("protected")
            || cell.starts_with("__SINK_MASKED__")
            || cell.chars().all(|c| "*•".contains(c));
        match () {
            () if flag(cell) == Some(false) => {}
            () if cell.starts_with("$argon2id$") => drop(self.restore.insert("password_hash".to_owned(), cell.into())),
            () if is_hash || is_hidden => {
                let has = if is_hidden { "doesn't have it" } else { "has only a hash that Stint can't check" };
                let cause = format!(
                    "the link would lose its password, because the file {has}; put the password itself into a column \
                     `password`, in place of what that has"
                );
                self.lost_password = Some(Refusal::invalid(cause).in_column(column));
            }
            () => self.link.set("password", cell),
        }
    }
}

/// The refusal for a cell that isn't `expected`. It asks what the column contains, since the heading may mislead.
pub(super) fn unknown(cell: &str, expected: &str, column: &Column) -> Refusal {
    Refusal::invalid(format!("{} is not {expected}", quote(cell))).with(Remedy::Column(column.name.clone(), &[]))
}
