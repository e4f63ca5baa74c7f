//! The form of the import. It carries the whole input from step to step, because each may reach another node.

use std::sync::Arc;

use axum::body::{Body, Bytes};
use axum::extract::multipart::MultipartError;
use axum::extract::{FromRequest as _, Multipart, Request};
use axum::http::request::Parts;
use axum::response::Response;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use percent_encoding::percent_decode_str;
use serde::Deserialize;
use sha2::{Digest as _, Sha256};
use stint_api::http::error::{Problem, ProblemKind};
use stint_api::http::extract::{content_type, read_upload, wrong_content_type};
use stint_api::http::html::fields::{LARGEST_FORM, is_multipart, parse_fields};
use stint_api::http::html::form::refuse_other_session;
use stint_api::http::html::session::Session;
use stint_api::http::html::token::Token;
use stint_api::http::state::Api;
use stint_import::{DateOrder, DecimalMark, Domains, Field, Folder, Format, Options};
use stint_model::values::time_zone;
use url::form_urlencoded::{Serializer, byte_serialize};

/// The largest file or list, in bytes.
pub(super) const MAX_INPUT: usize = 2 << 20;
/// Enough for the largest input in Base64, and the other fields.
const MAX_BODY: usize = 3 << 20;
/// What a workbook may unpack to, in bytes.
const MAX_UNPACKED: u64 = 16 << 20;

/// A submitted form.
#[derive(Default)]
pub(super) struct Upload {
    /// The content of the uploaded file, or else the pasted list.
    pub(super) input: Bytes,
    /// The pasted list, if this is the first step.
    pub(super) list: String,
    /// Empty for a pasted list.
    pub(super) file_name: String,
    pub(super) choices: Choices,
    /// The [`Choices::fingerprint`] of the preview in which the visitor has pressed "Import".
    pub(super) confirmed: String,
    /// For an update: the fingerprint of the differences in that preview. Empty when the rest of an update is retried.
    pub(super) seen: String,
}

/// The user's settings for parsing the input. An empty value means the default, or automatic detection.
#[derive(Clone, Default, Deserialize)]
#[serde(default)]
pub(super) struct Choices {
    pub(super) format: String,
    pub(super) dates: String,
    pub(super) decimal_mark: String,
    pub(super) folder: String,
    pub(super) time_zone: String,
    /// The browser's zone when the import began.
    pub(super) own_zone: String,
    pub(super) sheet: String,
    pub(super) site: String,
    /// Not empty if a row updates the team's existing link with the same name.
    pub(super) update: String,
    /// Not empty if the edited cells of a saved table replace what has changed since it was saved.
    pub(super) overwrite: String,
    /// Not empty if rows without a name get new links, although they were imported with other settings.
    pub(super) again: String,
    /// The default short domain, for rows whose own host isn't a short domain of this site.
    pub(super) domain: String,
    /// Not empty if the user agrees that rows of unknown hosts change links on `domain`.
    pub(super) other_hosts: String,
    /// The name of the column with the targets.
    pub(super) target: String,
    /// The names of the columns, percent-encoded, because browsers change line breaks in forms.
    column: Vec<String>,
    /// For each entry of `column`, the link field that the column is imported as.
    becomes: Vec<String>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Step {
    file_name: String,
    confirmed: String,
    seen: String,
    /// For each column, the field that was selected when the preview was shown.
    was: Vec<String>,
}

/// A submitted form whose token wasn't checked yet.
pub(crate) struct Submitted {
    upload: Upload,
    /// All fields but the input, as a URL-encoded form.
    fields: String,
}

impl Submitted {
    pub(crate) async fn read(api: &Arc<Api>, parts: Parts, body: Body) -> Result<Self, Problem> {
        if !is_multipart(&parts.headers) {
            return Err(wrong_content_type(content_type(&parts.headers).as_deref(), "the form as multipart/form-data"));
        }
        let request = Request::from_parts(parts, read_upload(api, body, MAX_BODY).await?.into());
        let multipart = Multipart::from_request(request, api).await.map_err(|error| malformed(error.body_text()))?;
        Self::split(multipart).await.map_err(|error| malformed(error.body_text()))?
    }

    pub(crate) fn token(&self) -> Result<Token, Problem> {
        Token::read(self.fields.as_bytes())
    }

