//! The form that makes a link, and changes it later. It remembers what it showed, so that a save never undoes what
//! somebody else has saved. `link_form.html` draws it, except for the target and the buttons.

mod audience;
mod campaign;
mod editor;
mod rules;
mod schedule;
#[cfg(test)]
mod tests;
mod times;

use serde::Deserialize;
use sha2::{Digest as _, Sha256};
use stint_api::http::error::{Problem, ProblemKind};
use stint_api::http::html::format::without_separators;
use stint_api::http::html::zone::Zone;
use stint_api::http::wire::links::{CreateLinkRequest, SocialBody, UpdateLinkRequest};
use stint_model::domain::label::Notes;
use stint_model::domain::link::{Link, LinkContent};
use stint_model::domain::redirect::RedirectOptions;

pub(super) use self::editor::Editor;
pub(super) use self::schedule::notes_on_rows;
use self::times::Moment;
use super::tags::split_tags;

/// The value that browsers send for a ticked box.
const TICKED: &str = "on";

/// The fields of the form. Boxes are sent only if they are ticked.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub(super) struct LinkForm {
    /// The target without its UTM parameters, which have their own fields.
    pub(super) url: String,
    /// The host of the link's short domain. Empty for the domain of the public URL.
    pub(super) domain: String,
    pub(super) alias: String,
    /// The length of a random name, if `alias` is empty. Only for new links.
    pub(super) alias_length: String,
    /// Additional names to give the link. Its existing names aren't shown here, because they can't be removed.
    pub(super) other_names: String,
    pub(super) title: String,
    /// At most one value. A `Vec` tells empty notes from a missing field, which forms of earlier releases don't send.
    pub(super) notes: Vec<String>,
    pub(super) tags: String,
    pub(super) utm_campaign: String,
    pub(super) utm_source: String,
    pub(super) utm_medium: String,
    pub(super) utm_term: String,
    pub(super) utm_content: String,
    /// The time zone of the form's dates and times. Forms of earlier releases send only dates, without a zone.
    pub(super) zone: String,
    pub(super) valid_from: String,
    pub(super) valid_time: String,
    pub(super) expires_at: String,
    pub(super) expires_time: String,
    pub(super) max_visits: String,
    pub(super) password: String,
    /// Not empty if a password was entered before the form was shown again. No page shows a password.
    pub(super) password_again: String,
    pub(super) remove_password: String,
    pub(super) forward_query: String,
    pub(super) forward_path: String,
    /// One value, which is `""` for the site's default. No value means a form of an earlier release, which also lacks
    /// the `social_*` fields.
    pub(super) redirect_status: Vec<String>,
    pub(super) social_title: String,
    pub(super) social_description: String,
    pub(super) social_image: String,
    /// The `rule_*` fields are parallel lists with one value per rule. Rules without a target aren't saved.
    pub(super) rule_url: Vec<String>,
    pub(super) rule_devices: Vec<String>,
    pub(super) rule_languages: Vec<String>,
    pub(super) rule_countries: Vec<String>,
    pub(super) rule_from: Vec<String>,
    pub(super) rule_until: Vec<String>,
    /// The same as people see and edit them: a day in `zone`, and a time without seconds. Earlier releases send none of
    /// these, or the day and the time together in `rule_local_*`.
    pub(super) rule_local_from: Vec<String>,
    pub(super) rule_from_time: Vec<String>,
    pub(super) rule_local_until: Vec<String>,
    pub(super) rule_until_time: Vec<String>,
    /// Not empty if the rules' targets are saved as typed, without adding the link's UTM parameters.
    pub(super) rules_as_typed: String,
    /// Not empty if the form was submitted only to show more fields, and the link must not be saved.
    pub(super) more: String,
    /// The version of the link that the form showed. Pages of earlier releases don't send it.
    pub(super) version: Option<i64>,
    /// A hash of each field's initial value, to detect edits. The values themselves would double the form's size.
    pub(super) shown: String,
    /// For a duplicate: the target of the original, to tell copied UTM fields from edited ones.
    pub(super) original_url: String,
}

