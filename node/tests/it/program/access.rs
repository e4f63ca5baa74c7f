//! API keys, people, and the limits on each sender.

mod api_keys;
mod audit;
mod fair_shares;
mod people;
mod permissions;
mod rate_limits;
mod sso;
