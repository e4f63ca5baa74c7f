//! The fields that a row of a bulk request may change, and the change that follows from them.

use stint_model::domain::link::LinkContent;
use stint_model::domain::social::SocialChange;
use stint_model::domain::spreadsheet::safe_url;
use stint_model::domain::target_url::TargetUrl;
use stint_model::ports::link_store::LinkChange;

/// A bit set of [`FieldSet::NAMES`]. It is small, because a bulk request keeps a set for each row.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FieldSet(u32);

impl FieldSet {
    pub const NAMES: [&str; 18] = [
        "url",
        "title",
        "notes",
        "tags",
        "valid_from",
        "expires_at",
        "max_visits",
        "password",
        "disabled",
        "forward_query",
        "forward_path",
        "rules",
        "other_names",
        "redirect_status",
        "social",
        "social.title",
        "social.description",
        "social.image",
    ];

    pub fn names(self) -> impl Iterator<Item = &'static str> {
        Self::NAMES.into_iter().enumerate().filter(move |(at, _)| self.0 >> at & 1 == 1).map(|(_, name)| name)
    }

    /// A set with `social` also has `social.title`.
    pub fn has(self, name: &str) -> bool {
        self.names().any(|own| own == name || name.split_once('.').is_some_and(|(parent, _)| own == parent))
    }

    pub(super) fn without(self, name: &str) -> Self {
        Self::NAMES.into_iter().filter(|own| self.has(own) && *own != name && *own != "social").collect()
    }

    /// The new value of a field, if the field is in this set and the value differs.
    fn pick<T: PartialEq + Clone>(self, name: &str, old: &T, new: &T) -> Option<T> {
        (self.has(name) && old != new).then(|| new.clone())
    }

    pub(super) fn difference(self, old: &LinkContent, new: &LinkContent) -> LinkChange {
        let (old_options, new_options) = (&old.options, &new.options);
        let [old_limit, new_limit] = [old, new].map(|content| content.limit.map(|limit| limit.max));
        LinkChange {
            url: self.pick("url", &old.url, &new.url).filter(|url| !is_escaped_copy(url, &old.url)),
            title: self.pick("title", &old.title, &new.title),
            notes: self.pick("notes", &old.notes, &new.notes),
            tags: self.pick("tags", &old.tags, &new.tags),
            valid_from: self.pick("valid_from", &old_options.valid_from, &new_options.valid_from),
            expires_at: self.pick("expires_at", &old.expires_at, &new.expires_at),
            max_visits: self.pick("max_visits", &old_limit, &new_limit),
            password_hash: self
                .pick("password", &old_options.password_hash, &new_options.password_hash)
                .filter(Option::is_some),
            disabled: self.pick("disabled", &old.disabled, &new.disabled).filter(|_| old.disabled.is_none()),
            forward_query: self.pick("forward_query", &old_options.forward_query, &new_options.forward_query),
            forward_path: self.pick("forward_path", &old_options.forward_path, &new_options.forward_path),
            rules: self.pick("rules", &old_options.rules, &new_options.rules),
            redirect_status: self.pick("redirect_status", &old_options.redirect_status, &new_options.redirect_status),
            social: SocialChange {
                title: self.pick("social.title", &old_options.social.title, &new_options.social.title),
                description: self.pick(
                    "social.description",
                    &old_options.social.description,
                    &new_options.social.description,
                ),
                image: self.pick("social.image", &old_options.social.image, &new_options.social.image).filter(
                    |image| {
                        !image
                            .as_ref()
                            .zip(old_options.social.image.as_ref())
                            .is_some_and(|(new, old)| is_escaped_copy(new.url(), old.url()))
                    },
                ),
            },
            by_admin: false,
        }
    }
}

/// "Save as CSV" writes `;=` as `%3B=`, so that no spreadsheet sees a formula. Importing that isn't an edit.
fn is_escaped_copy(new: &TargetUrl, old: &TargetUrl) -> bool {
    safe_url(old.as_str()) == new.as_str()
}

/// Unknown names are left out.
impl<'a> FromIterator<&'a str> for FieldSet {
    fn from_iter<I: IntoIterator<Item = &'a str>>(names: I) -> Self {
        let places = names.into_iter().filter_map(|name| Self::NAMES.iter().position(|known| *known == name));
        Self(places.fold(0, |bits, at| bits | 1 << at))
    }
}
