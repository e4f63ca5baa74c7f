//! The fields that a row of a bulk request may change, and the change that follows from them.

use stint_model::links::link::LinkContent;
use stint_model::links::link::field::LinkField;
use stint_model::links::ports::link_store::LinkChange;
use stint_model::links::redirect::social::SocialChange;
use stint_model::links::tables::spreadsheet::safe_url;
use stint_model::links::target_url::TargetUrl;

/// A bit set of [`LinkField`]s. It is small, because a bulk request keeps a set for each row.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FieldSet(u32);

impl FieldSet {
    pub fn names(self) -> impl Iterator<Item = &'static str> {
        LinkField::all().filter(move |field| self.lists(*field)).map(LinkField::name)
    }

    const fn lists(self, field: LinkField) -> bool {
        self.0 >> field as u32 & 1 == 1
    }

    /// A set with `social` also has `social.title`.
    pub fn has(self, field: LinkField) -> bool {
        self.lists(field) || field.parent().is_some_and(|parent| self.lists(parent))
    }

    pub(super) fn without(self, name: &str) -> Self {
        self.filter(|own| own.name() != name)
    }

    /// The fields that `keep` accepts, with `social` split into its parts.
    pub(super) fn filter(self, keep: impl Fn(LinkField) -> bool) -> Self {
        LinkField::all().filter(|own| self.has(*own) && *own != LinkField::Social && keep(*own)).collect()
    }

    /// The new value of a field, if the field is in this set and the value differs.
    fn pick<T: PartialEq + Clone>(self, field: LinkField, old: &T, new: &T) -> Option<T> {
        (self.has(field) && old != new).then(|| new.clone())
    }

    pub(super) fn difference(self, old: &LinkContent, new: &LinkContent) -> LinkChange {
        let (old_options, new_options) = (&old.options, &new.options);
        let [old_limit, new_limit] = [old, new].map(|content| content.limit.map(|limit| limit.max));
        LinkChange {
            url: self.pick(LinkField::Url, &old.url, &new.url).filter(|url| !is_escaped_copy(url, &old.url)),
            title: self.pick(LinkField::Title, &old.title, &new.title),
            notes: self.pick(LinkField::Notes, &old.notes, &new.notes),
            tags: self.pick(LinkField::Tags, &old.tags, &new.tags),
            valid_from: self.pick(LinkField::ValidFrom, &old_options.valid_from, &new_options.valid_from),
            expires_at: self.pick(LinkField::ExpiresAt, &old.expires_at, &new.expires_at),
            expired_url: self.pick(LinkField::ExpiredUrl, &old_options.expired_url, &new_options.expired_url).filter(
                |url| {
                    !url.as_ref()
                        .zip(old_options.expired_url.as_ref())
                        .is_some_and(|(new, old)| is_escaped_copy(new, old))
                },
            ),
            max_visits: self.pick(LinkField::MaxVisits, &old_limit, &new_limit),
            password_hash: self
                .pick(LinkField::Password, &old_options.password_hash, &new_options.password_hash)
                .filter(Option::is_some),
            disabled: self.pick(LinkField::Disabled, &old.disabled, &new.disabled).filter(|_| old.disabled.is_none()),
            forward_query: self.pick(LinkField::ForwardQuery, &old_options.forward_query, &new_options.forward_query),
            forward_path: self.pick(LinkField::ForwardPath, &old_options.forward_path, &new_options.forward_path),
            rules: self.pick(LinkField::Rules, &old_options.rules, &new_options.rules),
            redirect_status: self.pick(
                LinkField::RedirectStatus,
                &old_options.redirect_status,
                &new_options.redirect_status,
            ),
            social: SocialChange {
                title: self.pick(LinkField::SocialTitle, &old_options.social.title, &new_options.social.title),
                description: self.pick(
                    LinkField::SocialDescription,
                    &old_options.social.description,
                    &new_options.social.description,
                ),
                image: self.pick(LinkField::SocialImage, &old_options.social.image, &new_options.social.image).filter(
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

impl FromIterator<LinkField> for FieldSet {
    fn from_iter<I: IntoIterator<Item = LinkField>>(fields: I) -> Self {
        Self(fields.into_iter().fold(0, |bits, field| bits | 1 << field as u32))
    }
}
