//! The form that makes a link, and changes it later. It remembers what it showed, so that a save never undoes what
//! somebody else has saved. `link_form.html` draws it, except for the target and the buttons.

mod audience;
mod campaign;
mod editor;
mod ending;
mod groups;
mod merge;
mod rules;
mod schedule;
#[cfg(test)]
mod tests;
mod times;

use serde::Deserialize;
use stint_api::http::error::{Problem, ProblemKind};
use stint_api::http::html::format::without_separators;
use stint_api::http::html::zone::Zone;
use stint_api::http::wire::links::{CreateLinkRequest, SocialBody, UpdateLinkRequest};
use stint_model::domain::label::Notes;
use stint_model::domain::link::{Link, LinkContent};
use stint_model::domain::redirect::RedirectOptions;
use stint_model::domain::timestamp::UnixMs;

pub(super) use self::editor::Editor;
use self::ending::{Ending, Stored};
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
    /// The stored time behind `expires_at` and `expires_time`, in RFC 3339.
    pub(super) expires_exact: String,
    /// Where visitors go after that time: one value, which can be empty. No value means a form of an earlier release.
    pub(super) afterwards: Vec<String>,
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
        let content = link.content_or_blank();
        let LinkContent { url, expires_at: _, limit, title, notes, tags, disabled: _, options } = content;
        let RedirectOptions {
            valid_from,
            password_hash: _,
            forward_query,
            forward_path,
            rules: _,
            redirect_status,
            social,
        } = &**options;
        let [social_title, social_description, social_image] =
            social.texts().map(|text| text.unwrap_or_default().to_owned());
        let tick = |is_set: bool| if is_set { TICKED.to_owned() } else { String::new() };
        let target = url.as_str();
        let (url, [utm_campaign, utm_source, utm_medium, utm_term, utm_content]) = campaign::split(target);
        let (valid_from, valid_time) = Moment::Start.fields(*valid_from, zone);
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
        let stored = Stored::of(content);
        // Saving normally copies the link's UTM parameters to the targets of its redirect rules. Turn that off if it
        // would change a rule that the user hasn't edited.
        form.rules_as_typed = tick(form.with_campaign(stored.clone(), target, target) != stored);
        form.show(stored, zone);
        form.remember_values();
        form
    }

    /// The same, as the release of the submitted form would show it. Earlier releases have a row for every rule.
    pub(super) fn counterpart(&self, alias: String, link: &Link, zone: &Zone) -> Self {
        let mut form = Self::of(alias, link, zone);
        if self.afterwards.is_empty() {
            let Stored { expires_at, rules } = Stored::of(link.content_or_blank());
            form.set_ending(Ending::new(expires_at, String::new(), zone));
            form.set_rows(rules);
            form.remember_values();
        }
        form
    }

    /// The form for a new link that is like this one, except for its names.
    pub(super) fn duplicate(link: &Link, domain: String, zone: &Zone) -> Self {
        let content = link.content_or_blank();
        let original_url = content.url.as_str().to_owned();
        let mut form = Self { domain, original_url, ..Self::of(String::new(), link, zone) };
        // Remove the original's UTM parameters from the redirect rules' targets, so that they get the duplicate's.
        form.show(form.with_campaign(Stored::of(content), &form.original_url, &form.url), zone);
        form
    }

    fn show(&mut self, stored: Stored, zone: &Zone) {
        let (ending, rows) = ending::split(stored, zone);
        self.set_ending(ending);
        self.set_rows(rows);
    }

    fn ending(&self) -> Ending {
        Ending {
            day: self.expires_at.clone(),
            time: self.expires_time.clone(),
            exact: self.expires_exact.parse().ok(),
            address: self.address().to_owned(),
        }
    }

    fn set_ending(&mut self, Ending { day, time, exact, address }: Ending) {
        self.expires_at = day;
        self.expires_time = time;
        self.expires_exact = exact.map_or_else(String::new, |exact| exact.to_string());
        self.afterwards = vec![address];
    }

    /// The address in "Afterwards, send visitors to".
    pub(super) fn address(&self) -> &str {
        self.afterwards.first().map_or("", |address| unwrapped(address))
    }

    /// Whether saving this form has made its first row the end of the `saved` link, which the form shows in other fields.
    pub(super) fn has_made_row_the_end(&self, saved: &Link) -> bool {
        !self.afterwards.is_empty() && self.address().is_empty() && has_address(saved)
    }

    /// Updates the rules' targets when the link's target changes from `old` to `new`. They get the UTM parameters of
    /// `new`, unless `rules_as_typed` is set.
    fn with_campaign(&self, mut stored: Stored, old: &str, new: &str) -> Stored {
        if self.rules_as_typed.is_empty() {
            let (_, old) = campaign::split(old);
            let (_, new) = campaign::split(new);
            for rule in &mut stored.rules {
                rule.url = campaign::follow(&rule.url, &old, &new);
            }
        }
        stored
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
        let change = self.change_with_target(target, &Self::default(), LinkContent::blank(), zone)?;
        let mut request = CreateLinkRequest::from_change(change);
        request.domain = given(&self.domain);
        if given(&self.alias).is_none() {
            request.alias_length = number("alias_length", given(&self.alias_length))?;
        }
        Ok(request)
    }

    /// An update with only what differs from the link's `content`, for which `before` is the unedited form. Sending
    /// everything could reorder the target's parameters, or fail because the expiry has passed.
    pub(super) fn change(
        &self,
        before: &Self,
        content: &LinkContent,
        zone: &Zone,
    ) -> Result<UpdateLinkRequest, Problem> {
        let target = campaign::target(unwrapped(&self.url), self.campaign(), &before.url, before.campaign());
        self.change_with_target(target, before, content, zone)
    }

    fn change_with_target(
        &self,
        target: String,
        before: &Self,
        content: &LinkContent,
        zone: &Zone,
    ) -> Result<UpdateLinkRequest, Problem> {
        self.check_rows(before)?;
        let schedule = self.change_of_schedule(content, &target, zone)?;
        self.check_times_of_rows(before, zone)?;
        if !self.password_again.is_empty() && given(&self.password).is_none() {
            return Err(wrong("password", "enter the password again"));
        }
        let changed = |now: &str, before: &str| (now.trim() != before.trim()).then(|| given(now));
        let toggled = |now: &str, before: &str| (now.is_empty() != before.is_empty()).then_some(Some(!now.is_empty()));
        let social = SocialBody {
            title: changed(&self.social_title, &before.social_title),
            description: changed(&self.social_description, &before.social_description),
            image: changed(&self.social_image, &before.social_image),
        };
        let has_other_target = self.url.trim() != before.url || self.campaign() != before.campaign();
        Ok(UpdateLinkRequest {
            url: has_other_target.then_some(Some(target)),
            title: changed(&self.title, &before.title),
            notes: changed(&self.typed_notes(), &before.typed_notes()),
            tags: changed(&self.tags, &before.tags).map(|_| Some(split_tags(&self.tags))),
            valid_from: schedule.valid_from,
            expires_at: schedule.expires_at,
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
            rules: schedule.rules,
        })
    }

    /// An update with the start, the expiry and the rules, as far as they differ from the link's `content`.
    fn change_of_schedule(
        &self,
        content: &LinkContent,
        target: &str,
        zone: &Zone,
    ) -> Result<UpdateLinkRequest, Problem> {
        let old = Stored::of(content);
        let old_start = content.options.valid_from;
        let ending = self.ending();
        let start = Moment::Start.read(&self.valid_from, &self.valid_time, old_start, zone)?;
        let end = ending.moment(zone)?;
        let new = self.with_campaign(ending::join(&ending, self.filled_rows(), zone)?, content.url.as_str(), target);

        // Only new times are checked, so that a link with odd times from the API can still get another title.
        if (start.is_some() && start != old_start) || (end.is_some() && end != old.end()) {
            if zone.unless(&self.zone).is_err() {
                return Err(wrong("zone", "your time zone is unknown here; choose one from this list"));
            }
            if start.zip(end).is_some_and(|(start, end)| end <= start) {
                return Err(wrong("expires_at", "choose an end after “Works from”"));
            }
        }
        let mut change = UpdateLinkRequest::default();
        if start != old_start {
            change.valid_from = Some(start.map(|start| start.to_string()));
        }
        if new.expires_at != old.expires_at {
            change.expires_at = Some(new.expires_at.map(|expiry| expiry.to_string()));
        }
        if new.rules != old.rules {
            change.rules = Some(Some(rules::of_rows(new.rules)?));
        }
        Ok(change)
    }
}

/// Whether the form shows the link's first rule as "Works until" and the address for afterwards.
pub(super) fn has_address(link: &Link) -> bool {
    Stored::of(link.content_or_blank()).has_address()
}

/// "Works until" in words, for an address for afterwards that applies from `start` on.
pub(super) fn end_in_words(start: UnixMs, zone: &Zone) -> String {
    let (day, time) = Moment::Afterwards.fields(Some(start), zone);
    times::in_words(&day, &time)
}

/// The number of the row that shows the link's rule at `index`. `None` if that rule is the address for afterwards.
pub(super) fn row_of_rule(link: &Link, index: usize) -> Option<usize> {
    match (has_address(link), index) {
        (true, 0) => None,
        (true, _) => Some(index),
        (false, _) => Some(index + 1),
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
