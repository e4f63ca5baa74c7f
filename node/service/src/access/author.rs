//! Who may create links, and what else that sender may do with them.

use stint_model::access::identity::Identity;
use stint_model::access::permit::{Denied, Permit, WriteLinks};
use stint_model::access::{OwnerId, Scope};

/// A sender that may create links.
#[derive(Clone, Copy, Debug)]
pub struct Author {
    pub(crate) owner: OwnerId,
    pub(crate) is_admin: bool,
    pub(crate) may_read: bool,
    pub(crate) may_write: bool,
}

impl Author {
    /// A visitor without an API key.
    pub const ANONYMOUS: Self = Self { owner: OwnerId::ANONYMOUS, is_admin: false, may_read: false, may_write: false };

    /// A sender that may write links.
    pub fn writing(by: &Permit<WriteLinks>) -> Self {
        Self::of(by)
    }

    /// A sender that may at least shorten URLs.
    pub fn shortening(sender: &Identity) -> Result<Self, Denied> {
        let may = [Scope::LinksWrite, Scope::LinksShorten].into_iter().any(|scope| sender.caller.scopes.allow(scope));
        may.then(|| Self::of(sender)).ok_or(Denied::Scope(Scope::LinksShorten))
    }

    fn of(Identity { caller, .. }: &Identity) -> Self {
        let may_read = caller.scopes.allow(Scope::LinksRead) && caller.may_touch(caller.owner);
        let may_write = caller.scopes.allow(Scope::LinksWrite) && caller.may_touch(caller.owner);
        Self { owner: caller.owner, is_admin: caller.scopes.allow(Scope::Admin), may_read, may_write }
    }

    /// The owner of the new links.
    pub const fn owner(self) -> OwnerId {
        self.owner
    }

    /// Whether the author has the scope `admin`.
    pub const fn is_admin(self) -> bool {
        self.is_admin
    }

    /// Whether the author may set a link's creation time, clicks and former names. This takes the same right as
    /// renaming.
    pub const fn may_restore(self) -> bool {
        self.may_write
    }
}
