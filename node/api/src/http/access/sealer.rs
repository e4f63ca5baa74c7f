//! Encrypted texts that pass through clients, such as pagination cursors and the cookies of sessions. Only nodes with
//! the same code key can write and read them.

use std::fmt;
use std::sync::Arc;

use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use stint_idgen::CodeKey;
use stint_model::ports::entropy::Entropy;

/// Encrypts and decrypts texts for one purpose.
pub(crate) struct Sealer {
    key: LessSafeKey,
    entropy: Arc<dyn Entropy>,
}

impl fmt::Debug for Sealer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Sealer")
    }
}

impl Sealer {
    /// Derives a key for `purpose`, so that a cursor, for example, is never accepted as a session cookie.
    pub(super) fn new(code_key: &CodeKey, purpose: &str, entropy: Arc<dyn Entropy>) -> Self {
        let key = UnboundKey::new(&CHACHA20_POLY1305, &code_key.derive(purpose)).expect("both have 32 bytes");
        Self { key: LessSafeKey::new(key), entropy }
    }

    /// A random nonce and the encrypted bytes, as hexadecimal digits.
    pub(crate) fn seal(&self, mut bytes: Vec<u8>) -> String {
        let mut nonce = [0; NONCE_LEN];
        self.entropy.fill(&mut nonce);
        self.key
            .seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::empty(), &mut bytes)
            .expect("the texts are short");
        hex::encode(nonce) + &hex::encode(&bytes)
    }

    /// Decrypts the output of `seal`. `None` if the text was changed, or comes from another deployment.
    pub(crate) fn open(&self, text: &str) -> Option<Vec<u8>> {
        let mut bytes = hex::decode(text).ok()?;
        let (nonce, sealed) = bytes.split_at_mut_checked(NONCE_LEN)?;
        let nonce = Nonce::try_assume_unique_for_key(nonce).ok()?;
        Some(self.key.open_in_place(nonce, Aad::empty(), sealed).ok()?.to_vec())
    }
}
