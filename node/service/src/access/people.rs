//! People and their teams: signing in, invitations, roles and removal.
//!
//! **Invariant: nobody gains a right through another person.** A team admin changes only their own team, and never an
//! operator. An invitation resets a person's password only if the inviter already has all of that person's rights.

pub mod invitations;
pub mod members;
mod preferences;
mod sign_in;
mod single_sign_on;
pub mod teams;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use stint_model::access::identity::{Credential, Identity};
use stint_model::access::person::{InvalidAddress, PersonId, Rank, Role, Stamp};
use stint_model::access::ports::people_store::PeopleStore;
use stint_model::ports::entropy::{Entropy, random_128};
use stint_model::ports::retention_clock::RetentionClock;
use stint_model::ports::store_error::StoreError;
use stint_model::values::label::Title;
use stint_model::values::timestamp::UnixMs;
use stint_tasks::shares::{Busy, Shares, Sizes};
use tokio::sync::Semaphore;

use super::audit::{AuditLog, ChangeError};
use super::keys::IdentifyCallers;
use super::known_people::KnownPeople;
use super::passwords::{PasswordTries, Passwords, TooManyTries};

/// The shortest password of a person, in characters.
pub const MIN_PASSWORD_LENGTH: usize = 12;
/// The maximum number of open invitations of a team.
pub(crate) const MAX_INVITATIONS: usize = 100;
/// A team with this many people can't invite more.
pub(crate) const MAX_MEMBERS: usize = 1000;
/// The limit on concurrent lookups of addresses and invitations, because they need no authentication.
const STRANGERS_LOOKUPS: usize = 2;

/// Manages people and teams.
#[derive(Debug)]
pub struct ManagePeople {
    pub(crate) store: Arc<dyn PeopleStore>,
    known: Arc<KnownPeople>,
    callers: IdentifyCallers,
    /// A hashing queue separate from the queue for link passwords, so that visitors of links can't block sign-ins.
    passwords: Passwords,
    /// Limits how many passwords can wait to be checked or hashed.
    attempts: Shares,
    tries: Arc<PasswordTries>,
    strangers_lookups: Semaphore,
    /// Caches that at least one person has a password. It is never reset.
    has_passwords: AtomicBool,
    audit: AuditLog,
    entropy: Arc<dyn Entropy>,
    retention: RetentionClock,
}

/// What a provider of single sign-on says about somebody.
#[derive(Clone, Debug)]
pub struct SsoIdentity {
    /// The provider.
    pub issuer: String,
    /// The person's ID at the provider. It never changes, and is never reused.
    pub subject: String,
    /// The email address. It is only displayed, and doesn't identify the person.
    pub address: String,
    pub name: Title,
    /// The person's roles, by team name or number. A missing team is created. Of two roles in one team, the higher
    /// wins.
    pub roles: Vec<(Title, Role)>,
    /// Whether they may do everything.
    pub is_operator: bool,
}

/// Somebody who has shown who they are, and gets a session.
#[derive(Clone, Debug)]
pub struct SignedIn {
    /// What the session contains.
    pub credential: Credential,
    /// How long the session lasts.
    pub lifetime: Duration,
}

