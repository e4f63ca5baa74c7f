//! Proof that the sender of a request has a right.
//!
//! A use case names the right that it needs in the type of a parameter. The only way to get such a value is the check
//! in [`Permit::new`], so no route or page can forget it, or check for another right.

use std::marker::PhantomData;
use std::ops::Deref;
use std::sync::Arc;

use super::identity::Identity;
use super::{OwnerId, Scope};

/// A sender that has the right `R`.
#[derive(Debug)]
pub struct Permit<R>(Arc<Identity>, PhantomData<fn() -> R>);

/// Something that a sender may be allowed to do.
pub trait Right {
    /// The scope that an API key needs for this right.
    const SCOPE: Scope;

    /// Whether the sender has the right.
    fn is_held_by(sender: &Identity) -> bool {
        sender.caller.scopes.allow(Self::SCOPE)
    }
}

/// The right to see links and their statistics.
#[derive(Debug)]
pub enum ReadLinks {}

/// The right to change and delete links.
#[derive(Debug)]
pub enum WriteLinks {}

/// The right to get IDs from the namespaces that the API key allows.
#[derive(Debug)]
pub enum UseIds {}

/// The right to manage the people and API keys of the sender's team.
#[derive(Debug)]
pub enum ManageTeam {}

/// The right to do everything.
#[derive(Debug)]
pub enum Administer {}

/// Selects links by their owner.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Whose {
    /// The sender's links.
    Own,
    /// The sender's links, and links that were made without signing in.
    OwnAndAnonymous,
    /// The links of this owner.
    Owner(OwnerId),
    /// The links of all owners.
    All,
}

/// Why a sender may not do something.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Denied {
    /// The sender's API key lacks this scope.
    #[error("the API key lacks the scope `{}`", .0.as_str())]
    Scope(Scope),
    /// The sender is a person whose role is too low.
    #[error("your role in this team doesn't allow this; an admin can change it")]
    Role,
    /// The sender selected links by owner, but isn't an operator.
    #[error("`owner` needs an API key with the scope `admin`")]
    OtherOwners,
    /// The sender's key belongs to the owner `anonymous`, which all visitors share.
    #[error("the links of the owner `anonymous` belong to visitors; only an API key with the scope `admin` sees them")]
    Anonymous,
    /// The request has an API key's token (its restricted stand-in for URLs) instead of the key itself.
    #[error("a token can only create and read links; send the API key itself")]
    Token,
}

impl Right for ReadLinks {
    const SCOPE: Scope = Scope::LinksRead;
}

impl Right for WriteLinks {
    const SCOPE: Scope = Scope::LinksWrite;
}

impl Right for UseIds {
    const SCOPE: Scope = Scope::Ids;
}

impl Right for ManageTeam {
    const SCOPE: Scope = Scope::Admin;

    fn is_held_by(sender: &Identity) -> bool {
        sender.manages_team && sender.caller.owner != OwnerId::ANONYMOUS
    }
}

impl Right for Administer {
    const SCOPE: Scope = Scope::Admin;
}

impl<R: Right> Permit<R> {
    /// Checks that the sender has the right.
    ///
    /// # Errors
    /// [`Denied::Scope`], or [`Denied::Role`] for a person.
    pub fn new(sender: Arc<Identity>) -> Result<Self, Denied> {
        if R::is_held_by(&sender) {
            return Ok(Self(sender, PhantomData));
        }
        Err(if sender.person.is_some() { Denied::Role } else { Denied::Scope(R::SCOPE) })
    }
}

impl Permit<Administer> {
    /// Operators can read all links.
    pub fn reading(&self) -> Permit<ReadLinks> {
        Permit(Arc::clone(&self.0), PhantomData)
    }
}

impl Permit<ReadLinks> {
    /// The owner of these links, if the sender may see them. `None` stands for all owners.
    pub fn owner_of(&self, whose: Whose) -> Result<Option<OwnerId>, Denied> {
        match whose {
            Whose::Own if self.caller.may_touch(self.caller.owner) => Ok(Some(self.caller.owner)),
            Whose::Own => Err(Denied::Anonymous),
            _ if !self.caller.scopes.allow(Scope::Admin) => Err(Denied::OtherOwners),
            Whose::OwnAndAnonymous => Ok(Some(self.caller.owner)),
            Whose::Owner(owner) => Ok(Some(owner)),
            Whose::All => Ok(None),
        }
    }

    /// Like [`Self::owner_of`], but adds the anonymous owner for [`Whose::OwnAndAnonymous`].
    pub fn owners_of(&self, whose: Whose) -> Result<Vec<Option<OwnerId>>, Denied> {
        let mut owners = vec![self.owner_of(whose)?];
        owners.extend((whose == Whose::OwnAndAnonymous).then_some(Some(OwnerId::ANONYMOUS)));
        owners.dedup();
        Ok(owners)
    }
}

impl<R> Permit<R> {
    /// The sender, for use after the permit is gone.
    pub fn shared(&self) -> Arc<Identity> {
        Arc::clone(&self.0)
    }
}

impl<R> Deref for Permit<R> {
    type Target = Identity;

    fn deref(&self) -> &Identity {
        &self.0
    }
}
