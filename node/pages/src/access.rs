//! The pages for signing in, and for people, teams and API keys.

pub(crate) mod account;
mod guesser;
pub(crate) mod invitation;
pub(crate) mod keys;
pub(crate) mod login;
pub(crate) mod people;
pub(crate) mod sso;
pub(crate) mod teams;
