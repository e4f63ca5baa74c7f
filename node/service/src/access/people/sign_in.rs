//! Signing in with a password, signing out, and changing one's own name and password.

use std::sync::atomic::Ordering;
use std::time::Duration;

use stint_model::access::identity::{Credential, Identity, SESSION_LIFETIME};
use stint_model::access::person::{Address, Person, PersonId};
use stint_model::access::rate::Client;
use stint_model::ports::store_error::StoreError;
use stint_model::values::label::Title;
use stint_tasks::shares::Party;

use super::{MIN_PASSWORD_LENGTH, ManagePeople, PeopleError, SignedIn};
use crate::access::passwords::{NO_PASSWORD, Password, Tries};

/// How long the page to sign in waits for the database. The admin key must work without it.
const ASKED_WITHIN: Duration = Duration::from_secs(1);

impl ManagePeople {
    /// Whether the sign-in page needs a password form: true if anybody has a password, or the database doesn't answer.
    pub async fn may_have_passwords(&self) -> bool {
        if self.has_passwords.load(Ordering::Relaxed) {
            return true;
        }
        let asking = async {
            let _permit = self.strangers_lookups.acquire().await;
            self.store.has_passwords().await
        };
        let Ok(Ok(has_passwords)) = tokio::time::timeout(ASKED_WITHIN, asking).await else { return true };
        self.has_passwords.fetch_or(has_passwords, Ordering::Relaxed);
        has_passwords
    }

    /// Checks an address and a password. Wrong passwords are limited for `client`, if there is one.
    ///
    /// # Errors
    /// [`PeopleError::WrongPassword`], which takes the same time whether the address is known or not.
    pub async fn sign_in(
        &self,
        party: Party,
        client: Option<Client>,
        address: &str,
        password: &str,
    ) -> Result<SignedIn, PeopleError> {
        if self.is_sso_only() {
            return Err(PeopleError::SsoOnly);
        }
        let address: Address = address.parse().map_err(|_| PeopleError::WrongPassword)?;
        let person = {
            let _permit = self.strangers_lookups.acquire().await;
            self.store.find_by_address(&address).await?
        };
        self.check_password(party, client, &address, person.as_ref(), password).await?;
        let credential = person.and_then(|person| Some(Credential::of(&person, person.first_team()?)));
        Ok(SignedIn { credential: credential.ok_or(PeopleError::WrongPassword)?, lifetime: SESSION_LIFETIME })
    }

    /// Ends all of a person's sessions. No node stores sessions, so one of them can't be ended alone.
    pub async fn sign_out(&self, id: PersonId) -> Result<(), StoreError> {
        let ended = self.store.end_sessions(id, self.new_stamp()).await;
        self.known.forget(id);
        ended
    }

    /// Changes the sender's name. If `seen` is set, it must match the current name.
    pub async fn rename(&self, by: &Identity, seen: Option<&str>, name: &str) -> Result<(), PeopleError> {
        let (person, name) = (self.own_account(by).await?, parse_name(name)?);
        if seen.is_some_and(|seen| seen != person.name.as_str()) {
            return Err(PeopleError::Stale);
        }
        // The history of a link shows only names, so the audit log must record who had which name.
        let entry = ("person.rename", format!("from `{}` to `{name}`", person.name));
        Ok(self.change(by, entry, person.id, self.store.rename_person(person.id, &name)).await?)
    }

    /// Changes the sender's password, which ends all their sessions and password reset links. Returns the credential
    /// for a new session.
    pub async fn change_password(
        &self,
        by: &Identity,
        client: Option<Client>,
        old: &str,
        new: &str,
    ) -> Result<Credential, PeopleError> {
        let (person, party) = (self.own_account(by).await?, Party::Owner(by.caller.owner));
        self.check_password(party, client, &person.address, Some(&person), old).await?;
        let (hash, stamp) = (self.hash_password(party, new).await?, self.new_stamp());
        let changing =
            async { self.store.set_password(&person, &hash, stamp).await?.ok_or(PeopleError::WrongPassword) };
        self.audit.record(by, "person.password", person.account(), changing).await?;
        self.known.forget(person.id);
        Ok(Credential::Person { id: person.id, stamp, team: by.team() })
    }

    pub(super) async fn check_password(
        &self,
        party: Party,
        client: Option<Client>,
        address: &Address,
        person: Option<&Person>,
        password: &str,
    ) -> Result<(), PeopleError> {
        let password: Password = password.parse().map_err(|_| PeopleError::WrongPassword)?;
        let hash = person.and_then(|person| person.password_hash.as_deref());
        // The try is taken first, so that concurrent guesses can't exceed the allowance. Unknown addresses count too, so
        // the limit doesn't reveal who has an account.
        let tries = client.map(|client| self.tries.of(client, address));
        tries.as_ref().map(Tries::take).transpose()?;
        let check = async {
            let _place = self.attempts.try_take(party, 1)?;
            let is_right = self.passwords.check(party, password, hash.unwrap_or(NO_PASSWORD)).await?;
            if is_right && hash.is_some() { Ok(()) } else { Err(PeopleError::WrongPassword) }
        };
        let checked = check.await;
        if let Some(tries) = tries.filter(|_| !matches!(checked, Err(PeopleError::WrongPassword))) {
            tries.give_back();
        }
        checked
    }

    pub(super) async fn hash_password(&self, party: Party, password: &str) -> Result<String, PeopleError> {
        let password = password.parse::<Password>().ok().filter(|password| password.length() >= MIN_PASSWORD_LENGTH);
        let password = password.ok_or(PeopleError::UnfitPassword)?;
        let _place = self.attempts.try_take(party, 1)?;
        Ok(self.passwords.hash(party, password).await?)
    }

    /// The sender, if they have a password.
    async fn own_account(&self, by: &Identity) -> Result<Person, PeopleError> {
        let person = self.store.find_person(by.person.ok_or(PeopleError::NoPerson)?).await?;
        let person = person.ok_or(PeopleError::NoPerson)?;
        if person.is_from_provider() { Err(PeopleError::FromProvider) } else { Ok(person) }
    }
}

pub(super) fn parse_name(name: &str) -> Result<Title, PeopleError> {
    name.trim().parse().map_err(|_| PeopleError::UnfitName)
}
