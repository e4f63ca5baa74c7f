//! Who sends a request, and what they may do: API keys, people, rate limits and the audit log.

pub mod audit;
pub mod author;
pub mod keys;
pub mod keys_file;
pub mod known_people;
pub mod limits;
pub mod passwords;
pub mod people;
pub mod sso;