impl LinkForm {
    /// The form with the current values of a link that has this name.
    pub(super) fn of(alias: String, link: &Link, zone: &Zone) -> Self {
        let LinkContent { url, expires_at, limit, title, notes, tags, disabled: _, options } = link.content_or_blank();
        let RedirectOptions {
            valid_from,
            password_hash: _,
            forward_query,
            forward_path,
            rules,
            redirect_status,
            social,
        } = &**options;
        let [social_title, social_description, social_image] =
            social.texts().map(|text| text.unwrap_or_default().to_owned());
        let tick = |is_set: bool| if is_set { TICKED.to_owned() } else { String::new() };
        let target = url.as_str();
        let (url, [utm_campaign, utm_source, utm_medium, utm_term, utm_content]) = campaign::split(target);
        let (valid_from, valid_time) = Moment::Start.fields(*valid_from, zone);
        let (expires_at, expires_time) = Moment::End.fields(*expires_at, zone);
        let mut form = Self {
            url,
            alias,
            title: title.as_ref().map_or_else(String::new, ToString::to_string),
            notes: vec![notes.as_ref().map_or_else(String::new, ToString::to_string)],
            tags: tags.iter().collect::<Vec<_>>().join(", "),
            utm_campaign,
            utm_source,
            utm_medium,
            utm_term,
            utm_content,
            zone: zone.name().to_owned(),
            valid_from,
            valid_time,
            expires_at,
            expires_time,
            max_visits: limit.map_or_else(String::new, |limit| limit.max.to_string()),
            forward_query: tick(*forward_query),
            forward_path: tick(*forward_path),
            redirect_status: vec![redirect_status.map(|status| status.get().to_string()).unwrap_or_default()],
            social_title,
            social_description,
            social_image,
            version: Some(link.version),
            ..Self::default()
        };
        form.set_rows(rules.iter().map(rules::Row::of).collect());
        // Saving normally copies the link's UTM parameters to the targets of its redirect rules. Turn that off if it
        // would change a rule that the user hasn't edited.
        form.rules_as_typed = tick(form.rows_to_save(target, target) != form.filled_rows());
        let others = [form.hash_of_rules(), hash(&form.typed_notes()), hash(&form.rules_as_typed)];
        let others = others.into_iter().chain(form.response_values().map(|(_, value)| hash(value)));
        form.shown =
            form.values().into_iter().map(|(_, value)| hash(value)).chain(others).collect::<Vec<_>>().join(".");
        form
    }

    /// The form for a new link that is like this one, except for its names.
    pub(super) fn duplicate(link: &Link, domain: String, zone: &Zone) -> Self {
        let original_url = link.content_or_blank().url.as_str().to_owned();
        let mut form = Self { domain, original_url, ..Self::of(String::new(), link, zone) };
        // Remove the original's UTM parameters from the redirect rules' targets, so that they get the duplicate's.
        form.set_rows(form.rows_to_save(&form.original_url, &form.url));
        form
    }

    /// The single-valued inputs, each with the field name under which a conflict is reported.
    fn values(&mut self) -> Vec<(&'static str, &mut String)> {
        let Self {
            url,
            alias,
            title,
            tags,
            utm_campaign,
            utm_source,
            utm_medium,
            utm_term,
            utm_content,
            valid_from,
            valid_time,
            expires_at,
            expires_time,
            max_visits,
            forward_query,
            forward_path,
            alias_length: _,
            redirect_status: _,
            social_title: _,
            social_description: _,
            social_image: _,
            other_names: _,
            notes: _,
            domain: _,
            zone: _,
            password: _,
            password_again: _,
            remove_password: _,
            more: _,
            version: _,
            shown: _,
            original_url: _,
            rule_url: _,
            rule_devices: _,
            rule_languages: _,
            rule_countries: _,
            rule_from: _,
            rule_until: _,
            rule_local_from: _,
            rule_from_time: _,
            rule_local_until: _,
            rule_until_time: _,
            rules_as_typed: _,
        } = self;
        let mut values = vec![
            ("url", url),
            ("alias", alias),
            ("title", title),
            ("tags", tags),
            ("expires_at", expires_at),
            ("max_visits", max_visits),
            ("valid_from", valid_from),
            ("forward_query", forward_query),
            ("forward_path", forward_path),
            ("expires_at", expires_time),
            ("valid_from", valid_time),
        ];
        values.extend([utm_campaign, utm_source, utm_medium, utm_term, utm_content].map(|value| ("Campaign", value)));
        values
    }

