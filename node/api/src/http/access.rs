//! What a sender presents besides an API key: sessions, a sign-on in progress and cursors, or nothing.

pub mod cursor;
mod sealer;
pub mod sessions;
pub mod sso;
