//! Edits of links. A store applies them inside its transaction, so their limits hold for any number of nodes.

use stint_idgen::Key;

use super::{CreateOutcome, Idempotency, NewLink};
use crate::access::OwnerId;
use crate::links::alias::Alias;
use crate::links::link::disabled::Disabled;
use crate::links::link::{Link, LinkContent, VisitLimit, max_former_codes};
use crate::links::redirect::social::SocialChange;
use crate::links::redirect::{RedirectOptions, RedirectStatus, Rule};
use crate::links::target_url::TargetUrl;
use crate::values::label::{Notes, Tags, Title};
use crate::values::timestamp::UnixMs;

/// What can be done with an existing link.
#[derive(Clone, Debug)]
pub enum Edit {
    /// Changes a live link.
    Change(LinkChange),
    /// Renames a live link or gives it more names, and changes it.
    Name {
        /// One pointer (a row that leads to the link) for each new name. It is created unless the name already leads
        /// there.
        pointers: Vec<NewLink>,
        /// The name that the link shows from now on.
        rename: Option<Rename>,
        /// Additional names for the link.
        others: Vec<Rename>,
        /// What else changes.
        change: LinkChange,
    },
    /// Gives a restored link one of its former names back.
    RestoreName {
        /// The row that reserves the name and leads to the link.
        pointer: Box<NewLink>,
        /// The former name to add. The link's shown name stays the same.
        rename: Rename,
        /// Whether an admin restores the name. For other senders, the lower limit on former names applies.
        by_admin: bool,
    },
    /// Erases the content of a live link, and leaves its tombstone. It also erases a link in the bin, and can make an
    /// earlier deletion final.
    Delete {
        /// Until when the owner can reclaim the link. This is ignored if the link is disabled for legal reasons.
        reclaim_until: Option<UnixMs>,
    },
    /// Leaves a tombstone like `Delete`, but keeps the content in the bin. For a link that is in the bin already, it
    /// can end the owner's right to restore it.
    Bin {
        /// Until when the owner can restore or reclaim the link. Ignored if it is disabled for legal reasons.
        reclaim_until: Option<UnixMs>,
    },
    /// Gives a link in the bin its content back.
    Restore {
        /// Whether an admin restores the link. Other senders can restore only links that they could reclaim.
        by_admin: bool,
    },
    /// Gives a live link another owner.
    HandOver {
        /// The new owner.
        to: OwnerId,
        /// The link keys of the rows that hold the link's additional names. These rows get the new owner too.
        pointers: Vec<Key>,
        /// The names of the old and the new owner, for the history.
        names: [String; 2],
    },
    /// Gives a deleted link new content, if it can still be reclaimed.
    Reclaim {
        content: LinkContent,
        /// Which of the link's names is shown afterwards.
        rename: Rename,
        now: UnixMs,
        /// The request that reclaims the link. The same transaction remembers it, so that no retry reclaims it again.
        idempotency: Option<Idempotency>,
    },
}

/// Why an edit changed nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EditRefusal {
    /// There is no such link, or the edit doesn't apply to it.
    NotApplicable,
    /// The link is in the bin, whose content the edit would erase without being asked to.
    InBin,
    /// The link has another version than the expected ones.
    Stale,
    /// The link got another owner after the rights were checked.
    OtherOwner,
    /// The link would have more than this number of former names.
    TooManyNames(usize),
    /// The row for the new name with this index wasn't created. The outcome says why.
    Pointer(usize, Box<CreateOutcome>),
}

/// Another name for a link.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rename {
    /// The new name.
    pub to: Alias,
    /// The code of the link's key, which is its name while it has no alias.
    pub code: Alias,
}