    /// The inputs for the redirect status and the social preview, with their field names. Their hashes come last in
    /// `shown`, so that the hashes in a form of an earlier release keep their positions.
    fn response_values(&mut self) -> [(&'static str, &mut String); 4] {
        self.redirect_status.resize(1, String::new());
        [
            ("redirect_status", &mut self.redirect_status[0]),
            ("social.title", &mut self.social_title),
            ("social.description", &mut self.social_description),
            ("social.image", &mut self.social_image),
        ]
    }

    pub(super) fn has_status(&self, status: &str) -> bool {
        self.chosen_status() == status
    }

    fn chosen_status(&self) -> &str {
        self.redirect_status.first().map_or("", String::as_str)
    }

    /// The entered notes, with line breaks normalized as in a stored link.
    pub(super) fn typed_notes(&self) -> String {
        Notes::unify_line_breaks(self.notes.first().map_or("", |notes| notes.trim()))
    }

    fn hash_of_rules(&self) -> String {
        hash(&format!("{:?}", self.filled_rows()))
    }

    /// Copies from `current` the fields that a form of an earlier release doesn't send, so that saving keeps them.
    pub(super) fn complete(&mut self, current: &Self) {
        if self.zone.is_empty() && self.valid_from == current.valid_from {
            self.valid_time.clone_from(&current.valid_time);
        }
        if self.zone.is_empty() && self.expires_at == current.expires_at {
            self.expires_time.clone_from(&current.expires_time);
        }
        if self.notes.is_empty() {
            self.notes.clone_from(&current.notes);
        }
        if self.redirect_status.is_empty() {
            for ((_, own), (_, current)) in self.response_values().into_iter().zip(current.clone().response_values()) {
                own.clone_from(current);
            }
        }
        if self.rule_url.is_empty() {
            self.set_rows(current.rows());
            self.rules_as_typed.clone_from(&current.rules_as_typed);
        }
    }

    /// A three-way merge: applies the user's edits to `newer`, the form for the link's current version. Also returns
    /// the conflicting fields, where the user's value replaces somebody else's change.
    pub(super) fn rebase(mut self, mut newer: Self) -> (Self, Vec<&'static str>) {
        let (shown, mut contested) = (std::mem::take(&mut self.shown), Vec::new());
        let mut hashes = shown.split('.').chain(std::iter::repeat(""));
        let mut is_edited = |field, typed: String, current: String| {
            let shown = hashes.next().unwrap_or_default();
            let is_edited = typed != shown && typed != current;
            contested.extend((is_edited && current != shown && !contested.contains(&field)).then_some(field));
            is_edited
        };
        for ((field, typed), (_, current)) in self.values().into_iter().zip(newer.values()) {
            if is_edited(field, hash(typed), hash(current)) {
                std::mem::swap(typed, current);
            }
        }
        if is_edited("rules", self.hash_of_rules(), newer.hash_of_rules()) {
            newer.set_rows(self.rows());
        }
        if is_edited("notes", hash(&self.typed_notes()), hash(&newer.typed_notes())) {
            newer.notes.clone_from(&self.notes);
        }
        if is_edited("rules", hash(&self.rules_as_typed), hash(&newer.rules_as_typed)) {
            newer.rules_as_typed.clone_from(&self.rules_as_typed);
        }
        for ((field, typed), (_, current)) in self.response_values().into_iter().zip(newer.response_values()) {
            if is_edited(field, hash(typed), hash(current)) {
                std::mem::swap(typed, current);
            }
        }
        let Self { other_names, password, password_again, remove_password, .. } = self;
        (Self { other_names, password, password_again, remove_password, ..newer }, contested)
    }

    fn campaign(&self) -> [&str; 5] {
        [&self.utm_campaign, &self.utm_source, &self.utm_medium, &self.utm_term, &self.utm_content].map(|it| it.trim())
    }

    /// Whether the user has entered a password, now or before the form was shown again.
    pub(super) const fn wants_password(&self) -> bool {
        !self.password.is_empty() || !self.password_again.is_empty()
    }

    /// The request for a new link.
    pub(super) fn creation(&self, zone: &Zone) -> Result<CreateLinkRequest, Problem> {
        let (old_url, copied) = campaign::split(&self.original_url);
        let copied = copied.each_ref().map(String::as_str);
        let target = campaign::target(unwrapped(&self.url), self.campaign(), &old_url, copied);
        let mut request = CreateLinkRequest::from_change(self.change_with_target(target, &Self::default(), zone)?);
        request.domain = given(&self.domain);
        if given(&self.alias).is_none() {
            request.alias_length = number("alias_length", given(&self.alias_length))?;
        }
        Ok(request)
    }

    /// An update with only the fields that differ from `before`. Sending unedited fields could reorder the target's
    /// parameters, drop the seconds of the expiry, or fail because the expiry has passed.
    pub(super) fn change(&self, before: &Self, zone: &Zone) -> Result<UpdateLinkRequest, Problem> {
        let target = campaign::target(unwrapped(&self.url), self.campaign(), &before.url, before.campaign());
        self.change_with_target(target, before, zone)
    }

    fn change_with_target(&self, target: String, before: &Self, zone: &Zone) -> Result<UpdateLinkRequest, Problem> {
        self.check_rows(before)?;
        self.check_schedule(before, zone)?;
        if !self.password_again.is_empty() && given(&self.password).is_none() {
            return Err(wrong("password", "enter the password again"));
        }
        let changed = |now: &str, before: &str| (now.trim() != before.trim()).then(|| given(now));
        let toggled = |now: &str, before: &str| (now.is_empty() != before.is_empty()).then_some(Some(!now.is_empty()));
        let moment = |moment: Moment, now: [&String; 2], before: [&String; 2]| {
            let read = (now != before).then(|| moment.read(now[0], now[1], zone)).transpose()?;
            if matches!(read, Some(Some(_))) && zone.unless(&self.zone).is_err() {
                return Err(wrong("zone", "your time zone is unknown here; choose one from this list"));
            }
            Ok(read)
        };
        let social = SocialBody {
            title: changed(&self.social_title, &before.social_title),
            description: changed(&self.social_description, &before.social_description),
            image: changed(&self.social_image, &before.social_image),
        };
        let has_other_target = self.url.trim() != before.url || self.campaign() != before.campaign();
        let rows = self.rows_to_save(&campaign::join(&before.url, before.campaign()), &target);
        let (start, end) = ([&self.valid_from, &self.valid_time], [&self.expires_at, &self.expires_time]);
        Ok(UpdateLinkRequest {
            url: has_other_target.then_some(Some(target)),
            title: changed(&self.title, &before.title),
            notes: changed(&self.typed_notes(), &before.typed_notes()),
            tags: changed(&self.tags, &before.tags).map(|_| Some(split_tags(&self.tags))),
            valid_from: moment(Moment::Start, start, [&before.valid_from, &before.valid_time])?,
            expires_at: moment(Moment::End, end, [&before.expires_at, &before.expires_time])?,
            max_visits: changed(&self.max_visits, &before.max_visits)
                .map(|most| number("max_visits", most))
                .transpose()?,
            alias: changed(&self.alias, &before.alias).flatten(),
            other_names: given(&self.other_names).map(|names| split_names(&names)),
            password: changed(&self.password, "").or_else(|| (!self.remove_password.is_empty()).then_some(None)),
            forward_query: toggled(&self.forward_query, &before.forward_query),
            forward_path: toggled(&self.forward_path, &before.forward_path),
            disabled: None,
            redirect_status: changed(self.chosen_status(), before.chosen_status())
                .map(|status| number("redirect_status", status))
                .transpose()?,
            social: (social != SocialBody::default()).then_some(Some(social)),
            rules: (rows != before.filled_rows()).then(|| rules::of_rows(rows).map(Some)).transpose()?,
        })
    }
}

fn given(text: &str) -> Option<String> {
    Some(text.trim().to_owned()).filter(|text| !text.is_empty())
}

/// A URL without the brackets or quotes that mail programs and people put around it.
pub(super) fn unwrapped(text: &str) -> &str {
    const PAIRS: [(char, char); 9] =
        [('<', '>'), ('(', ')'), ('[', ']'), ('"', '"'), ('\'', '\''), ('`', '`'), ('“', '”'), ('„', '“'), ('«', '»')];
    let text = text.trim();
    let inside =
        |(open, close): (char, char)| text.trim_end_matches(['.', ',', ';']).strip_prefix(open)?.strip_suffix(close);
    PAIRS.into_iter().find_map(inside).map_or(text, str::trim)
}

/// The names in a text in which commas separate them.
fn split_names(text: &str) -> Vec<String> {
    text.split(',').filter_map(given).collect()
}

fn number<T: std::str::FromStr>(field: &str, text: Option<String>) -> Result<Option<T>, Problem> {
    text.map(|text| without_separators(&text).parse().map_err(|_| wrong(field, "use a whole number"))).transpose()
}

fn wrong(field: &str, advice: &str) -> Problem {
    Problem::field(ProblemKind::InvalidField, field, advice)
}

fn hash(value: &str) -> String {
    hex::encode(&Sha256::digest(value.trim())[..8])
}
