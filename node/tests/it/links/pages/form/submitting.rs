//! Reads the form of a link from a page, and sends it as a browser without scripts would.

use html_escape::decode_html_entities;

use crate::support::{Browser, Response};

#[derive(Clone, Debug)]
pub(super) struct Form {
    pub(super) action: String,
    fields: Vec<(String, String)>,
}

impl Form {
    pub(super) async fn open(browser: &Browser, path: &str) -> Self {
        Self::on(&browser.open(path).await)
    }

    pub(super) fn on(page: &Response) -> Self {
        let form = page.text().split("<form ").find(|form| form.contains("name=\"expired_url\"")).unwrap();
        let form = form.split("</form>").next().unwrap();
        let mut fields = Vec::new();
        for (at, _) in form.match_indices('<') {
            let (tag, rest) = form[at + 1..].split_once('>').unwrap();
            let Some(name) = attribute(tag, "name") else { continue };
            let value = match tag.split(' ').next().unwrap() {
                "input" if tag.contains("type=\"checkbox\"") && !tag.contains(" checked") => continue,
                "input" if tag.contains("type=\"checkbox\"") => "on",
                "input" => attribute(tag, "value").unwrap_or_default(),
                "textarea" => rest.split('<').next().unwrap(),
                "select" => chosen(rest.split("</select>").next().unwrap()),
                _ => continue,
            };
            fields.push((name.to_owned(), decode_html_entities(value).into_owned()));
        }
        Self { action: attribute(form, "action").unwrap().to_owned(), fields }
    }

    /// The values of all fields with this name.
    pub(super) fn values(&self, name: &str) -> Vec<&str> {
        self.fields.iter().filter(|(other, _)| other == name).map(|(_, value)| value.as_str()).collect()
    }

    /// Sends the form. Each typed value goes into the last field with its name, so those of a row fill the empty row.
    /// The value `on` ticks a box.
    pub(super) async fn send(&self, browser: &Browser, typed: &[(&str, &str)]) -> Response {
        let mut fields: Vec<_> = self.fields.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
        for (name, value) in typed {
            match fields.iter_mut().rfind(|(other, _)| other == name) {
                Some(field) => field.1 = value,
                None if *value == "on" => fields.push((name, value)),
                None => panic!("the form has no field {name}"),
            }
        }
        browser.send(&self.action, &[("sec-fetch-site", "same-origin")], &fields).await
    }
}

fn attribute<'a>(tag: &'a str, name: &str) -> Option<&'a str> {
    tag.split_once(&format!(" {name}=\""))?.1.split('"').next()
}

/// The value of the selected option, or else of the first one.
fn chosen(options: &str) -> &str {
    let options: Vec<_> = options.split("<option").skip(1).filter_map(|option| option.split_once('>')).collect();
    let (tag, text) = options.iter().find(|(tag, _)| tag.ends_with(" selected")).unwrap_or(&options[0]);
    attribute(tag, "value").unwrap_or_else(|| text.split('<').next().unwrap())
}
