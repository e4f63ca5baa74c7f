//! The view model of the link form: its values, its options, and its error message.

use stint_api::format::sentence;
use stint_api::http::error::Problem;
use stint_api::http::html::session::Session;
use stint_api::http::links::wire::links::CreateLinkRequest;
use stint_api::http::links::wire::rules::MAX_RULES;
use stint_api::http::site::zone::Zone;
use stint_api::http::state::Api;
use stint_model::access::permit::Whose;
use stint_model::links::statistics::values;

use super::rules::{Row, input_of_row};
use super::{LinkForm, given, wrong};
use crate::links::parts::domain_choice::Choice;

/// A page that includes `link_form.html` has a field `editor` of this type.
#[expect(clippy::struct_excessive_bools, reason = "each changes another part")]
pub(crate) struct Editor {
    pub(crate) form: LinkForm,
    pub(crate) rows: Vec<Row>,
    pub(crate) zone: Zone,
    /// The hosts among which the visitor can choose.
    pub(crate) domains: Vec<Choice>,
    /// The tags that the form suggests.
    pub(crate) known_tags: Vec<String>,
    /// Whether the form has values that were sent, but not saved.
    pub(crate) is_unsaved: bool,
    /// Whether the form creates a link, instead of editing an existing link.
    pub(crate) is_new: bool,
    /// Whether the edited link, or the original of a duplicate, has a password.
    pub(crate) has_password: bool,
    /// How many visits have counted for the limit of the edited link, if it has one.
    pub(crate) used_visits: Option<i64>,
    pub(crate) knows_countries: bool,
    /// The setting `http.redirect_status`.
    pub(crate) default_status: u16,

    /// The name of the invalid input, and its error message.
    pub(crate) error: Option<(String, String)>,
}

impl Editor {
    pub(crate) fn new(api: &Api, form: LinkForm, own_zone: &Zone) -> Self {
        let zone = own_zone.unless(&form.zone).unwrap_or_else(|_| own_zone.clone());
        let (rows, knows_countries) = (form.offered_rows(), api.create.knows_countries);
        Self {
            form,
            rows,
            zone,
            domains: Vec::new(),
            known_tags: Vec::new(),
            is_unsaved: false,
            is_new: true,
            has_password: false,
            used_visits: None,
            knows_countries,
            default_status: api.settings.redirect_status.as_u16(),
            error: None,
        }
    }

    /// Suggests a team's tags, if the user may read them. The form also works if that fails.
    pub(crate) async fn suggest_tags(&mut self, api: &Api, session: &Session, whose: Whose) {
        if let Ok(reader) = session.permit() {
            self.known_tags = api.lists.tags(&reader, whose).await.unwrap_or_default();
        }
    }

    /// Shows a problem at its field.
    ///
    /// # Errors
    /// The problem, if it isn't about a field.
    pub(crate) fn show(&mut self, problem: Problem) -> Result<(), Problem> {
        let Some(field) = problem.invalid_field() else { return Err(problem) };
        let advice = match field {
            "alias" | "other_names" => problem.detail().replace(" alias", " name"),
            "expires_at" if problem.detail().contains("in the past") => {
                "this time has passed; choose a later one. Or enter below where visitors go afterwards".into()
            }
            "rules" => {
                format!("a link can have {MAX_RULES} other targets; empty one")
            }
            "social" => "this link was made without signing in; duplicate it to give it a preview".into(),
            _ => problem.detail().to_owned(),
        };
        let input = match field {
            "social" => "social_title".to_owned(),
            _ if field.starts_with("rules") => {
                let index = field.split(['[', ']']).nth(1).and_then(|index| index.parse().ok());
                self.form.input_of_rule(index.unwrap_or(0)).unwrap_or_else(|| "url".to_owned())
            }
            _ => field.replace("social.", "social_"),
        };
        self.error = Some((input, sentence(&advice)));
        Ok(())
    }

    /// The error message for this input, if it is invalid.
    pub(crate) fn error_in(&self, field: &str) -> Option<&str> {
        self.error.as_ref().filter(|(wrong, _)| wrong == field).map(|(_, advice)| advice.as_str())
    }

    /// The error message for any input of the row at this index.
    pub(crate) fn error_in_row(&self, index: usize) -> Option<&str> {
        self.error_in(&input_of_row(index))
    }

    /// How many bytes of a campaign's name the statistics keep.
    #[expect(clippy::unused_self, reason = "the template can only call methods")]
    pub(crate) const fn campaign_bytes(&self) -> usize {
        values::MAX_LENGTH
    }