/// A change of a link. Fields with an outer `None` stay as they are.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LinkChange {
    /// The new target.
    pub url: Option<TargetUrl>,
    /// The new expiry. An inner `None` removes it.
    pub expires_at: Option<Option<UnixMs>>,
    /// Where visitors go after the end. An inner `None` removes it.
    pub expired_url: Option<Option<TargetUrl>>,
    /// The new limit. An inner `None` removes it. If there was a limit before, its count of visits continues.
    pub max_visits: Option<Option<i64>>,
    /// The new title. An inner `None` removes it.
    pub title: Option<Option<Title>>,
    /// The new notes. An inner `None` removes them.
    pub notes: Option<Option<Notes>>,
    /// The new tags, which replace all old ones.
    pub tags: Option<Tags>,
    /// Why to disable the link. An inner `None` enables it.
    pub disabled: Option<Option<Disabled>>,
    /// The new start. An inner `None` removes it.
    pub valid_from: Option<Option<UnixMs>>,
    /// The hash of the new password. An inner `None` removes it.
    pub password_hash: Option<Option<String>>,
    /// Whether to pass on the query.
    pub forward_query: Option<bool>,
    /// Whether to pass on a longer path.
    pub forward_path: Option<bool>,
    /// The new rules, which replace all old ones.
    pub rules: Option<Vec<Rule>>,
    /// An inner `None` returns to the setting `http.redirect_status`.
    pub redirect_status: Option<Option<RedirectStatus>>,
    pub social: SocialChange,
    /// Whether an admin makes the change.
    pub by_admin: bool,
}

impl Edit {
    /// The rows that the edit creates for the link's new names.
    pub fn new_pointers(&self) -> &[NewLink] {
        match self {
            Self::Name { pointers, .. } => pointers,
            Self::RestoreName { pointer, .. } => std::slice::from_ref(pointer),
            Self::Change(_)
            | Self::Delete { .. }
            | Self::Bin { .. }
            | Self::Restore { .. }
            | Self::HandOver { .. }
            | Self::Reclaim { .. } => &[],
        }
    }

    /// The next version of the link. `binned` is its content, if it is in the bin.
    pub(super) fn apply(self, before: &Link, binned: Option<&LinkContent>) -> Result<Link, EditRefusal> {
        use EditRefusal::NotApplicable;
        let mut link = Link { version: before.version + 1, ..before.clone() };
        let limit = max_former_codes(matches!(self, Self::RestoreName { by_admin: true, .. }));
        match self {
            Self::Change(change) => change.apply(link.content.as_mut().ok_or(NotApplicable)?),
            Self::Name { rename, others, change, .. } => {
                change.apply(link.content.as_mut().ok_or(NotApplicable)?);
                if let Some(rename) = rename {
                    rename.apply(&mut link);
                }
                for other in others {
                    other.add_to(&mut link);
                }
            }
            Self::RestoreName { rename, .. } => rename.add_to(&mut link),
            Self::Delete { reclaim_until: None } | Self::Bin { reclaim_until: None }
                if link.naming.reclaim_until.is_some() =>
            {
                link.naming.update(|naming| naming.reclaim_until = None);
            }
            Self::Delete { .. } if binned.is_some() => {}
            Self::Delete { reclaim_until } | Self::Bin { reclaim_until } => {
                let content = link.content.take().ok_or(NotApplicable)?;
                let is_blocked = content.disabled.as_ref().is_some_and(Disabled::is_legal);
                link.naming.update(|naming| {
                    naming.reclaim_until = reclaim_until.filter(|_| !is_blocked);
                    naming.forwarded_paths = content.options.forward_path;
                });
            }
            Self::Restore { by_admin } => {
                let is_allowed = by_admin || link.naming.reclaim_until.is_some();
                link.content = Some(binned.filter(|_| is_allowed).ok_or(NotApplicable)?.clone());
                link.naming.update(|naming| (naming.reclaim_until, naming.forwarded_paths) = (None, false));
            }
            Self::HandOver { to, .. } if link.content.is_some() => link.owner = to,
            Self::HandOver { .. } => return Err(NotApplicable),
            Self::Reclaim { content, rename, now, .. } => {
                link.naming.reclaim_until.filter(|until| now < *until).ok_or(NotApplicable)?;
                link.naming.update(|naming| (naming.reclaim_until, naming.forwarded_paths) = (None, false));
                link.content = Some(content);
                rename.apply(&mut link);
            }
        }
        let is_within_limit = link.naming.former_codes.len() <= limit.max(before.naming.former_codes.len());
        if is_within_limit { Ok(link) } else { Err(EditRefusal::TooManyNames(limit)) }
    }
}

