//! Single sign-on: redirects a person to the provider, and admits or refuses them when they come back.
//!
//! A node keeps no state between these two steps. It redeems an authorization code only if the callback's `state`
//! matches the browser's attempt, and limits the concurrent requests to the provider.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use serde::Deserialize;
use stint_model::access::admission::{Admission, NotAdmitted, Rights};
use stint_model::access::claims::Claims;
use stint_model::access::ports::identity_provider::{Attempt, IdentityProvider, ProviderError};
use stint_model::ports::clock::Clock;
use stint_model::ports::entropy::{Entropy, random_128};
use stint_model::values::label::Title;
use stint_tasks::shares::{Busy, Party, Shares, Sizes};
use subtle::ConstantTimeEq;

use super::people::{ManagePeople, PeopleError, SignedIn, SsoIdentity};

/// How many sign-ins can wait for the provider at once, and how many of them from one address.
const SHARE_SIZES: Sizes = Sizes { total: 8, owner: 2, strangers: 8, stranger: 2 };
/// How long a sign-in waits for a permit to call the provider.
const PERMIT_TIMEOUT: Duration = Duration::from_secs(3);
/// Strangers can cause refusals, so only this many are logged in a minute.
const LINES_PER_MINUTE: usize = 60;
/// Untrusted text is truncated to this many characters in the log.
const LONGEST_TEXT: usize = 1000;

/// Signs people in through a provider.
#[derive(Debug)]
pub struct SingleSignOn {
    provider: Arc<dyn IdentityProvider>,
    admission: Admission,
    shares: Shares,
    clock: Arc<dyn Clock>,
    entropy: Arc<dyn Entropy>,
    logged: Mutex<Logged>,
}

/// The refusals that have been logged in the current minute.
#[derive(Debug, Default)]
struct Logged {
    since: Duration,
    lines: HashSet<String>,
}

/// What the browser brings back from the provider. There is no `Debug`, because it has secrets.
#[derive(Default, Deserialize)]
#[serde(default)]
pub struct Callback {
    state: String,
    code: String,
    iss: Option<String>,
    error: String,
    error_description: String,
}