    /// The help for "Afterwards, send visitors to".
    pub(crate) const fn help_for_afterwards(&self) -> &'static str {
        if self.is_protected() {
            "Once the link has expired or is used up. This address needs no password, unlike the other targets."
        } else {
            "Once the link has expired or is used up. This address never needs a password. If it is empty, a page says so."
        }
    }

    /// Whether the link has a password after it is saved.
    pub(super) const fn is_protected(&self) -> bool {
        self.form.wants_password() || (self.has_password && self.form.remove_password.is_empty())
    }

    /// After "Add another row": the number of the first empty row, which gets the focus. Otherwise 0.
    pub(crate) fn next_row(&self) -> usize {
        if self.form.more == "rules" { self.rows.len().min(self.form.used_rows().len() + 1) } else { 0 }
    }

    /// Whether a script may choose the browser's time zone, because nobody has chosen one, and no time depends on it.
    pub(crate) fn takes_own_zone(&self) -> bool {
        !self.form.has_times() && !self.is_unsaved && self.form.more.is_empty()
    }

    /// The note on the times of the row at this index.
    pub(crate) fn note_on_row(&self, index: usize) -> Option<String> {
        self.form.note_on_row(&self.rows, index, &self.zone).map(|advice| sentence(&advice))
    }

    /// The same for the top of the page, each with its row's number. A form that was refused has only its error there.
    pub(crate) fn notes_on_rows(&self) -> Vec<(usize, String)> {
        if self.error.is_some() { Vec::new() } else { self.form.notes_on_rows(&self.zone) }
    }

    /// Whether the form requires a password, so that the duplicate of a protected link isn't unprotected by accident.
    pub(crate) const fn needs_password(&self) -> bool {
        self.is_new && self.has_password
    }

    /// The request for a new link.
    pub(crate) fn creation(&self) -> Result<CreateLinkRequest, Problem> {
        if self.needs_password() && given(&self.form.password).is_none() {
            return Err(wrong("password", "the original has a password, so enter one for its duplicate"));
        }
        self.form.creation(&self.zone)
    }

    /// For a duplicate: names the copied options that keep visitors from its new target.
    pub(crate) fn copied_options(&self) -> Option<String> {
        let form = &self.form;
        let options = [
            ("the start", !form.valid_from.is_empty()),
            ("the expiry", !form.expires_at.is_empty()),
            ("the address for afterwards", !form.address().is_empty()),
            ("the visit limit", !form.max_visits.is_empty()),
            ("the preview in chats", self.shows_social()),
            ("the other targets", !form.filled_rows().is_empty()),
        ];
        let names: Vec<_> = options.into_iter().filter_map(|(name, is_filled)| is_filled.then_some(name)).collect();
        if form.original_url.is_empty() {
            return None;
        }
        let (last, others) = names.split_last()?;
        Some(if others.is_empty() { (*last).to_owned() } else { format!("{} and {last}", others.join(", ")) })
    }

    /// Names the options that are filled in, such as `tags, password`. The domain doesn't count.
    pub(crate) fn filled_options(&self) -> String {
        let form = &self.form;
        let any = |texts: &[&String]| texts.iter().any(|text| !text.trim().is_empty());
        let options = [
            ("names", any(&[&form.alias, &form.alias_length, &form.other_names])),
            ("title", any(&[&form.title])),
            ("tags", any(&[&form.tags])),
            ("notes", !form.typed_notes().is_empty()),
            ("campaign", form.campaign().iter().any(|value| !value.is_empty())),
            ("start", any(&[&form.valid_from, &form.valid_time])),
            ("expiry", any(&[&form.expires_at, &form.expires_time])),
            ("address for afterwards", !form.address().is_empty()),
            ("visit limit", any(&[&form.max_visits])),
            ("password", form.wants_password() || self.needs_password()),
            ("preview in chats", self.shows_social()),
            ("other targets", !form.filled_rows().is_empty()),
            ("passing on the query or path", any(&[&form.forward_query, &form.forward_path])),
            ("redirect type", !form.chosen_status().is_empty()),
        ];
        options.into_iter().filter_map(|(name, is_filled)| is_filled.then_some(name)).collect::<Vec<_>>().join(", ")
    }

    /// Whether the fields for the social preview are in use.
    fn shows_social(&self) -> bool {
        [&self.form.social_title, &self.form.social_description, &self.form.social_image]
            .iter()
            .any(|text| !text.is_empty())
    }

    /// Whether to expand the options: the user has filled in more than the target, or has asked for more fields.
    pub(crate) fn shows_options(&self) -> bool {
        !self.filled_options().is_empty() || self.other_targets().is_open || !self.form.more.is_empty()
    }
}