/// Why an operation on people or teams failed. No variant contains a secret.
#[derive(Debug, thiserror::Error)]
pub enum PeopleError {
    /// The address is unknown, or the password is wrong. Nobody learns which.
    #[error("the address or the password is wrong")]
    WrongPassword,
    /// This client has sent too many wrong passwords for this address. The password wasn't checked.
    #[error(transparent)]
    TooManyTries(#[from] TooManyTries),
    /// A new password is too short or too long.
    #[error("use {MIN_PASSWORD_LENGTH} to 300 characters, without tabs and line breaks")]
    UnfitPassword,
    /// A new person has no usable name.
    #[error("enter a name of 1 to 300 characters, without tabs and line breaks")]
    UnfitName,
    #[error(transparent)]
    Address(#[from] InvalidAddress),
    /// The invitation is unknown, used, expired or withdrawn, or its inviter has lost the right to make it.
    #[error("this invitation doesn't work any more; ask for a new one")]
    NoInvitation,
    #[error("this team has no such person; they may have been removed")]
    NoPerson,
    /// There is no such team, or the sender isn't in it.
    #[error("you aren't in this team; ask one of its admins to invite you")]
    NotInTeam,
    /// Single sign-on gives somebody no role.
    #[error("you have no role in any team; ask whoever runs this site")]
    NoRole,
    #[error("you were removed from this site; ask an admin to let you back in")]
    Removed,
    #[error("only an operator can do this")]
    OperatorsOnly,
    /// The person has rights outside the teams that the sender administers.
    #[error("this person is in the team already, and has rights outside it, so ask an operator to reset the password")]
    NotGoverned,
    /// The person comes from single sign-on, so the provider manages this data.
    #[error("names, passwords and roles of people from single sign-on are changed at the provider")]
    FromProvider,
    /// The sender is the last one with this rank, and hasn't confirmed that they give it up.
    #[error("nobody else has your role; give it to somebody first, or confirm that you give it up")]
    Last(Rank),
    #[error("nothing was changed: first choose “End” or “Keep” for each API key")]
    UndecidedKeys,
    #[error("a team can have {MAX_MEMBERS} people and {MAX_INVITATIONS} open invitations; remove some first")]
    TeamFull,
    #[error("this name is taken; choose another one")]
    TeamNameTaken,
    #[error("there is no such team; it may have been removed")]
    NoTeam,
    /// A team can't be renamed or removed.
    #[error(transparent)]
    Team(#[from] teams::TeamRefusal),
    /// The data has changed since the sender loaded the page.
    #[error("not saved, because this was changed since you opened the page; it now shows the current state")]
    Stale,
    /// The setting `sso.only` is on.
    #[error("this site allows only single sign-on, so passwords and invitations don't work")]
    SsoOnly,
    /// Too many passwords are waiting.
    #[error(transparent)]
    Busy(#[from] Busy),
    /// The store didn't respond.
    #[error(transparent)]
    Store(#[from] StoreError),
}

impl ChangeError for PeopleError {
    fn may_have_succeeded(&self) -> bool {
        matches!(self, Self::Store(error) if error.may_have_succeeded())
    }
}

impl ManagePeople {
    /// Manages the people in `store`. `known` is the cache that `callers` uses.
    pub fn new(
        store: Arc<dyn PeopleStore>,
        known: Arc<KnownPeople>,
        callers: IdentifyCallers,
        audit: AuditLog,
        entropy: Arc<dyn Entropy>,
        retention: RetentionClock,
    ) -> Self {
        Self {
            store,
            known,
            callers,
            passwords: Passwords::new(Arc::clone(&entropy)),
            attempts: Shares::new("sign-ins", Sizes { total: 96, owner: 8, strangers: 64, stranger: 8 }),
            tries: PasswordTries::new(Arc::clone(&audit.clock)),
            strangers_lookups: Semaphore::new(STRANGERS_LOOKUPS),
            has_passwords: AtomicBool::new(false),
            audit,
            entropy,
            retention,
        }
    }

    /// Whether people can sign in only through single sign-on.
    pub fn is_sso_only(&self) -> bool {
        self.known.sso.is_only_way
    }

    /// Makes a change of a person with an entry in the audit log, and lets it take effect on this node at once.
    async fn change(
        &self,
        by: &Identity,
        (action, details): (&str, String),
        id: PersonId,
        change: impl Future<Output = Result<(), StoreError>>,
    ) -> Result<(), StoreError> {
        let changing = async {
            change.await?;
            self.store.tidy_person(id).await
        };
        let outcome = self.audit.record(by, action, details, changing).await;
        self.known.forget(id);
        outcome
    }

    fn new_stamp(&self) -> Stamp {
        let random = random_128(&*self.entropy);
        Stamp(i64::from_be_bytes(std::array::from_fn(|at| random[at])))
    }

    pub(crate) fn now(&self) -> UnixMs {
        UnixMs::from_clock(self.audit.clock.unix_ms())
    }
}
