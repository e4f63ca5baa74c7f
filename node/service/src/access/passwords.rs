//! Hashes and checks the passwords of links and people with Argon2id.
//!
//! One hash takes 19 MiB and tens of milliseconds, and anybody can send passwords. So only one check and one hash of a
//! new password run at a time. Waiting senders are served fairly.

mod tries;

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use argon2::Argon2;
use argon2::password_hash::phc::PasswordHash;
use argon2::password_hash::{PasswordHasher as _, PasswordVerifier as _};
use stint_model::links::alias::compose;
use stint_model::ports::entropy::{Entropy, random_128};
use stint_model::values::label::{LabelError, Title};
use stint_tasks::shares::{Busy, Party, Shares, Sizes};

pub use self::tries::{PasswordTries, TooManyTries, Tries};

/// How all our hashes begin. These are the defaults of the library, which follow OWASP's advice.
const PARAMETERS: &str = "$argon2id$v=19$m=19456,t=2,p=1$";
/// A dummy hash that no password matches. Checking against it takes as long as against a real hash.
pub(crate) const NO_PASSWORD: &str =
    "$argon2id$v=19$m=19456,t=2,p=1$AAAAAAAAAAAAAAAAAAAAAA$AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA";
/// How long a request waits in the queue for hashing before it is refused.
const LONGEST_WAIT: Duration = Duration::from_secs(8);
const WHAT: &str = "requests with a password";

/// A password: 1 to 300 characters, without control characters. Spaces around it don't count, because a header can't
/// have them.
#[derive(Clone)]
pub struct Password(String);

/// Hashes and checks passwords. Clones share the limits.
#[derive(Clone, Debug)]
pub struct Passwords {
    hashing: Arc<Shares>,
    checking: Arc<Shares>,
    entropy: Arc<dyn Entropy>,
}

impl Passwords {
    /// Takes salts from `entropy`.
    pub fn new(entropy: Arc<dyn Entropy>) -> Self {
        let shares = || Arc::new(Shares::new(WHAT, Sizes { total: 1, owner: 1, strangers: 1, stranger: 1 }));
        Self { hashing: shares(), checking: shares(), entropy }
    }

    /// Whether a hash has the parameters of [`Passwords::hash`]. Other parameters could cost unbounded time and memory.
    pub fn is_own_hash(hash: &str) -> bool {
        hash.starts_with(PARAMETERS) && PasswordHash::new(hash).is_ok()
    }

    /// Hashes a password with a new salt. The result is in the PHC format.
    #[expect(clippy::missing_panics_doc, reason = "it can't panic")]
    pub async fn hash(&self, party: Party, Password(password): Password) -> Result<String, Busy> {
        let salt = random_128(&*self.entropy);
        let hash = move || Argon2::default().hash_password_with_salt(password.as_bytes(), &salt);
        Ok(self
            .hashing
            .compute(party, LONGEST_WAIT, hash)
            .await?
            .expect("the lengths are within Argon2's limits")
            .to_string())
    }

    /// Whether the password has this hash.
    pub async fn check(&self, party: Party, password: Password, hash: &str) -> Result<bool, Busy> {
        self.checking.compute(party, LONGEST_WAIT, password.checker(hash)).await
    }

    /// Like [`Self::check`], but a wrong password uses up one of the client's `tries`.
    ///
    /// A try isn't taken while the check waits, or else a class behind one address couldn't enter the right password at
    /// the same time. Concurrent guesses still can't exceed the allowance, because only one check runs at a time.
    pub async fn check_guess(
        &self,
        party: Party,
        password: Password,
        hash: &str,
        tries: Tries,
    ) -> Result<Result<bool, TooManyTries>, Busy> {
        if let Err(refusal) = tries.check() {
            return Ok(Err(refusal));
        }
        let is_right = password.checker(hash);
        let check = move || {
            tries.check()?;
            if is_right() { Ok(true) } else { tries.take().map(|()| false) }
        };
        self.checking.compute(party, LONGEST_WAIT, check).await
    }
}

impl Password {
    /// The number of characters.
    pub fn length(&self) -> usize {
        self.0.chars().count()
    }

    /// The slow comparison with a hash, to be run on another thread.
    fn checker(self, hash: &str) -> impl FnOnce() -> bool + use<> {
        let hash = PasswordHash::new(hash);
        move || hash.is_ok_and(|hash| Argon2::default().verify_password(self.0.as_bytes(), &hash).is_ok())
    }
}

impl FromStr for Password {
    type Err = LabelError;

    fn from_str(text: &str) -> Result<Self, LabelError> {
        text.parse::<Title>().map(|_| Self(compose(text.trim()).into_owned()))
    }
}

impl fmt::Debug for Password {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Password(***)")
    }
}