impl Rename {
    /// Whether the link shows the name already, or has it among its former names.
    pub fn is_listed(&self, link: &Link) -> bool {
        *link.alias.as_ref().unwrap_or(&self.code) == self.to || link.naming.former_codes.contains(&self.to)
    }

    /// Adds the name to the link's `former_codes`, unless the link has it already.
    fn add_to(self, link: &mut Link) {
        if !self.is_listed(link) {
            link.naming.update(|naming| naming.former_codes.push(self.to));
        }
    }

    /// Makes the new name the link's shown name, and moves the old name to `former_codes`.
    fn apply(self, link: &mut Link) {
        let former = link.alias.take().unwrap_or_else(|| self.code.clone());
        link.naming.update(|naming| {
            naming.former_codes.push(former);
            naming.former_codes.retain(|name| *name != self.to);
        });
        link.alias = (self.to != self.code).then_some(self.to);
    }
}

impl LinkChange {
    /// Whether the change disables a link for legal reasons, or enables it again. Only an admin can do that.
    pub fn needs_admin(&self, content: &LinkContent) -> bool {
        self.disabled.as_ref().is_some_and(|new| new.iter().chain(&content.disabled).any(Disabled::is_legal))
    }

    /// Applies the change to a link's content. Without `by_admin`, a legal block stays in place, because an admin may
    /// have disabled the link after the change was checked.
    pub fn apply(self, content: &mut LinkContent) {
        let may_enable = self.by_admin || !self.needs_admin(content);
        let LinkContent { url, expires_at, limit, title, notes, tags, disabled, options } = content;
        set(disabled, self.disabled.filter(|_| may_enable));
        set(url, self.url);
        set(expires_at, self.expires_at);
        let visits = limit.map_or(0, |limit| limit.visits);
        set(limit, self.max_visits.map(|limit| limit.map(|max| VisitLimit { max, visits })));
        set(title, self.title);
        set(notes, self.notes);
        set(tags, self.tags);
        options.update(|options| {
            let RedirectOptions {
                valid_from,
                password_hash,
                forward_query,
                forward_path,
                rules,
                redirect_status,
                social,
                expired_url,
            } = options;
            set(valid_from, self.valid_from);
            set(password_hash, self.password_hash);
            set(forward_query, self.forward_query);
            set(forward_path, self.forward_path);
            set(rules, self.rules);
            set(expired_url, self.expired_url);
            set(redirect_status, self.redirect_status);
            *social = self.social.applied_to(std::mem::take(social));
        });
    }

    /// The API names of the fields that this change sets.
    pub fn fields(&self) -> impl Iterator<Item = &'static str> {
        let Self {
            url,
            expires_at,
            max_visits,
            title,
            notes,
            tags,
            disabled,
            valid_from,
            password_hash,
            forward_query,
            forward_path,
            rules,
            redirect_status,
            social,
            expired_url,
            by_admin: _,
        } = self;
        let fields = [
            ("password", password_hash.is_some()),
            ("url", url.is_some()),
            ("expires_at", expires_at.is_some()),
            ("expired_url", expired_url.is_some()),
            ("max_visits", max_visits.is_some()),
            ("title", title.is_some()),
            ("notes", notes.is_some()),
            ("tags", tags.is_some()),
            ("disabled", disabled.is_some()),
            ("valid_from", valid_from.is_some()),
            ("forward_query", forward_query.is_some()),
            ("forward_path", forward_path.is_some()),
            ("rules", rules.is_some()),
            ("redirect_status", redirect_status.is_some()),
            ("social", *social != SocialChange::default()),
        ];
        fields.into_iter().filter_map(|(name, is_set)| is_set.then_some(name))
    }
}

fn set<T>(field: &mut T, new: Option<T>) {
    if let Some(new) = new {
        *field = new;
    }
}
