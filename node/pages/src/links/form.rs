//! The form that makes a link, and changes it later. It remembers what it showed, so that a save never undoes what
//! somebody else has saved. `link_form.html` draws it, except for the target and the buttons.

mod audience;
mod editor;
mod groups;
mod merge;
mod rules;
mod schedule;
#[cfg(test)]
mod tests;
mod times;

use serde::Deserialize;
use stint_api::format::without_separators;
use stint_api::http::error::{Problem, ProblemKind};
use stint_api::http::links::wire::links::{CreateLinkRequest, SocialBody, UpdateLinkRequest};
use stint_api::http::site::zone::Zone;
use stint_model::links::campaign::{self, with_campaign};
use stint_model::links::link::{Link, LinkContent};
use stint_model::links::redirect::RedirectOptions;
use stint_model::links::target_url::TargetUrl;
use stint_model::values::label::Notes;
use stint_model::values::timestamp::UnixMs;

pub(super) use self::editor::Editor;
use self::rules::Row;
pub(super) use self::schedule::notes_on_rows;
pub(super) use self::times::Moment;
use super::parts::tags::split_tags;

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
    pub(super) notes: String,
    pub(super) tags: String,
    pub(super) utm_campaign: String,
    pub(super) utm_source: String,
    pub(super) utm_medium: String,
    pub(super) utm_term: String,
    pub(super) utm_content: String,
    /// The time zone of the form's dates and times.
    pub(super) zone: String,
    /// The zone in which the page has shown the stored times. Without scripts, that stays when `zone` is changed.
    pub(super) shown_zone: String,
    pub(super) valid_from: String,
    pub(super) valid_time: String,
    /// The stored time behind `valid_from` and `valid_time`, in RFC 3339.
    pub(super) valid_exact: String,
    pub(super) expires_at: String,
    pub(super) expires_time: String,
    /// The stored time behind `expires_at` and `expires_time`, in RFC 3339.
    pub(super) expires_exact: String,
    /// "Afterwards, send visitors to".
    pub(super) expired_url: String,
    pub(super) max_visits: String,
    pub(super) password: String,
    /// Not empty if a password was entered before the form was shown again. No page shows a password.
    pub(super) password_again: String,
    pub(super) remove_password: String,
    pub(super) forward_query: String,
    pub(super) forward_path: String,
    /// Empty for the site's default.
    pub(super) redirect_status: String,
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
    /// The same as people see and edit them: a day in `zone`, and a time without seconds.
    pub(super) rule_local_from: Vec<String>,
    pub(super) rule_from_time: Vec<String>,
    pub(super) rule_local_until: Vec<String>,
    pub(super) rule_until_time: Vec<String>,
    /// Not empty if the other targets are saved as typed, without adding the link's UTM parameters.
    pub(super) rules_as_typed: String,
    /// Not empty if the form was submitted only to show more fields, and the link must not be saved.
    pub(super) more: String,
    /// The version of the link that the form showed.
    pub(super) version: Option<i64>,
    /// A hash of each field's initial value, to detect edits. The values themselves would double the form's size.
    pub(super) shown: String,
    /// The initial value of `tags`, to tell which tags the user has added and removed.
    pub(super) shown_tags: String,
    /// For a duplicate: the target of the original, to tell copied UTM fields from edited ones.
    pub(super) original_url: String,
}

impl LinkForm {
    /// The form with the current values of a link that has this name.
    pub(super) fn of(alias: String, link: &Link, zone: &Zone) -> Self {
        let content = link.content_or_blank();
        let LinkContent { url, expires_at, limit, title, notes, tags, disabled: _, options } = content;
        let RedirectOptions {
            valid_from,
            password_hash: _,
            forward_query,
            forward_path,
            rules,
            expired_url,
            redirect_status,
            social,
        } = &**options;
        let [social_title, social_description, social_image] =
            social.texts().map(|text| text.unwrap_or_default().to_owned());
        let tick = |is_set: bool| if is_set { TICKED.to_owned() } else { String::new() };
        let target = url.as_str();
        let (url, [utm_campaign, utm_source, utm_medium, utm_term, utm_content]) = campaign::split(target);
        let valid_exact = valid_from.map_or_default(|exact| exact.to_string());
        let (valid_from, valid_time) = Moment::Start.fields(*valid_from, zone);
        let (expires_day, expires_time) = Moment::End.fields(*expires_at, zone);
        let mut form = Self {
            url,
            alias,
            title: title.as_ref().map_or_default(ToString::to_string),
            notes: notes.as_ref().map_or_default(ToString::to_string),
            tags: tags.iter().collect::<Vec<_>>().join(", "),
            utm_campaign,
            utm_source,
            utm_medium,
            utm_term,
            utm_content,
            zone: zone.name().to_owned(),
            valid_from,
            valid_time,
            valid_exact,
            expires_at: expires_day,
            expires_time,
            expires_exact: expires_at.map_or_default(|exact| exact.to_string()),
            expired_url: expired_url.as_ref().map_or_default(ToString::to_string),
            max_visits: limit.map_or_default(|limit| limit.max.to_string()),
            forward_query: tick(*forward_query),
            forward_path: tick(*forward_path),
            redirect_status: redirect_status.map_or_default(|status| status.get().to_string()),
            social_title,
            social_description,
            social_image,
            version: Some(link.version),
            ..Self::default()
        };
        form.set_rows(rules.iter().map(Row::of).collect());
        // Saving normally copies the link's UTM parameters to its other targets. Turn that off if it would change one
        // that the user hasn't edited.
        form.rules_as_typed =
            tick(form.other_targets(target, target) != (form.filled_rows(), form.expired_url.clone()));
        form.remember_values();
        form
    }