    /// The refusal for a form of another session or team. A page can't choose a file, so it keeps the file's content as
    /// the later steps do.
    pub(super) fn refusal(&self, api: &Api, request: &Parts, session: &Session) -> Option<Response> {
        if self.token().is_ok_and(|token| token.check(session).is_ok()) {
            return None;
        }
        let upload = &self.upload;
        let mut kept = Serializer::new(self.fields.clone());
        kept.append_pair("list", &upload.list);
        if upload.input != upload.list {
            kept.append_pair("input", &upload.encoded());
        }
        if !upload.file_name.is_empty() {
            kept.append_pair("file_name", &upload.file_name);
        }
        refuse_other_session(api, request, kept.finish().as_bytes(), session)
    }

    pub(super) fn parse(self) -> Result<Upload, Problem> {
        let Self { mut upload, fields } = self;
        let Step { file_name, confirmed, seen, was } = parse_fields(fields.as_bytes())?;
        if upload.file_name.is_empty() {
            upload.file_name = file_name;
        }
        upload.file_name = upload.file_name.chars().take(100).collect();
        let mut choices: Choices = parse_fields(fields.as_bytes())?;
        choices.prefer_corrections(&was);
        Ok(Upload { choices, confirmed, seen, ..upload })
    }

    /// Separates the input from the other fields.
    async fn split(mut multipart: Multipart) -> Result<Result<Self, Problem>, MultipartError> {
        let (mut upload, mut fields) = (Upload::default(), String::new());
        while let Some(field) = multipart.next_field().await? {
            let (name, file_name) = (field.name().unwrap_or_default().to_owned(), field.file_name().map(str::to_owned));
            let value = field.bytes().await?;
            match name.as_str() {
                "file" => (upload.input, upload.file_name) = (value, file_name.unwrap_or_default()),
                "input" => match STANDARD.decode(value) {
                    Ok(input) => upload.input = input.into(),
                    Err(error) => return Ok(Err(malformed(error.to_string()))),
                },
                "list" => upload.list = String::from_utf8_lossy(&value).into_owned(),
                _ if fields.len() + name.len() + value.len() > LARGEST_FORM => return Ok(Err(too_large())),
                _ => fields
                    .extend(byte_serialize(name.as_bytes()).chain(["="]).chain(byte_serialize(&value)).chain(["&"])),
            }
        }
        if upload.file_name.is_empty() && upload.input.is_empty() {
            upload.input = upload.list.clone().into();
        }
        Ok(if upload.input.len() > MAX_INPUT { Err(too_large()) } else { Ok(Self { upload, fields }) })
    }
}

impl Upload {
    /// The error message if the input is missing or empty, or if there is both a file and a pasted list.
    pub(super) fn mistake(&self) -> Option<&'static str> {
        match (self.file_name.is_empty(), self.input.trim_ascii().is_empty()) {
            (true, true) => Some("Choose a file, or paste a list."),
            (false, true) => Some("That file is empty."),
            (false, false) if !self.list.trim().is_empty() => Some("Choose a file or paste a list, but not both."),
            _ => None,
        }
    }

    /// The input for the hidden field of the next step.
    pub(super) fn encoded(&self) -> String {
        STANDARD.encode(&self.input)
    }

    /// A hash of only the input and the sheet, so that other settings don't make it another file.
    pub(super) fn file_hash(&self) -> String {
        let hash = Sha256::new_with_prefix(Sha256::digest(&self.input)).chain_update(self.choices.sheet.trim());
        hex::encode(hash.finalize())
    }
}

