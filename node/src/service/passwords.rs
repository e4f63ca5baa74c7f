//! Hashes and checks the passwords of links with Argon2id.
//!
//! One hash takes 19 MiB and tens of milliseconds, and anybody can send passwords. So a node computes only one at a
//! time for visitors, and one for owners.

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use argon2::Argon2;
use argon2::password_hash::phc::PasswordHash;
use argon2::password_hash::{PasswordHasher as _, PasswordVerifier as _};
use tokio::sync::Semaphore;

use crate::domain::alias::compose;
use crate::domain::label::{LabelError, Title};
use crate::ports::entropy::{Entropy, random_128};

/// How all our hashes begin. These are the defaults of the library, which follow OWASP's advice.
const PARAMETERS: &str = "$argon2id$v=19$m=19456,t=2,p=1$";
/// How long a password waits for the others.
const LONGEST_WAIT: Duration = Duration::from_secs(8);

/// A password: 1 to 300 characters, without control characters. Spaces around it don't count, because a header can't
/// have them.
#[derive(Clone)]
pub struct Password(String);

/// Too many passwords are waiting.
#[derive(Clone, Copy, Debug, thiserror::Error)]
#[error("too many passwords are being checked; try again shortly")]
pub struct PasswordsBusy;

/// Hashes and checks passwords. Clones share the limits.
#[derive(Clone, Debug)]
pub struct Passwords {
    hashing: Arc<Semaphore>,
    checking: Arc<Semaphore>,
    entropy: Arc<dyn Entropy>,
}

impl Passwords {
    /// Takes salts from `entropy`.
    pub fn new(entropy: Arc<dyn Entropy>) -> Self {
        Self { hashing: Arc::new(Semaphore::new(1)), checking: Arc::new(Semaphore::new(1)), entropy }
    }

    /// Whether a hash could have come from [`Passwords::hash`]. Others could cost any amount of time and memory.
    pub fn is_own_hash(hash: &str) -> bool {
        hash.starts_with(PARAMETERS) && PasswordHash::new(hash).is_ok()
    }

    /// Hashes a password with a new salt. The result is in the PHC format.
    ///
    /// # Errors
    /// [`PasswordsBusy`].
    #[expect(clippy::missing_panics_doc, reason = "it can't panic")]
    pub async fn hash(&self, Password(password): Password) -> Result<String, PasswordsBusy> {
        let salt = random_128(&*self.entropy);
        let hash = move || Argon2::default().hash_password_with_salt(password.as_bytes(), &salt);
        Ok(compute(&self.hashing, hash).await?.expect("the lengths are within Argon2's limits").to_string())
    }

    /// Whether the password has this hash.
    ///
    /// # Errors
    /// [`PasswordsBusy`].
    pub async fn check(&self, Password(password): Password, hash: &str) -> Result<bool, PasswordsBusy> {
        let Ok(hash) = PasswordHash::new(hash) else { return Ok(false) };
        let check = move || Argon2::default().verify_password(password.as_bytes(), &hash).is_ok();
        compute(&self.checking, check).await
    }
}

async fn compute<T: Send + 'static>(
    turns: &Arc<Semaphore>,

    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, PasswordsBusy> {
    let turn =
        tokio::time::timeout(LONGEST_WAIT, Arc::clone(turns).acquire_owned()).await.map_err(|_| PasswordsBusy)?;
    // The thread holds the permit, because hashing continues even if the request is cancelled.
    let computing = tokio::task::spawn_blocking(move || {
        let _turn = turn;
        work()
    });
    computing.await.map_err(|_| PasswordsBusy)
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