/// Why somebody isn't signed in. The texts are for the log.
#[derive(Debug, thiserror::Error)]
pub enum Refusal {
    /// The browser has no current attempt.
    #[error("the browser has no cookie of a current sign-in")]
    NoAttempt,
    /// The answer belongs to another attempt, perhaps of somebody else.
    #[error("the state belongs to another sign-in")]
    WrongState,
    /// The person has cancelled, or the provider doesn't let them in.
    #[error("the provider sent no code: {0}")]
    Declined(String),
    /// Too many sign-ins are in progress.
    #[error(transparent)]
    Busy(#[from] Busy),
    /// The provider hasn't said who the person is.
    #[error(transparent)]
    Provider(#[from] ProviderError),
    /// The rules don't admit the person.
    #[error("{why}")]
    NotAdmitted {
        why: NotAdmitted,
        /// What the provider has said about the person.
        claims: Box<Claims>,
    },
    /// The rules admit this account, but somebody has removed the person.
    #[error("the person was removed on the page People")]
    Removed {
        account: String,
        /// The person's placeholder on the page "All people", if their name was erased.
        listed_as: Option<Title>,
    },
}

impl Refusal {
    /// The account that is refused, if the provider has confirmed one.
    pub fn account(&self) -> Option<&str> {
        match self {
            Self::NotAdmitted { claims, .. } => Some(claims.account()),
            Self::Removed { account, .. } => Some(account),
            _ => None,
        }
    }
}

impl SingleSignOn {
    /// Admits the people of `provider` by these rules.
    pub fn new(
        provider: Arc<dyn IdentityProvider>,
        admission: Admission,
        clock: Arc<dyn Clock>,
        entropy: Arc<dyn Entropy>,
    ) -> Self {
        let shares = Shares::new("sign-ins", SHARE_SIZES);
        Self { provider, admission, shares, clock, entropy, logged: Mutex::default() }
    }

    /// Begins an attempt. Returns it with the address to which the browser must go.
    ///
    /// # Errors
    /// [`Refusal`], which has been logged.
    pub async fn begin(&self, asks_again: bool) -> Result<(Attempt, String), Refusal> {
        let random = || hex::encode(random_128(&*self.entropy));
        let attempt = Attempt { state: random(), nonce: random(), verifier: random() + &random() };
        let url = self.provider.sign_in_url(&attempt, asks_again).await.map_err(Refusal::from);
        Ok((attempt, url.inspect_err(|refusal| self.log(refusal))?))
    }

    /// Handles the provider's callback, and signs the person in. `attempt` comes from the browser's cookie. A person
    /// whom the rules refuse loses the rights that they had. Refusals are logged here.
    ///
    /// # Errors
    /// [`PeopleError`] if the decision can't be stored.
    pub async fn finish(
        &self,
        people: &ManagePeople,
        party: Party,
        attempt: Option<&Attempt>,
        back: &Callback,
    ) -> Result<Result<SignedIn, Refusal>, PeopleError> {
        let decision = match self.identify(party, attempt, back).await {
            Ok(claims) => self.decide(people, claims).await?,
            Err(refusal) => Err(refusal),
        };
        Ok(decision.inspect_err(|refusal| self.log(refusal)))
    }

    async fn identify(&self, party: Party, attempt: Option<&Attempt>, back: &Callback) -> Result<Claims, Refusal> {
        let attempt = attempt.ok_or(Refusal::NoAttempt)?;
        if !bool::from(back.state.as_bytes().ct_eq(attempt.state.as_bytes())) {
            return Err(Refusal::WrongState);
        }
        if back.code.is_empty() || !back.error.is_empty() {
            return Err(Refusal::Declined(format!("{:?} {:?}", back.error, back.error_description)));
        }
        let _permit = self.shares.acquire(party, PERMIT_TIMEOUT).await?;
        let proof = self.provider.redeem(attempt, &back.code, back.iss.as_deref()).await?;
        if self.admission.needs_more_than(&proof.claims) {
            return Ok(self.provider.complete(proof).await?);
        }
        Ok(proof.claims)
    }

    async fn decide(&self, people: &ManagePeople, claims: Claims) -> Result<Result<SignedIn, Refusal>, PeopleError> {
        let Rights { roles, is_operator } = match self.admission.decide(&claims) {
            Ok(rights) => rights,
            Err(why) => {
                people.shut_out(&claims.issuer, &claims.subject, why).await?;
                return Ok(Err(Refusal::NotAdmitted { why, claims: Box::new(claims) }));
            }
        };
        let (issuer, subject) = (claims.issuer.clone(), claims.subject.clone());
        let (address, name) = (claims.account().to_owned(), claims.name());
        match people.admit(SsoIdentity { issuer, subject, address, name, roles, is_operator }).await {
            Err(PeopleError::Removed) => {
                let listed_as = people.erased_name(&claims.issuer, &claims.subject).await?;
                Ok(Err(Refusal::Removed { account: claims.account().to_owned(), listed_as }))
            }
            admitted => admitted.map(Ok),
        }
    }

    fn log(&self, refusal: &Refusal) {
        let shorten = |text: &str| text.chars().take(LONGEST_TEXT).collect::<String>();
        let (reason, account) = (shorten(&refusal.to_string()), refusal.account().map(shorten));
        let claims = if let Refusal::NotAdmitted { claims, .. } = refusal { Some(claims) } else { None };
        // Log the groups, because most configuration mistakes show in their spelling or their absence.
        let groups = claims.map(|claims| match claims.groups(&self.admission.groups_claim) {
            Some(groups) => shorten(&format!("{groups:?}")),
            None => format!("there is no claim `{}`", self.admission.groups_claim),
        });
        if self.logged.lock().is_new(format!("{reason}{account:?}{groups:?}"), self.clock.monotonic()) {
            tracing::warn!(reason, account, groups, "single sign-on was refused");
        }
    }
}

impl Logged {
    /// Whether to log this line at the monotonic time `now`.
    fn is_new(&mut self, line: String, now: Duration) -> bool {
        if now.saturating_sub(self.since) >= Duration::from_mins(1) {
            *self = Self { since: now, lines: HashSet::new() };
        }
        self.lines.len() < LINES_PER_MINUTE && self.lines.insert(line)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_refusal_is_logged_once_a_minute_and_their_number_is_limited() {
        let mut logged = Logged::default();
        let mut log = |different: usize, second| {
            (0..200)
                .filter(|number| logged.is_new((number % different).to_string(), Duration::from_secs(second)))
                .count()
        };
        assert_eq!([log(1, 0), log(2, 1), log(200, 59), log(200, 60)], [1, 1, 58, 60]);
    }
}