impl Choices {
    /// Converts the form's settings to the import reader's options. `Err` is a message for the user.
    pub(super) fn options(&self, mut domains: Domains) -> Result<Options, String> {
        let given = |text: &str| Some(text.trim().to_owned()).filter(|text| !text.is_empty());
        let time_zone = given(&self.time_zone).map(|name| time_zone::find(&name)).transpose();
        let target = given(&self.target).map(|name| (name, Field::Url));
        domains.default = given(&self.domain).filter(|host| domains.first.as_ref() != Some(host));
        if domains.default.as_ref().is_some_and(|host| !domains.takes_rows(host, !self.update.is_empty())) {
            return Err("Your team can’t make links on that domain. Choose another one below.".to_owned());
        }
        Ok(Options {
            format: pick(&self.format, [("text", Format::Text), ("csv", Format::Csv)]).unwrap_or_default(),
            keep_codes: true,
            update: !self.update.is_empty(),
            overwrite: !self.overwrite.is_empty(),
            own_zone: given(&self.own_zone).and_then(|name| time_zone::find(&name).ok()),
            site: given(&self.site)
                .map(|site| site.parse())
                .transpose()
                .map_err(|_| "Write the site like https://example.com.")?,
            may_restore: true,
            dates: pick(&self.dates, [("day", DateOrder::DayFirst), ("month", DateOrder::MonthFirst)]),
            time_zone: time_zone.map_err(|_| "That time zone is unknown. Write it like Europe/Berlin.")?,
            decimal_mark: pick(&self.decimal_mark, [("point", DecimalMark::Point), ("comma", DecimalMark::Comma)]),
            folder: pick(&self.folder, [("keep", Folder::Keep), ("drop", Folder::Drop), ("both", Folder::Both)]),
            columns: self.columns().chain(target).collect(),
            sheet: given(&self.sheet),
            max_unpacked: Some(MAX_UNPACKED),
            finds_duplicates: true,
            domains,
            ..Options::default()
        })
    }

    /// If the user has just given a column a field that only one column can have, other columns lose that field.
    fn prefer_corrections(&mut self, was: &[String]) {
        let changed = self.becomes.iter().zip(was).filter(|(now, before)| now != before);
        let mut corrected: Vec<Field> = changed.filter_map(|(now, _)| now.parse().ok()).collect();
        if corrected.contains(&Field::Url) {
            self.target.clear();
        } else if !self.target.trim().is_empty() {
            corrected.push(Field::Url);
        }
        for (now, before) in self.becomes.iter_mut().zip(was) {
            if now == before
                && now.parse().is_ok_and(|field: Field| field.has_one_column() && corrected.contains(&field))
            {
                now.clear();
            }
        }
    }

    /// The columns for which the visitor has chosen a field.
    pub(super) fn columns(&self) -> impl Iterator<Item = (String, Field)> {
        let chosen = self.column.iter().zip(&self.becomes);
        chosen.filter_map(|(name, field)| {
            Some((percent_decode_str(name).decode_utf8_lossy().into(), field.parse().ok()?))
        })
    }

    /// The non-empty settings, as names and values of form fields.
    pub(super) fn fields(&self) -> Vec<(&'static str, &str)> {
        let Self {
            format,
            dates,
            decimal_mark,
            folder,
            time_zone,
            own_zone,
            sheet,
            site,
            update,
            overwrite,
            again,
            domain,
            other_hosts,
            target,
            column,
            becomes,
        } = self;
        let settings = [
            ("format", format),
            ("dates", dates),
            ("decimal_mark", decimal_mark),
            ("folder", folder),
            ("time_zone", time_zone),
            ("own_zone", own_zone),
            ("sheet", sheet),
            ("site", site),
            ("update", update),
            ("overwrite", overwrite),
            ("again", again),
            ("domain", domain),
            ("other_hosts", other_hosts),
            ("target", target),
        ];
        let columns = column.iter().zip(becomes).filter(|(_, field)| !field.is_empty());
        let fields =
            settings.into_iter().chain(columns.flat_map(|(name, field)| [("column", name), ("becomes", field)]));
        fields.filter(|(_, value)| !value.is_empty()).map(|(name, value)| (name, value.as_str())).collect()
    }

    /// A hash of the settings, to detect that they have changed since the preview.
    pub(super) fn fingerprint(&self) -> String {
        let choices = serde_json::to_vec(&self.fields()).expect("texts and lists are valid JSON");
        hex::encode(&Sha256::digest(choices)[..8])
    }
}

fn pick<T, const N: usize>(value: &str, options: [(&str, T); N]) -> Option<T> {
    options.into_iter().find(|(name, _)| *name == value).map(|(_, option)| option)
}

fn malformed(cause: String) -> Problem {
    Problem::new(ProblemKind::MalformedBody, cause)
}

fn too_large() -> Problem {
    Problem::new(ProblemKind::BodyTooLarge, format!("send at most {MAX_INPUT} bytes"))
}