    /// The form for a new link that is like this one, except for its names.
    pub(super) fn duplicate(link: &Link, domain: String, zone: &Zone) -> Self {
        let original_url = link.content_or_blank().url.as_str().to_owned();
        let mut form = Self { domain, original_url, ..Self::of(String::new(), link, zone) };
        // Remove the original's UTM parameters from the other targets, so that they get the duplicate's.
        let (rows, expired_url) = form.other_targets(&form.original_url, &form.url);
        form.set_rows(rows);
        Self { expired_url, ..form }
    }

    /// The time in "Works from".
    fn start(&self, zone: &Zone) -> Result<Option<UnixMs>, Problem> {
        Moment::Start.read(&self.valid_from, &self.valid_time, self.valid_exact.parse().ok(), zone)
    }

    /// The time in "Works until".
    fn end(&self, zone: &Zone) -> Result<Option<UnixMs>, Problem> {
        Moment::End.read(&self.expires_at, &self.expires_time, self.expires_exact.parse().ok(), zone)
    }

    /// The address in "Afterwards, send visitors to".
    pub(super) fn address(&self) -> &str {
        unwrapped(&self.expired_url)
    }

    /// The rows and the address for afterwards, when the link's target changes from `old` to `new`. They get the UTM
    /// parameters of `new`, unless `rules_as_typed` is set.
    fn other_targets(&self, old: &str, new: &str) -> (Vec<Row>, String) {
        let follow =
            |url: &str| if self.rules_as_typed.is_empty() { with_campaign(url, old, new) } else { url.to_owned() };
        let rows = self.filled_rows().into_iter().map(|row| Row { url: follow(&row.url), ..row });
        (rows.collect(), follow(self.address()))
    }

    pub(super) fn has_status(&self, status: &str) -> bool {
        self.chosen_status() == status
    }

    fn chosen_status(&self) -> &str {
        &self.redirect_status
    }

    /// The entered notes, with line breaks normalized as in a stored link.
    pub(super) fn typed_notes(&self) -> String {
        Notes::unify_line_breaks(self.notes.trim())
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
        let schedule = self.change_of_schedule(before, content, &target, zone)?;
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
            expired_url: schedule.expired_url,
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

    /// An update with the start, the end and the other targets, as far as they differ from the link's `content`.
    fn change_of_schedule(
        &self,
        before: &Self,
        content: &LinkContent,
        target: &str,
        zone: &Zone,
    ) -> Result<UpdateLinkRequest, Problem> {
        let old_start = content.options.valid_from;
        let (start, end) = (self.start(zone)?, self.end(zone)?);
        let (rows, address) = if !self.rules_as_typed.is_empty() && before.rules_as_typed.is_empty() {
            // The user has just ticked the box, and the form shows the other targets with the link's campaign.
            Self { rules_as_typed: String::new(), ..self.clone() }.other_targets(content.url.as_str(), "")
        } else {
            self.other_targets(content.url.as_str(), target)
        };

        // Only new times are checked, so that a link with odd times from the API can still get another title.
        if (start.is_some() && start != old_start) || (end.is_some() && end != content.expires_at) {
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
        if end != content.expires_at {
            change.expires_at = Some(end.map(|end| end.to_string()));
        }
        if address != content.options.expired_url.as_ref().map_or("", TargetUrl::as_str) {
            change.expired_url = Some(given(&address));
        }
        if !content.options.rules.iter().map(Row::of).eq(rows.iter().cloned()) {
            change.rules = Some(Some(rules::of_rows(rows)?));
        }
        Ok(change)
    }
}

/// The end of a link for a day and a time as they were typed. `None` if both are empty.
pub(super) fn read_end(day: &str, time: &str, zone: &Zone) -> Result<Option<UnixMs>, Problem> {
    Moment::End.read(day, time, None, zone)
}

fn given(text: &str) -> Option<String> {
    Some(text.trim().to_owned()).filter(|text| !text.is_empty())
}

/// A URL without the brackets or quotes that mail programs and people put around it.
pub(super) fn unwrapped(text: &str) -> &str {
    const PAIRS: [(char, char); 9] =
        [('<', '>'), ('(', ')'), ('[', ']'), ('"', '"'), ('\'', '\''), ('`', '`'), ('“', '”'), ('„', '“'), ('«', '»')];
    let text = text.trim();
    let inside = |(open, close): (char, char)| text.trim_end_matches(['.', ',', ';']).strip_circumfix(open, close);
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
