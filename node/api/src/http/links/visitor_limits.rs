//! Applies the rate limits for requests that need no API key.

use axum::Extension;
use stint_model::access::rate::Policy;

use crate::http::error::Problem;
use crate::http::limits::Sender;
use crate::http::state::Api;

/// Rejects visitors that exceed a rate limit.
pub async fn admit(api: &Api, sender: Option<Extension<Sender>>) -> Result<(), Problem> {
    if let Some(Extension(Sender(sender))) = sender {
        api.clients.limits.admit(sender)?;
        api.clients.limits.take_one(Policy::Follow, sender).await?;
    }
    Ok(())
}

/// Limits how many abuse reports a client can send, by counting each against the rate limit on guessing codes.
pub async fn count_report(api: &Api, sender: Option<Extension<Sender>>) -> Result<(), Problem> {
    if let Some(Extension(Sender(sender))) = sender {
        api.clients.limits.note_guess(sender).await?;
    }
    Ok(())
}
